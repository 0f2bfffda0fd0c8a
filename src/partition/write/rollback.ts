/**
 * Undoes writes that a partition had applied before they were fenced (decision 073). The log stays as it is:
 * the items that those writes changed are computed again from it.
 *
 * A forced failover at Strong cancels the lost write region's unacknowledged writes, and a takeover those
 * that a deposed region has decided. A *failover fence* names them, and the account's fence *generation*
 * rises. A partition whose own generation is lower finds the cancelled entries that it has applied, and
 * replays their items from a checkpoint that has none of them.
 */
import type { Lsn } from '../../log/index.ts';
import { EMPTY_ITEM, type Fence, type ItemState, isFenced } from '../../merge/index.ts';
import { decodeEntry, itemKeysIn, peekDot, peekEntry, peekLinks } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { isWholeKey } from '../codec/key-deletion-record.ts';
import type { TwoPhaseState } from '../codec/two-phase-record.ts';
import { crossedFences, fencesOver } from '../history/partition-history.ts';
import type { PartitionOptions } from '../partition-options.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { applyChange } from '../state/apply-change.ts';
import { withRecord } from '../state/two-phase-state.ts';

const NO_FENCES: readonly Fence[] = [];

/** What the cancelled writes have changed: items of this partition, and perhaps its two-phase state. */
interface Fenced {
  readonly keys: readonly ItemKey[];
  readonly hasTwoPhase: boolean;
}

const NOTHING_FENCED: Fenced = { keys: [], hasTwoPhase: false };

/**
 * Replaces the items' states and the two-phase state, and records that they now respect the fences of
 * `generation`.
 */
type Restore = (states: ReadonlyMap<ItemKey, ItemState>, twoPhase: TwoPhaseState, generation: number) => void;

export class Rollback {
  readonly #partition: PartitionReader;
  readonly #options: Pick<PartitionOptions, 'fencing' | 'turn' | 'descent'>;
  readonly #restore: Restore;
  #running: Promise<void> | undefined;
  #fences = { ofFamily: NO_FENCES, own: NO_FENCES };

  constructor(partition: PartitionReader, options: PartitionOptions, restore: Restore) {
    this.#partition = partition;
    this.#options = options;
    this.#restore = restore;
  }

  /** The account's present fences for this partition. */
  get fences(): readonly Fence[] {
    const ofFamily = this.#options.fencing?.().fences[this.#partition.family] ?? NO_FENCES;
    const range = this.#options.descent?.range;
    if (ofFamily !== this.#fences.ofFamily)
      this.#fences = { ofFamily, own: range ? fencesOver(ofFamily, range) : ofFamily };
    return this.#fences.own;
  }

  #generation(): number {
    return this.#options.fencing?.().generation ?? 0;
  }

  /** Whether the items may still show fenced writes. The partition must apply no entry meanwhile. */
  get isDue(): boolean {
    return this.#partition.applied.fenceGeneration < this.#generation() && !this.#partition.isEnded;
  }

  /** Rolls back to the present fences. Check `isDue` again afterwards: another failover may have come. */
  run(): Promise<void> {
    this.#running ??= this.#rollBack()
      .catch((error: unknown) => {
        // The log of a dropped partition cannot be read.
        if (!this.#partition.isEnded) throw error;
      })
      .finally(() => {
        this.#running = undefined;
      });
    return this.#running;
  }

  async #rollBack(): Promise<void> {
    const [fences, generation] = [this.fences, this.#generation()];
    const { applied } = this.#partition;
    const crossed = crossedFences(applied, fences);
    const { keys, hasTwoPhase } = crossed.length === 0 ? NOTHING_FENCED : await this.#findFenced(crossed);
    const states = new Map(keys.map((key) => [key, EMPTY_ITEM]));
    const twoPhase = states.size > 0 || hasTwoPhase ? await this.#replay(states, fences) : applied.twoPhase;
    if (!this.#partition.isEnded) this.#restore(states, twoPhase, generation);
  }

  async #findFenced(fences: readonly Fence[]): Promise<Fenced> {
    const { applied, prepared } = this.#partition;
    const { positions } = this.#partition.durable;
    await this.#partition.settled(applied.lsn);
    const starts = fences.map(({ origin, after }) => positions.stretchOf({ origin, n: after + 1 }, applied));
    const keys = new Set<ItemKey>();
    let hasTwoPhase = false;
    await this.#scan(Math.min(...starts.map(({ first }) => first)), (entry) => {
      const head = peekEntry(entry);
      for (const key of itemKeysIn(entry)) if (isFenced(fences, key, head)) keys.add(key);
      hasTwoPhase ||= prepared.isFenced(head.dot) && peekLinks(entry).twoPhase !== undefined;
    });
    return { keys: [...keys].filter((key) => this.#partition.holds(key) && !isWholeKey(key)), hasTwoPhase };
  }

  /**
   * Computes the items in `states`, and the two-phase state, from a checkpoint without fenced writes and the
   * log after it. A part whose commit is fenced is then prepared again.
   */
  async #replay(states: Map<ItemKey, ItemState>, fences: readonly Fence[]): Promise<TwoPhaseState> {
    const { history, applied, prepared } = this.#partition;
    const start = await history.unfencedItems([...states.keys()], fences, applied.lsn);
    for (const [key, { state }] of start.items) states.set(key, state);
    let { twoPhase } = start.position;
    await this.#scan(start.position.lsn + 1, (entry) => {
      const record = peekLinks(entry).twoPhase;
      if (record !== undefined && !prepared.isFenced(peekDot(entry))) twoPhase = withRecord(twoPhase, record);
      if (![...itemKeysIn(entry)].some((key) => states.has(key))) return;
      // Copied, or each body would keep a whole chunk of the log in memory.
      for (const change of decodeEntry(Buffer.from(entry)).changes) {
        const state = states.get(change.itemKey);
        if (state !== undefined) states.set(change.itemKey, applyChange(state, change, fences));
      }
    });
    return twoPhase;
  }

  /** Visits the applied entries from `first` on. */
  async #scan(first: Lsn, visit: (entry: Uint8Array) => void): Promise<void> {
    const { history, applied } = this.#partition;
    for await (const entries of history.log.scan(Math.max(first, history.log.head()), applied.lsn)) {
      if (this.#partition.isEnded) return;
      for (const entry of entries) visit(entry);
      await this.#options.turn();
    }
  }
}

/** Resolves when none of the partitions shows a fenced write. */
export async function rollBackAll(partitions: () => readonly { rollback: Rollback }[]): Promise<void> {
  for (;;) {
    const due = partitions().filter(({ rollback }) => rollback.isDue);
    if (due.length === 0) return;
    for (const { rollback } of due) await rollback.run();
  }
}
