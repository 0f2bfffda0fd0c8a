import { type ContainerRecord, changeOf, type Directory, rangesOf } from '../../../src/account/index.ts';
import { DatabaseError } from '../../../src/errors/index.ts';
import type { DeploymentUnderTest } from '../environment/region-under-test.ts';

const PARTITIONS_MAX = 12;
/** For which one range is enough. */
const LEAST = { kind: 'manual', throughput: 400 } as const;

/** Splits and merges ranges of a container, and counts what came of it. */
export class RangeChanges implements Required<Pick<DeploymentUnderTest, 'split' | 'merge' | 'tally'>> {
  readonly #directory: Directory;
  readonly #first: ContainerRecord;
  readonly #counts = new Map<string, number>();

  constructor(directory: Directory, container: ContainerRecord) {
    this.#directory = directory;
    this.#first = container;
    directory.onChange((state, previous) => {
      const [now, before] = [state.containers[container.rid], previous.containers[container.rid]];
      if (now === undefined || before === undefined) return;
      this.#countSplits(now, before, state.regions.length);
      this.#countMerges(now, before);
    });
  }

  async split(chance: number): Promise<boolean> {
    const container = this.#present();
    const whole = rangesOf(container).filter((range) => changeOf(container, range) === undefined);
    const range = whole[Math.floor(chance * whole.length)];
    if (range === undefined) return false;
    const isMerged = range.partitions.length > 1;
    if (!isMerged && container.partitions.length >= PARTITIONS_MAX) return false;
    if (!(await this.#begin('beginSplit', range.id))) return false;
    if (isMerged) this.#count('merged ranges split');
    return true;
  }

  async merge(chance: number): Promise<boolean> {
    const offer = this.#directory.offerFor(this.#first.rid);
    if (offer?.throughput.kind === 'manual' && offer.throughput.throughput > LEAST.throughput)
      await this.#directory.execute({ kind: 'replaceOffer', rid: offer.rid, throughput: LEAST, timeMs: 0 });
    const container = this.#present();
    const ranges = rangesOf(container);
    const isAtRest = ranges.map((range) => changeOf(container, range) === undefined);
    const lower = ranges.filter((_, place) => isAtRest[place] === true && isAtRest[place + 1] === true);
    const range = lower[Math.floor(chance * lower.length)];
    return range !== undefined && this.#begin('beginMerge', range.id);
  }

  tally(): ReadonlyMap<string, number> {
    return this.#counts;
  }

  /** False when another change of the range came first. */
  async #begin(kind: 'beginSplit' | 'beginMerge', rangeId: string): Promise<boolean> {
    try {
      await this.#directory.execute({ kind, containerRid: this.#first.rid, rangeId });
      return true;
    } catch (error) {
      const code = error instanceof DatabaseError ? error.code : undefined;
      if (code === 'Conflict' || code === 'PartitionKeyRangeGone') return false;
      throw error;
    }
  }

  #present(): ContainerRecord {
    return this.#directory.state.containers[this.#first.rid] ?? this.#first;
  }

  #countSplits(now: ContainerRecord, { splits = [] }: ContainerRecord, regions: number): void {
    for (const { parent, ready, children } of splits) {
      if (now.splits?.some((split) => split.parent === parent) === true) continue;
      this.#count('ranges split');
      if (children.some(({ listing }) => listing !== undefined)) this.#count('once merged partitions split');
      // The word of the last region and the split are one.
      if (ready.length < regions - 1) this.#count('ranges split without waiting for a region');
    }
  }

  #countMerges(now: ContainerRecord, { merges = [] }: ContainerRecord): void {
    for (const { id, epoch } of merges) {
      const left = now.merges?.find((merge) => merge.id === id);
      if (left === undefined) this.#count('ranges merged');
      else if (left.epoch !== epoch) this.#count('merges begun anew');
    }
  }

  #count(name: string): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
  }
}
