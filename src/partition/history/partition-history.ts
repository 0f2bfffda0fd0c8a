/**
 * A partition's past is its checkpoints and its log. The log is trimmed up to a checkpoint, whose position is
 * then its *log base*. A *failover fence* names the writes that a failover has cancelled; a checkpoint that
 * already includes one of them is of no use for undoing it.
 */
import { assert } from '../../base/index.ts';
import { VersionVector } from '../../causality/index.ts';
import { LogDamagedError, type Lsn } from '../../log/index.ts';
import type { Fence } from '../../merge/index.ts';
import { visibleIncarnation } from '../../merge/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import { peekDot } from '../codec/entry.ts';
import type { HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { decodeState, type Position, START } from '../codec/record.ts';
import { documentKey, stateKey } from '../codec/store-key.ts';
import { loadItem } from '../stored/item-loader.ts';
import type { CheckpointCatalog } from './checkpoint-catalog.ts';
import type { Checkpoint } from './checkpoint-file.ts';
import type { PartitionLog } from './partition-log.ts';

/** The writes that were trimmed from a log. */
export type LogBase = Pick<Position, 'lsn' | 'vector'>;

/**
 * The fences that overlap a range. Those of another split child refer to that child's writes, and may have
 * other generations.
 */
export function fencesOver(fences: readonly Fence[], { min, max }: EpkRange): Fence[] {
  return fences.filter(({ range }) => range.min < max && min < range.max);
}

/** The fences that were set after `position`, and cancel writes that it had applied. */
export function crossedFences(position: Position, fences: readonly Fence[]): Fence[] {
  return fences.filter(({ generation, origin, after, isOfTakeover }) => {
    const writes = isOfTakeover ? position.decided : position.vector;
    return generation > position.fenceGeneration && writes.get(origin) > after;
  });
}

/** What a region keeps of a partition's past: checkpoints, and the log from the oldest of them on. */
export class PartitionHistory {
  readonly log: PartitionLog;
  readonly catalog: CheckpointCatalog | undefined;
  /** The current base, and the bases to which running trims will lead. */
  #bases: LogBase[] = [START];

  constructor(log: PartitionLog, catalog: CheckpointCatalog | undefined) {
    this.log = log;
    this.catalog = catalog;
  }

  /** The position just before the oldest entry in the log. A log is only ever trimmed to a checkpoint. */
  get base(): LogBase {
    const lsn = this.log.head() - 1;
    for (const base of this.#bases) if (base.lsn === lsn) return base;
    const base = this.checkpoints()[0]?.position;
    assert(base?.lsn === lsn, 'a log begins at a checkpoint');
    this.expectBase(base);
    return base;
  }

  /** Call before a trim, so that the base is known even if its checkpoint is lost. */
  expectBase(base: LogBase): void {
    const lsn = this.log.head() - 1;
    this.#bases = [...this.#bases.filter((known) => known.lsn >= lsn && known.lsn !== base.lsn), base];
  }

  /** Determines the base on opening; without its checkpoint, by subtracting the log from `stored`. */
  async findBase(stored: Position): Promise<void> {
    const lsn = this.log.head() - 1;
    if (lsn === 0) return;
    const oldest = this.checkpoints()[0]?.position ?? stored;
    const counts = new Map(oldest.vector.entries());
    for await (const entries of this.log.scan(lsn + 1, oldest.lsn)) {
      for (const { origin } of entries.map(peekDot)) counts.set(origin, (counts.get(origin) ?? 0) - 1);
    }
    this.expectBase({ lsn, vector: new VersionVector(counts) });
  }

  /** The checkpoints from which the retained log can be replayed, ancestors' included. Oldest first. */
  checkpoints(): Checkpoint[] {
    const head = this.log.head();
    const all = this.log.lineage.flatMap((number) => this.catalog?.of(number) ?? []);
    return all.filter(({ position }) => position.lsn >= head - 1);
  }

  /** An item as the oldest checkpoint has it; undefined also if that checkpoint is lost. */
  async baseItem(key: ItemKey): Promise<HeldItem | undefined> {
    const [oldest] = this.checkpoints();
    return oldest && (await this.#itemsIn(oldest, [key]))?.get(key);
  }

  /**
   * Reads items from the newest checkpoint up to `last` that has no fenced write and from which the log can
   * be replayed. Without one, an untrimmed log is replayed from LSN 0.
   * @throws LogDamagedError if the log is trimmed and no such checkpoint is left.
   */
  async unfencedItems(
    keys: readonly ItemKey[],
    fences: readonly Fence[],
    last: Lsn,
  ): Promise<{ readonly position: Position; readonly items: ReadonlyMap<ItemKey, HeldItem> }> {
    for (const checkpoint of this.checkpoints().reverse()) {
      const { position } = checkpoint;
      if (position.lsn > last || crossedFences(position, fences).length > 0) continue;
      const items = await this.#itemsIn(checkpoint, keys);
      if (items !== undefined) return { position, items };
    }
    if (this.log.head() === 1) return { position: START, items: new Map() };
    throw new LogDamagedError(
      'no checkpoint is old enough to roll back the writes that a failover cancelled',
    );
  }

  async #itemsIn(
    checkpoint: Checkpoint,
    keys: readonly ItemKey[],
  ): Promise<Map<ItemKey, HeldItem> | undefined> {
    try {
      const items = new Map<ItemKey, HeldItem>();
      for (const key of keys) {
        const item = await readItem(checkpoint, key);
        if (item !== undefined) items.set(key, item);
      }
      return items;
    } catch (error) {
      await this.catalog?.discard(checkpoint, error);
      return undefined;
    }
  }
}

async function readItem(checkpoint: Checkpoint, key: ItemKey): Promise<HeldItem | undefined> {
  const { source } = checkpoint;
  const recordKey = stateKey(source, key);
  const record = await checkpoint.get(recordKey);
  if (record === undefined) return undefined;
  const state = decodeState(record);
  const number = typeof state === 'number' ? state : visibleIncarnation(state);
  const document = number === undefined ? undefined : await checkpoint.get(documentKey(source, number));
  return loadItem({ get: (wanted) => (recordKey.equals(wanted) ? record : document) }, source, key);
}
