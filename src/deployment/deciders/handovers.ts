/**
 * Drives the handovers between the regions that decide: homes, and the region that orders lightweight
 * transactions. Whatever command has begun a term, this file drains its predecessors and then opens it. Each
 * term has a drain of its own, so one that waits for a lost region delays no other.
 */

import {
  applyCommand,
  type Command,
  type Directory,
  type Home,
  majorityOf,
  mayDepose,
  needsMajority,
  type PendingTerm,
  pendingTerms,
  shardsInTakeover,
  writeRegions,
} from '../../account/index.ts';
import type { Logger } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { sleep, waitUntil } from '../../runtime/index.ts';
import { Drain, type DrainOptions, REHEARSAL } from './drain.ts';
import { afterNotice, withdrawNotice } from './home-notice.ts';
import { endTakeover } from './takeover.ts';

export interface HandoversOptions extends DrainOptions {
  readonly directory: Pick<Directory, 'state' | 'execute'> & Partial<Pick<Directory, 'onChange'>>;
  readonly logger: Logger;
}

const POLL_MS = 10;
const RETRY_MS = 200;
/** The limit of a rehearsal, and of the wait for a handover that cannot be cancelled. */
const HANDOVER_MS = 5_000;
/** The longest pause of a container's writes. They wait 4 s by default, and so outlast it. */
const PAUSE_MS = 3_000;

export class Handovers {
  readonly #options: HandoversOptions;
  readonly #stopListening: (() => void) | undefined;
  /** The pending terms, by their JSON. */
  readonly #running = new Map<string, PendingTerm & { readonly drain: Drain }>();
  #isTakingOver = false;
  #isStopped = false;

  constructor(options: HandoversOptions) {
    this.#options = options;
    this.#stopListening = options.directory.onChange?.((state, previous, { containers }) => {
      const mayHaveBegun = state.serial !== previous.serial || containers?.put?.some(({ term }) => term);
      if (mayHaveBegun || this.#running.size > 0) this.look();
    });
  }

  /** Starts a drain for each new term, and ends those of terms that are over. */
  look(): void {
    const terms = this.#isStopped ? [] : pendingTerms(this.#options.directory.state);
    const byKey = new Map(terms.map((pending) => [JSON.stringify(pending), pending]));
    for (const key of this.#running.keys()) if (!byKey.has(key)) this.#running.delete(key);
    for (const [key, pending] of byKey) if (!this.#running.has(key)) void this.#drive(key, pending);
    if (!this.#isTakingOver) void this.#takeOver();
  }

  stop(): void {
    this.#isStopped = true;
    this.#running.clear();
    this.#stopListening?.();
  }

  /** @throws DatabaseError `ServiceUnavailable` if a region is down or lags. The home then stays. */
  async setHome(rid: string, region: Home | null): Promise<void> {
    const command = { kind: 'setHome', rid, region } as const;
    let obstacles = await this.#rehearse(command);
    if (obstacles.length === 0) {
      await this.executePlanned(command);
      obstacles = await this.endHomeChange();
    }
    demandNone(obstacles, 'The home was not changed');
  }

  /**
   * Moves a home without its predecessors, which are deposed.
   * @throws DatabaseError `ServiceUnavailable` if the new home or a majority of the write regions is down.
   */
  async forceHome(rid: string, region: string): Promise<void> {
    const { directory, hosts } = this.#options;
    const command = { kind: 'setHome', rid, region, isForced: true } as const;
    if (!mayDepose(directory.state))
      throw new DatabaseError('Conflict', 'A forced move needs several write regions and cluster version 4.');
    const terms = this.#termsOf(command);
    const deposed = terms.flatMap(({ term }) => term.deposed ?? []);
    const voters = writeRegions(directory.state).map(({ name }) => name);
    const asked = needsMajority(directory.state)
      ? voters.filter((name) => !deposed.includes(name))
      : [region];
    const statuses = await Promise.all(asked.map((name) => hosts.status(name)));
    const silent = asked.filter((_, at) => statuses[at]?.isServing !== true);
    const isTooFew =
      needsMajority(directory.state) && asked.length - silent.length < majorityOf(voters.length);
    if (terms.length > 0 && (silent.includes(region) || (isTooFew && silent.length > 0)))
      demandNone(
        silent.map((name) => `'${name}' does not answer`),
        'The home was not changed',
      );
    await directory.execute(command);
    const { revision } = directory.state;
    await directory.execute({ kind: 'endHomeChange', isCancelled: false });
    const isOwn = ({ term }: PendingTerm) => term.region === region && term.revision <= revision;
    demandNone(await this.#await(isOwn, HANDOVER_MS), 'The home was changed, but takes no writes yet');
  }

  /** Gives an absent region its terms back by a planned move. Returns false if it has not caught up. */
  async reinstate(region: string): Promise<boolean> {
    const command = { kind: 'setAbsent', regions: { [region]: null } } as const;
    if ((await this.#rehearse(command)).length > 0) return false;
    await this.executePlanned(command);
    return true;
  }

  /**
   * Finds an absent region, and lets a lagging one catch up, before any write has to pause. Returns the
   * obstacles to the terms that the command would begin.
   */
  async #rehearse(command: Command): Promise<string[]> {
    const { runtime } = this.#options;
    const deadlineMs = runtime.monotonicMs() + HANDOVER_MS;
    const isWanted = () => !this.#isStopped && runtime.monotonicMs() < deadlineMs;
    const rehearsals = this.#termsOf(command).map(
      ({ term, rids }) =>
        new Drain(this.#options, { rids, term: { ...term, revision: REHEARSAL } }, isWanted),
    );
    await Promise.all(rehearsals.map((drain) => drain.run()));
    this.#demandRunning();
    return rehearsals.flatMap((drain) => drain.obstacles);
  }

  /** Executes a command once the homes that it moves have ended their long requests. */
  async executePlanned(command: Command): Promise<void> {
    const options = { ...this.#options, demandRunning: () => this.#demandRunning() };
    await afterNotice(options, this.#termsOf(command), () => options.directory.execute(command));
  }

  /** The terms that the command would begin. */
  #termsOf(command: Command): PendingTerm[] {
    const { state } = applyCommand(this.#options.directory.state, command);
    return pendingTerms(state).filter(({ term }) => term.revision === state.revision);
  }

  /** Waits for the change of a home that is in progress. Cancels it if obstacles remain, and returns them. */
  async endHomeChange(): Promise<string[]> {
    const { directory } = this.#options;
    // A crash may have left one.
    await withdrawNotice(directory);
    const { homeChange } = directory.state;
    if (!homeChange) return [];
    const isAffected = (rid: string) =>
      rid === homeChange.rid || directory.state.containers[rid]?.databaseRid === homeChange.rid;
    const obstacles = await this.#await(
      ({ term, rids = [] }) => term.revision >= homeChange.revision && rids.some(isAffected),
      PAUSE_MS,
    );
    const { databases, containers, absent } = directory.state;
    const home = (databases[homeChange.rid] ?? containers[homeChange.rid])?.home;
    // The term has opened in another region.
    if (home && absent?.[home] !== undefined) obstacles.push(`'${home}' does not answer`);
    await directory.execute({ kind: 'endHomeChange', isCancelled: obstacles.length > 0 });
    return obstacles;
  }

  /** Waits until the region has handed over its homes. Returns false on timeout. */
  async awaitHomesOf(region: string): Promise<boolean> {
    const isOwed = ({ term, rids }: PendingTerm) => rids !== undefined && term.predecessors.includes(region);
    return (await this.#await(isOwed, HANDOVER_MS)).length === 0;
  }

  /** Waits until the terms are open, or time is up and some have obstacles. Returns those. */
  async #await(isAwaited: (pending: PendingTerm) => boolean, timeoutMs: number): Promise<string[]> {
    const { runtime } = this.#options;
    const deadlineMs = runtime.monotonicMs() + timeoutMs;
    const awaited = () => [...this.#running.values()].filter(isAwaited);
    const obstacles = () => awaited().flatMap(({ drain }) => drain.obstacles);
    const isOver = () =>
      awaited().length === 0 || (runtime.monotonicMs() >= deadlineMs && obstacles().length > 0);
    this.look();
    await waitUntil(runtime, isOver, { pollMs: POLL_MS });
    this.#demandRunning();
    return obstacles();
  }

  #demandRunning(): void {
    if (this.#isStopped) throw new DatabaseError('ServiceUnavailable', 'The server is stopping.');
  }

  async #takeOver(): Promise<void> {
    const { runtime, directory, logger } = this.#options;
    const isWanted = () => !this.#isStopped && shardsInTakeover(directory.state).length > 0;
    this.#isTakingOver = true;
    while (isWanted()) {
      try {
        await endTakeover(this.#options, isWanted);
      } catch (error) {
        if (!(error instanceof DatabaseError) && !this.#isStopped) logger.warn(`takeover: ${String(error)}`);
        await sleep(runtime, RETRY_MS);
      }
    }
    this.#isTakingOver = false;
  }

  async #drive(key: string, pending: PendingTerm): Promise<void> {
    const { runtime, directory, logger } = this.#options;
    const { term, rids } = pending;
    const isPending = () => this.#running.has(key);
    const drain = new Drain(this.#options, pending, isPending);
    this.#running.set(key, { ...pending, drain });
    while (isPending()) {
      try {
        await drain.run();
        if (isPending()) await directory.execute({ kind: 'openTerm', revision: term.revision, rids });
      } catch (error) {
        if (!(error instanceof DatabaseError) && !this.#isStopped)
          logger.warn(`handover to ${term.region}: ${String(error)}`);
        await sleep(runtime, RETRY_MS);
      }
      this.look();
    }
  }
}

function demandNone(obstacles: readonly string[], outcome: string): void {
  if (obstacles.length > 0)
    throw new DatabaseError('ServiceUnavailable', `${outcome}: ${[...new Set(obstacles)].join(', and ')}.`);
}
