/** The collections that this region has dropped lately: a resumed stream can tell what it has missed. */
import type { Engine } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { Collection } from './collection.ts';
import { RETENTION_MS } from './definition-history.ts';

const DROPS_MAX = 1024;

export interface Drop {
  readonly collection: Collection;
  readonly timeMs: number;
  /** Change feed etags that no write follows. With several write regions, one position has many etags. */
  readonly ends: Set<string>;
}

export class DroppedCollections {
  readonly #engine: Engine;
  readonly #byRid = new Map<string, Drop>();

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Call it just before the drop, which may still fail. */
  async note(collection: Collection, nowMs: number): Promise<Drop> {
    const { path, record } = collection;
    const drop = { collection, timeMs: Math.floor(nowMs), ends: new Set<string>() };
    this.#byRid.delete(record.rid);
    this.#byRid.set(record.rid, drop);
    for (const [rid, { timeMs }] of this.#byRid) {
      if (this.#byRid.size <= DROPS_MAX && timeMs > nowMs - RETENTION_MS) break;
      this.#byRid.delete(rid);
    }
    if (record.partitions.length > 1) return drop;
    try {
      const target = { path, intendedContainerRid: record.rid, consistency: 'Eventual' } as const;
      drop.ends.add(
        (await this.#engine.items.changes({ ...target, mode: 'all', start: { kind: 'now' } })).etag,
      );
    } catch (error) {
      // The drop goes on, and a stream that resumes reports a loss.
      if (!(error instanceof DatabaseError)) throw error;
    }
    return drop;
  }

  get(rid: string): Drop | undefined {
    return Object.hasOwn(this.#engine.account.containers, rid) ? undefined : this.#byRid.get(rid);
  }

  /** Oldest first. */
  after(timeMs: number): Drop[] {
    return [...this.#byRid].flatMap(([rid, drop]) => (drop.timeMs > timeMs ? (this.get(rid) ?? []) : []));
  }
}
