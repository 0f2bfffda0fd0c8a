/**
 * The partition is the unit of repair. When the store finds damage, each partition that may have records
 * there is *suspended*: it takes no request and no entry, but keeps its place in the host, so that other
 * regions can still read its log. Its next opening verifies a checkpoint and the log, clears its views, and
 * rebuilds them. The other partitions go on serving.
 *
 * Without such a source the views stay as they are, and the partition is *beyond repair*. In an account's
 * only region it then serves the reads that meet no damage. Elsewhere it stays suspended, since it would fall
 * behind, and clients turn to the other regions.
 */
import type { PartitionNumber } from '../../log/index.ts';
import { type Cancel, damageMessage } from '../../runtime/index.ts';
import { DamagedRangeError, overlaps, type StoreDamage } from '../../store/index.ts';
import { rebuildObstacle } from '../checkpoint/rebuild-sources.ts';
import { partitionBounds } from '../codec/store-key.ts';
import type { PartitionHistory } from '../history/partition-history.ts';
import type { PartitionHostOptions, PartitionRules } from './host-options.ts';

/** A request waits this long for the repair of its partition. Small ones take less. */
const AWAITED_MS = 2_000;

const NEXT_STEPS = {
  alone: 'Restore it from a backup, or stop the server and run orrery salvage with its --data',
  amongOthers: 'Once the other regions have all writes of this one, wipe it with orrery fault wipe',
};

export class Repairs {
  readonly #options: PartitionHostOptions;
  /** The partitions whose views the host keeps, with their rules once they have begun to open. */
  readonly #kept = new Map<PartitionNumber, PartitionRules>();
  /** For each suspended partition: resolves when it no longer writes to the log or the store. */
  readonly #due = new Map<PartitionNumber, Promise<void>>();
  readonly #beyondRepair = new Map<PartitionNumber, DamagedRangeError>();
  /** Whether `#kept` has the partitions that are yet to open, so that all other records are leftovers. */
  #knowsAll = false;
  /** Whether damaged views were cleared since the last `releaseSetAside`. */
  #hasCleared = false;

  constructor(options: PartitionHostOptions) {
    this.#options = options;
  }

  /** Whether the owner should open all partitions again, and then call `releaseSetAside`. */
  get isDue(): boolean {
    return this.#due.size > 0 || this.#hasCleared;
  }

  /** The names of the partitions that are beyond repair. */
  get failedRanges(): string[] {
    return [...this.#beyondRepair.keys()].map((number) => this.#nameOf(number));
  }

  /** Why the partition is beyond repair, if it is. */
  failureOf(number: PartitionNumber): DamagedRangeError | undefined {
    return this.#beyondRepair.get(number);
  }

  /** Call it with all partitions that are going to open, before the first does. */
  expect(numbers: Iterable<PartitionNumber>): void {
    for (const number of numbers) this.#kept.set(number, {});
    this.#knowsAll = true;
  }

  noteOpening(number: PartitionNumber, rules: PartitionRules): void {
    this.#kept.set(number, rules);
  }

  noteSuspended(number: PartitionNumber, quiet: Promise<void>): void {
    this.#due.set(number, quiet);
  }

  /** Resolves when an earlier instance of the partition no longer writes. */
  quiet(number: PartitionNumber): Promise<void> | undefined {
    return this.#due.get(number);
  }

  noteOpened(number: PartitionNumber): void {
    this.#due.delete(number);
  }

  /** Call it when the partition's views are deleted. */
  forget(number: PartitionNumber): void {
    this.#kept.delete(number);
    this.#due.delete(number);
    if (this.#beyondRepair.delete(number)) this.#hasCleared = true;
  }

  damageOf(number: PartitionNumber): StoreDamage | undefined {
    return this.#options.store.files?.damage().find((damage) => overlaps(damage, partitionBounds(number)));
  }

  /** What the requests of a suspended partition get. */
  refusalOf(number: PartitionNumber, cause: unknown): DamagedRangeError {
    return new DamagedRangeError(`The region is rebuilding ${this.#nameOf(number)} after damage.`, cause);
  }

  /** `opening`, or the refusal if that takes long. */
  briefly<T>(opening: Promise<T>, refusal: DamagedRangeError): Promise<T> {
    let cancel: Cancel | undefined;
    const timeout = new Promise<never>((_, reject) => {
      cancel = this.#options.runtime.after(AWAITED_MS, () => reject(refusal));
    });
    return Promise.race([opening, timeout]).finally(cancel);
  }

  /** Clears the partition's views if they are damaged and can be rebuilt. Otherwise it changes nothing. */
  async clearIfDamaged(number: PartitionNumber, history: PartitionHistory): Promise<void> {
    const damage = this.damageOf(number);
    if (damage === undefined || this.#beyondRepair.has(number)) return;
    const obstacle = await rebuildObstacle(history);
    if (obstacle !== undefined) return void this.giveUp(number, `${damage.finding}, and ${obstacle}`);
    const nextStep = `Rebuilding ${this.#nameOf(number)} from a checkpoint and the log`;
    this.#options.warn?.(damageMessage(damage.finding, [], nextStep));
    const { from, to } = partitionBounds(number);
    await this.#options.store.clear(from, to);
    this.#hasCleared = true;
  }

  /** Records that the partition is beyond repair, and returns the error for its requests. */
  giveUp(number: PartitionNumber, finding: string): DamagedRangeError {
    const known = this.#beyondRepair.get(number);
    if (known !== undefined) return known;
    const name = this.#nameOf(number);
    const nextStep = NEXT_STEPS[this.#kept.get(number)?.isOnlyRegion?.() ? 'alone' : 'amongOthers'];
    const line = `${name} cannot be repaired: ${finding}. Its files are kept, and the other ranges serve`;
    this.#options.warn?.(damageMessage(line, [], nextStep));
    const failure = new DamagedRangeError(
      `The files of ${name} are damaged in this region, and cannot be repaired. The server's log names them.`,
    );
    this.#beyondRepair.set(number, failure);
    return failure;
  }

  /** Clears the damaged keys that belong to no partition, so that the store can let their files go. */
  async clearLeftovers(): Promise<void> {
    const { store } = this.#options;
    if (!this.#knowsAll) return;
    const kept = [...this.#kept.keys()].sort((a, b) => a - b).map(partitionBounds);
    const clearing = (store.files?.damage() ?? []).flatMap((damage) => {
      const inside = kept.filter((bounds) => overlaps(bounds, damage));
      const starts = [damage.from, ...inside.map(({ to }) => to)];
      const gaps = starts.map((from, place) => ({ from, to: inside[place]?.from ?? damage.to }));
      return gaps
        .filter(({ from, to }) => Buffer.compare(from, to) < 0)
        .map((gap) => store.clear(gap.from, gap.to));
    });
    await Promise.all(clearing);
  }

  /** Call it when all partitions have been opened. Files that were set aside stay until all are whole. */
  async releaseSetAside(): Promise<void> {
    this.#hasCleared = false;
    if (!this.isDue && this.#beyondRepair.size === 0) await this.#options.store.files?.releaseSetAside();
  }

  #nameOf(number: PartitionNumber): string {
    return this.#kept.get(number)?.name ?? `partition ${number}`;
  }
}
