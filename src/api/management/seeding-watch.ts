/** The progress of regions that catch up with the others, in bytes of items. */
import { type AccountState, type Directory, type RegionRecord, shardNumbers } from '../../account/index.ts';
import type { Origin } from '../../causality/index.ts';

/** How much one shard of a region holds. A shard reports this even while it is closed to load checkpoints. */
export interface ShardFill {
  /** The items that have arrived, in a checkpoint or through the log. */
  readonly copiedBytes: number;
  /** The part of `copiedBytes` that is already in the store. */
  readonly loadedBytes: number;
  /** Whether the shard has caught up. */
  readonly isAdmitted: boolean;
}

export type SeedingFigures = {
  /** The target: the size of the items in the other regions. */
  readonly totalBytes: number;
  readonly copiedBytes: number;
  readonly loadedBytes: number;
};

/** A row of `GET /seeding`. */
export type SeedingRow = SeedingFigures & {
  readonly region: string;
  readonly isDone: boolean;
  readonly shards: (SeedingFigures & { readonly shard: number })[];
};

const NOTHING: SeedingFigures = { totalBytes: 0, copiedBytes: 0, loadedBytes: 0 };

/**
 * Measures seeding progress on each request, by comparing each region that is catching up with the others. It
 * keeps the highest figures seen, so that none falls while a shard has no leader or repeats part of its copy.
 */
export class SeedingWatch {
  readonly #directory: Pick<Directory, 'state'>;
  readonly #fillsOf: (region: string) => Promise<readonly (ShardFill | undefined)[]>;
  /** Undefined for a region that had caught up when it was first asked. */
  readonly #rows = new Map<Origin, SeedingRow | undefined>();

  /** `fillsOf` returns one entry for each shard, undefined for one that does not answer. */
  constructor(
    directory: Pick<Directory, 'state'>,
    fillsOf: (region: string) => Promise<readonly (ShardFill | undefined)[]>,
  ) {
    this.#directory = directory;
    this.#fillsOf = fillsOf;
  }

  /** The regions that are catching up, and those that this watch has seen finish. */
  async rows(): Promise<SeedingRow[]> {
    const { state } = this.#directory;
    for (const origin of this.#rows.keys())
      if (!state.regions.some((region) => region.origin === origin)) this.#rows.delete(origin);
    await Promise.all(state.regions.map((region) => this.#update(state, region)));
    return state.regions.flatMap(({ origin }) => this.#rows.get(origin) ?? []);
  }

  async #update(state: AccountState, { name, origin, phase }: RegionRecord): Promise<void> {
    const isMarked = phase === 'joining' || state.wiped?.includes(name) === true;
    const isOver = this.#rows.has(origin) && this.#rows.get(origin)?.isDone !== false;
    if (!isMarked && (isOver || origin <= state.foundingRegions.length)) return;
    const own = await this.#fillsOf(name);
    // On one machine, only a wiped region itself knows that it is behind.
    const isDone = !isMarked && own.every((fill) => fill?.isAdmitted);
    if (!isMarked && !this.#rows.get(origin)) {
      if (isDone) this.#rows.set(origin, undefined);
      if (!own.some((fill) => fill?.isAdmitted === false)) return;
    }
    const sources = state.regions.filter((other) => other.origin !== origin);
    const others = await Promise.all(sources.map((other) => this.#fillsOf(other.name)));
    const last = this.#rows.get(origin);
    // A concurrent call has seen the region finish meanwhile; these older figures must not undo that.
    if (last?.isDone && !isOver) return;
    const shards = shardNumbers(state).map((shard) => {
      const before = (last?.isDone === false && last.shards[shard]) || NOTHING;
      const held = others.map((fills) => (fills[shard]?.isAdmitted ? fills[shard].loadedBytes : 0));
      return { shard, ...advance(before, own[shard], Math.max(0, ...held), isDone) };
    });
    const sum = (field: keyof SeedingFigures) => shards.reduce((total, one) => total + one[field], 0);
    this.#rows.set(origin, {
      region: name,
      isDone,
      totalBytes: sum('totalBytes'),
      copiedBytes: sum('copiedBytes'),
      loadedBytes: sum('loadedBytes'),
      shards,
    });
  }
}

/**
 * Raises the figures monotonically. A region that has caught up counts as having the full total, even if
 * items were deleted meanwhile.
 */
function advance(
  before: SeedingFigures,
  fill: ShardFill | undefined,
  heldBytes: number,
  isDone: boolean,
): SeedingFigures {
  const loadedBytes = Math.max(before.loadedBytes, fill?.loadedBytes ?? 0);
  const copiedBytes = Math.max(before.copiedBytes, fill?.copiedBytes ?? 0, loadedBytes);
  const totalBytes = Math.max(before.totalBytes, heldBytes, copiedBytes);
  return isDone
    ? { totalBytes, copiedBytes: totalBytes, loadedBytes: totalBytes }
    : { totalBytes, copiedBytes, loadedBytes };
}
