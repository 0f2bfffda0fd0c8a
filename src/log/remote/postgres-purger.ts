/**
 * Deletes the trimmed rows of a stream, and makes their pages reusable.
 *
 * Until a vacuum, new entries extend the table. The kernel later writes those pages back in one burst, and
 * every commit waits behind it. Autovacuum comes too late for a small, busy log, so the leader vacuums.
 */
import type { PostgresPrimary } from './postgres-primary.ts';
import * as sql from './postgres-statements.ts';

const PURGED_BYTES_MIN = 4 << 20;
/** A vacuum reads whole indexes, so a larger table is left to autovacuum, which also shrinks it. */
const TABLE_BYTES_MAX = 256 << 20;

export class PostgresPurger {
  readonly #primary: PostgresPrimary;
  /** Since the last vacuum. */
  #purgedBytes = 0;

  constructor(primary: PostgresPrimary) {
    this.#primary = primary;
  }

  async purge(stream: number): Promise<void> {
    for (const statement of [sql.PURGE, sql.PURGE_SLICES]) {
      for (;;) {
        const [deleted] = await this.#primary.query<{ bytes: number }>('bulk', statement, [stream]);
        if (deleted === undefined) break;
        this.#purgedBytes += deleted.bytes;
      }
    }
    if (this.#purgedBytes < PURGED_BYTES_MIN) return;
    this.#purgedBytes = 0;
    const [table] = await this.#primary.query<{ bytes: number }>('bulk', sql.TABLE_BYTES);
    if (table !== undefined && table.bytes <= TABLE_BYTES_MAX) await this.#primary.query('bulk', sql.VACUUM);
  }
}
