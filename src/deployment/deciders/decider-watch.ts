/**
 * Deposes a decider that a majority of the write regions has lost, and reinstates it once it is back. A
 * region counts as reachable while a chain of replication sessions leads to it.
 */
import {
  type AccountState,
  type Directory,
  decidingRegions,
  majorityOf,
  needsMajority,
  type RegionRecord,
  servingRegions,
  writeRegions,
} from '../../account/index.ts';
import type { Logger } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Silences } from '../../region/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';
import { StatusWatch } from './status-watch.ts';

export interface DeciderWatchOptions {
  readonly runtime: Runtime;
  readonly directory: Pick<Directory, 'state' | 'execute'>;
  readonly logger: Logger;
  /** Undefined for a region that does not serve or does not answer. */
  readonly silences: (region: string) => Promise<Silences | undefined>;
  /** Resolves to false if the region has not caught up. */
  readonly reinstate: (region: string) => Promise<boolean>;
}

const LOOK_EVERY_MS = 1_000;
/** While a write region is missing, or has not answered yet. */
const LOOK_SOON_MS = 250;
/** A shorter outage may be a restart, a pause or a brief network fault. */
const LOST_MS = 5_000;
/** Sessions restart with each membership epoch, and a link outside the topology has long been silent. */
const SEEN_MS_MIN = 500;
/** How long a region must be back before it is reinstated. This doubles with each deposal in a row. */
const HOLD_MS = 10_000;
const HOLD_MS_MAX = 600_000;

export class DeciderWatch {
  readonly #options: DeciderWatchOptions;
  readonly #answers: StatusWatch<Silences>;
  /** By write region: since when it has been with the majority, or without it. */
  readonly #seen = new Map<string, { readonly isPresent: boolean; readonly sinceMs: number }>();
  /** By region that was deposed. */
  readonly #holds = new Map<string, { readonly holdMs: number; readonly atMs: number }>();
  /** By region: when it was last known to be deposed. */
  readonly #deposedAtMs = new Map<string, number>();
  /** The regions whose deposal or return is under way. */
  readonly #changing = new Set<string>();
  #cancel: Cancel = () => undefined;

  constructor(options: DeciderWatchOptions) {
    this.#options = options;
    this.#answers = new StatusWatch(options.silences);
  }

  start(): void {
    const { state } = this.#options.directory;
    const isMissing = ({ name }: RegionRecord): boolean =>
      this.#seen.get(name)?.isPresent !== true && state.absent?.[name] === undefined;
    const isUrgent = needsMajority(state) && writeRegions(state).some(isMissing);
    this.#cancel = this.#options.runtime.after(isUrgent ? LOOK_SOON_MS : LOOK_EVERY_MS, () => {
      this.#look();
      this.start();
    });
  }

  stop(): void {
    this.#cancel();
  }

  #look(): void {
    const { runtime, directory } = this.#options;
    const { state } = directory;
    const absent = Object.keys(state.absent ?? {});
    if (!needsMajority(state) && absent.length === 0) {
      this.#seen.clear();
      return;
    }
    this.#answers.ask(servingRegions(state).map(({ name }) => name));
    const [nowMs, voters] = [runtime.monotonicMs(), writeRegions(state).map(({ name }) => name)];
    for (const name of absent) if (state.absent?.[name] === 'deposed') this.#deposedAtMs.set(name, nowMs);
    const majority = connectedMajority(state, (name) => this.#answers.of(name));
    for (const name of this.#seen.keys()) if (!majority || !voters.includes(name)) this.#seen.delete(name);
    for (const name of absent.filter((one) => !voters.includes(one))) this.#reinstate(name);
    if (majority === undefined) return;
    for (const name of voters) {
      const isPresent = majority.includes(name);
      if (this.#seen.get(name)?.isPresent !== isPresent) this.#seen.set(name, { isPresent, sinceMs: nowMs });
    }
    const missing = voters.filter((name) => !majority.includes(name));
    for (const [name, { isPresent, sinceMs }] of this.#seen) {
      const forMs = nowMs - sinceMs;
      if (isPresent) {
        if (absent.includes(name) && forMs >= (this.#holds.get(name)?.holdMs ?? HOLD_MS))
          this.#reinstate(name);
      } else if (needsMajority(state) && this.#isLost(name, majority, forMs)) this.#depose(name, missing);
    }
  }

  #isLost(name: string, majority: readonly string[], seenMs: number): boolean {
    const { runtime, directory } = this.#options;
    const { state } = directory;
    // An operator can reinstate a region while the last answers still miss it.
    const backMs = runtime.monotonicMs() - (this.#deposedAtMs.get(name) ?? -Infinity);
    if (seenMs < SEEN_MS_MIN || backMs < LOST_MS) return false;
    // A session ends only after some silence, and the coordinator may have been lost with the region.
    const silences = majority.map((other) => this.#answers.of(other)?.[name]).filter((ms) => ms !== 0);
    const silentMs = silences.length === 0 ? 0 : Math.min(...silences.map((ms) => ms ?? 0));
    return Math.max(seenMs, silentMs) >= LOST_MS && decidingRegions(state).has(name);
  }

  #depose(name: string, missing: readonly string[]): void {
    const { runtime, directory, logger } = this.#options;
    this.#change(name, async () => {
      const regions = Object.fromEntries(
        missing.map((one) => [one, one === name ? 'deposed' : 'silent'] as const),
      );
      await directory.execute({ kind: 'setAbsent', regions });
      const [last, atMs] = [this.#holds.get(name), runtime.monotonicMs()];
      this.#deposedAtMs.set(name, atMs);
      const isInRow = last !== undefined && atMs - last.atMs < last.holdMs + HOLD_MS_MAX;
      this.#holds.set(name, { holdMs: isInRow ? Math.min(2 * last.holdMs, HOLD_MS_MAX) : HOLD_MS, atMs });
      logger.warn(
        `region ${name} is lost to a majority, and was deposed: another region decides in its place`,
      );
    });
  }

  #reinstate(name: string): void {
    const { directory, logger, reinstate } = this.#options;
    this.#change(name, async () => {
      const wasDeposed = directory.state.absent?.[name] === 'deposed' && this.#seen.has(name);
      if ((await reinstate(name)) && wasDeposed)
        logger.info(`region ${name} has caught up, and decides again`);
    });
  }

  /** After a refusal, a later look tries again. */
  #change(name: string, change: () => Promise<void>): void {
    if (this.#changing.has(name)) return;
    this.#changing.add(name);
    void change()
      .catch((error: unknown) => {
        if (!(error instanceof DatabaseError)) this.#options.logger.warn(`region ${name}: ${String(error)}`);
      })
      .finally(() => this.#changing.delete(name));
  }
}

/**
 * The regions that reach each other and include a majority of the write regions that answer; undefined if no
 * group does. A region that does not answer belongs to it while a member hears it.
 */
function connectedMajority(
  state: AccountState,
  silencesOf: (region: string) => Silences | undefined,
): string[] | undefined {
  const names = servingRegions(state).map(({ name }) => name);
  const voters = writeRegions(state).map(({ name }) => name);
  // One denial is enough, because the last answer of a region that is cut off may be old.
  const areLinked = (one: string, other: string): boolean => {
    const [own, theirs] = [silencesOf(one), silencesOf(other)];
    if (own === undefined && theirs === undefined) return false;
    return !Object.hasOwn(own ?? {}, other) && !Object.hasOwn(theirs ?? {}, one);
  };
  for (const first of names) {
    const group = [first];
    for (const one of group)
      group.push(...names.filter((other) => !group.includes(other) && areLinked(one, other)));
    const votes = group.filter((name) => voters.includes(name) && silencesOf(name) !== undefined);
    if (votes.length >= majorityOf(voters.length)) return group;
  }
  return undefined;
}
