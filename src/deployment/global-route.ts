/**
 * The region behind the global ports: the first running one by priority. Their clients have chosen no region,
 * so they must not go back in time when a better one returns, or when the priorities change.
 *
 * The ports therefore leave a running region by a *handover*. It begins once the successor follows closely.
 * New requests are then held, those in flight end, and the successor gets the last writes. If it does not get
 * them soon, the ports stay and try again.
 */
import { type AccountState, isWriteRegion } from '../account/index.ts';
import { hasAllOf, type Progress } from '../region/index.ts';
import { type Runtime, sleep, waitUntil } from '../runtime/index.ts';

export interface RoutedRegion {
  readonly name: string;
  readonly isRunning: boolean;
  readonly isWriter: boolean;
  /** It is being removed, and turns its clients away. */
  readonly isLeaving: boolean;
}

export interface GlobalRouteOptions {
  readonly runtime: Runtime;
  /** The serving regions by priority, followed by the leaving ones. */
  readonly regions: () => readonly RoutedRegion[];
  /** Undefined if the region does not answer. Never rejects. */
  readonly progress: (region: string) => Promise<Progress | undefined>;
  /** While it holds, a region that returns does not get the ports back, since that would fail requests. */
  readonly hasClients?: () => boolean;
}

const POLL_MS = 10;
const RETRY_MS = 100;
/** A region whose writes stand still for this long has none in flight. */
const QUIET_MS = 50;
/** Clients of the region's own ports may never let its writes stand still. */
const DRAIN_MS_MAX = 1_000;
const LAG_MS_MAX = 500;
/** The ports cannot stay with a leaving region, so its successor gets longer. */
const LEAVING_LAG_MS_MAX = 4_000;
/** Lets a region in another process hear that its connections are stale, before their held requests come. */
const NOTICE_MS = 50;

export class GlobalRoute {
  /** Set during a handover. A request waits for it before it asks for `region`. */
  hold: Promise<void> | undefined;
  readonly #options: GlobalRouteOptions;
  readonly #listeners: (() => void)[] = [];
  #current: string | undefined;
  /** The priorities under which the ports took their region. New ones move the ports in spite of clients. */
  #chosenUnder: string | undefined;
  #isWatching = false;
  #isStopped = false;

  constructor(options: GlobalRouteOptions) {
    this.#options = options;
  }

  /** Undefined while no region runs. */
  region(): string | undefined {
    const regions = this.#options.regions();
    const first = firstOf(regions);
    const current = regions.find(({ name }) => name === this.#current);
    // A read region has taken no writes, or has handed them over before it lost its role.
    const isFree = !current?.isRunning || first === undefined || (first.isWriter && !current.isWriter);
    if (isFree) [this.#current, this.#chosenUnder] = [first?.name, prioritiesOf(regions)];
    if (this.#current !== regions[0]?.name && !this.#isWatching) void this.#watch();
    return this.#current;
  }

  onHandover(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Waits briefly until the ports lead to the first running region. */
  async settled(): Promise<void> {
    const { runtime, regions } = this.#options;
    const isSettled = (): boolean => this.region() === firstOf(regions())?.name && this.hold === undefined;
    await waitUntil(runtime, isSettled, { pollMs: POLL_MS, timeoutMs: DRAIN_MS_MAX });
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #watch(): Promise<void> {
    const { runtime, regions, hasClients } = this.#options;
    this.#isWatching = true;
    while (!this.#isStopped && this.region() !== regions()[0]?.name) {
      const from = regions().find(({ name }) => name === this.#current);
      const to = firstOf(regions())?.name;
      const stays = this.#chosenUnder === prioritiesOf(regions()) && hasClients?.() === true;
      if (!stays && from !== undefined && to !== undefined && to !== from.name)
        await this.#handOver(from, to);
      if (this.#current !== regions()[0]?.name) await sleep(runtime, RETRY_MS);
    }
    this.#isWatching = false;
  }

  async #handOver({ name: from, isLeaving }: RoutedRegion, to: string): Promise<void> {
    const { runtime, progress } = this.#options;
    if (!isLeaving && !(await this.#reaches(to, await progress(from), LAG_MS_MAX / 2))) return;
    const move = async (): Promise<void> => {
      const goal = await this.#drained(from);
      const isReached = await this.#reaches(to, goal, isLeaving ? LEAVING_LAG_MS_MAX : LAG_MS_MAX);
      if (this.#current !== from || !(isReached || isLeaving)) return;
      [this.#current, this.#chosenUnder] = [to, prioritiesOf(this.#options.regions())];
      for (const listener of this.#listeners) listener();
      await sleep(runtime, NOTICE_MS);
    };
    this.hold = move().then(() => {
      this.hold = undefined;
    });
    await this.hold;
  }

  async #drained(region: string): Promise<Progress | undefined> {
    const { runtime, progress } = this.#options;
    let last: Progress | undefined;
    const isQuiet = async (): Promise<boolean> => {
      const before = last;
      last = await progress(region);
      if (last === undefined) return true;
      const isWriting = last.partitions.some(({ acceptedVector }) => acceptedVector !== undefined);
      return before !== undefined && !isWriting && hasAllOf(before, last);
    };
    await waitUntil(runtime, isQuiet, { pollMs: QUIET_MS, timeoutMs: DRAIN_MS_MAX });
    return last;
  }

  async #reaches(region: string, goal: Progress | undefined, timeoutMs: number): Promise<boolean> {
    if (goal === undefined) return false;
    const hasAll = async (): Promise<boolean> => {
      const own = await this.#options.progress(region);
      return own !== undefined && hasAllOf(own, goal);
    };
    return waitUntil(this.#options.runtime, hasAll, { pollMs: POLL_MS, timeoutMs });
  }
}

function firstOf(regions: readonly RoutedRegion[]): RoutedRegion | undefined {
  return regions.find(({ isRunning, isLeaving }) => isRunning && !isLeaving);
}

function prioritiesOf(regions: readonly RoutedRegion[]): string {
  return regions.flatMap(({ name, isLeaving }) => (isLeaving ? [] : name)).join('\n');
}

/** For `GlobalRouteOptions.regions`. The account keeps its serving regions first. */
export function routedRegions(state: AccountState, isRunning: (region: string) => boolean): RoutedRegion[] {
  return state.regions
    .filter(({ phase }) => phase === undefined || phase === 'leaving')
    .map(({ name, phase }) => ({
      name,
      isRunning: isRunning(name),
      isWriter: isWriteRegion(state, name),
      isLeaving: phase === 'leaving',
    }));
}
