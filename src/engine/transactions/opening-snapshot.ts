/**
 * A snapshot that is opening in several shards. Shards apply their parts of a transaction at different
 * moments, so one snapshot may have a part that another lacks. The one that lacks it then moves forward to
 * the earliest state that has the part. For that, it keeps the state after each such commit until the opening
 * ends.
 */
import {
  type CommitRecord,
  type EarlierVersions,
  latestParts,
  type RequiredPart,
  requiredPartsOf,
  type ShardSnapshot,
} from '../../partition/index.ts';
import type { OpenTransaction } from './open-transaction.ts';

interface LaterState {
  readonly snapshot: ShardSnapshot;
  /** Those since the state before. */
  readonly commits: readonly CommitRecord[];
}

export class OpeningSnapshot {
  readonly #transaction: OpenTransaction;
  readonly #versions: EarlierVersions;
  readonly #later: LaterState[] = [];

  constructor(transaction: OpenTransaction, versions: EarlierVersions) {
    this.#transaction = transaction;
    this.#versions = versions;
  }

  /** Call it right after the shard has applied the commits. */
  note(commits: readonly CommitRecord[]): void {
    this.#later.push({ snapshot: this.#versions.open(), commits });
  }

  /** Includes the parts, which the shard has finished. Returns what the newly included commits require. */
  include(parts: readonly RequiredPart[]): RequiredPart[] {
    const ids = new Set(parts.map(({ id }) => id));
    const count = this.#later.findLastIndex(({ commits }) => commits.some(({ id }) => ids.has(id))) + 1;
    const passed = this.#later.splice(0, count);
    for (const { snapshot } of passed) this.#transaction.moveTo(snapshot);
    return latestParts(passed.flatMap(({ commits }) => commits.flatMap(requiredPartsOf)));
  }

  close(): void {
    for (const { snapshot } of this.#later.splice(0)) snapshot.close();
  }
}
