/**
 * What an account's regions go through while it runs. Every step is a command to the directory, which
 * decides; here is only waited for what a step needs: that one region has what another one wrote, or that a
 * region that was given up does nothing any more. After a restart `resume` goes on wherever the account was
 * left.
 */

import {
  applyCommand,
  type Command,
  type Directory,
  displayedRegionName,
  findRegion,
  foldedRegionName,
  type RegionRecord,
  type RegionRole,
  regionNameProblem,
  roleOf,
  servingRegions,
  writeRegions,
} from '../account/index.ts';
import type { RegionStatus } from '../api/management/index.ts';
import { type Logger, SerialQueue } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { hasAllOf, lacksRangesOf } from '../region/index.ts';
import { type Runtime, sleep } from '../runtime/index.ts';
import { completeReports, type FailoverRiskOptions, reportRisk } from './failover-risk.ts';
import { changeRole } from './role-change.ts';
import { SerialHandover, type SerialHandoverOptions } from './serial-handover.ts';
import { Succession } from './succession.ts';

/** How things are done to regions, wherever they run. */
export interface RegionHosts {
  /** Undefined for a region that is down or does not answer. */
  status(region: string): Promise<RegionStatus | undefined>;
  /** Deletes what an earlier region of that name has left. */
  clear(region: string): Promise<void>;
  /**
   * Starts the region unless it runs, and has it admitted once it has caught up. Resolves at the latest when
   * that takes long.
   */
  join(region: string): Promise<void>;
  /** Resolves when the region goes by the account's present state, or can do nothing any more. */
  fence(region: string): Promise<void>;
  /** Ends the region and deletes what it has; its clients are told to turn to others. */
  dismiss(region: string): Promise<void>;
  /** True if no node of the region has ever opened a log, so that it has no write to lose. */
  isUnused?(region: string): boolean;
}

export interface RegionChangesOptions extends Pick<FailoverRiskOptions, 'observer' | 'shard'> {
  readonly runtime: Runtime;
  readonly directory: SerialHandoverOptions['directory'];
  readonly hosts: RegionHosts;
  /** In a cluster: the changes of the account's shards, which can have write regions of their own. */
  readonly shards?: readonly RegionChanges[];
  /** How many regions there is room for; no limit without it. */
  readonly placesMax?: number | undefined;
  /** For the person who runs the server. */
  readonly logger: Logger;
}

const POLL_MS = 20;
/** For so long nobody takes writes while the write region moves, at the most. */
const HANDOVER_MS = 5_000;
/** For so long a successor may take beforehand to come near enough. */
const APPROACH_MS = 30_000;
/** How long a new write region asks the others for what they have of a lost one. */
const INHERIT_MS = 2_000;
const REMOVAL_MS = 30_000;

export class RegionChanges {
  readonly #options: RegionChangesOptions;
  /** One change at a time. */
  readonly #turns = new SerialQueue();
  /** Undefined for a shard: the serial region is that of the whole account. */
  readonly #serial: SerialHandover | undefined;
  #isStopped = false;

  constructor(options: RegionChangesOptions) {
    this.#options = options;
    this.#serial = options.shard === undefined ? new SerialHandover(options) : undefined;
  }

  /** Resolves when the region serves, or when it runs and needs long to catch up. Gives its name. */
  add(region: string, role?: RegionRole): Promise<string> {
    const { directory, hosts, placesMax } = this.#options;
    return this.#turns.take(async () => {
      const room = placesMax === undefined ? {} : { placesMax };
      const name = displayedRegionName(region);
      // The directory refuses what is no new name, but only afterwards: the folder of `..` holds everything,
      // and on some disks that of `a` is that of `A`.
      const taken = directory.state.regions.map((one) => foldedRegionName(one.name));
      const isNew = regionNameProblem(name) === undefined && !taken.includes(foldedRegionName(name));
      const addition = { kind: 'addRegion', region: name, role, ...room } as const;
      if (role !== undefined && role !== 'read') await this.#allowSeveralWriters(addition);
      // Under its new origin it has an empty disk: what an earlier one left goes first.
      if (isNew) await hosts.clear(name);
      await directory.execute(addition);
      try {
        await hosts.join(name);
      } catch (error) {
        await this.#dismiss(name);
        throw error;
      }
      return name;
    });
  }

  /**
   * Resolves when the region is gone; `isDrained`: the others have all that it wrote. `isForced`: it goes
   * also when they have not.
   */
  remove(region: string, { isForced }: { readonly isForced: boolean }): Promise<{ isDrained: boolean }> {
    return this.#turns.take(() => this.#remove(region, isForced));
  }

  async #remove(region: string, isForced: boolean): Promise<{ isDrained: boolean }> {
    const { directory, hosts } = this.#options;
    const isThere = (await hosts.status(region)) !== undefined;
    const before = findRegion(directory.state, region);
    if (before?.phase === 'joining' && hosts.isUnused?.(region) === true) {
      await this.#dismiss(region);
      return { isDrained: true };
    }
    if (!isThere && !isForced && before !== undefined) {
      throw new DatabaseError(
        'Conflict',
        `The region '${region}' does not answer. Start it, or force its removal and lose its unsent writes.`,
      );
    }
    if (!isForced && before !== undefined) await this.#demandWayBack(before);
    await directory.execute({ kind: 'beginRemoval', region });
    const others = () => servingRegions(directory.state).map(({ name }) => name);
    const isDrained = isThere && (await this.#isDrained(region, others, REMOVAL_MS));
    if (!isDrained && !isForced) {
      // Clients must not be sent to a region that was given up only because it cannot be removed.
      // If it was leaving already, as after a restart, only the mark tells whether it had served.
      const wasOffline =
        before?.phase === 'offline' || (before?.phase === 'leaving' && !before.isInterrupted);
      await directory.execute({ kind: wasOffline ? 'takeOffline' : 'bringOnline', region });
      if (!wasOffline) await hosts.join(region);
      throw new DatabaseError(
        'ServiceUnavailable',
        `The region '${region}' was not removed: no other region replicated all its writes in time.`,
      );
    }
    await this.#dismiss(region);
    return { isDrained };
  }

  /** A removal can fail, and only the write region lets a region into the quorum set again. */
  async #demandWayBack({ name, origin }: RegionRecord): Promise<void> {
    const { directory, hosts } = this.#options;
    const { consistency, quorum, regions } = directory.state;
    if (consistency.level !== 'Strong' || !quorum.origins.includes(origin)) return;
    if ((await hosts.status(regions[0]?.name ?? ''))?.isServing === true) return;
    throw new DatabaseError(
      'ServiceUnavailable',
      `The region '${name}' was kept: the write region is down, and may have to fail over to it.`,
    );
  }

  async #dismiss(region: string): Promise<void> {
    const { directory, hosts } = this.#options;
    if (findRegion(directory.state, region)?.phase !== 'leaving') {
      await directory.execute({ kind: 'beginRemoval', region });
    }
    await directory.execute({ kind: 'completeRemoval', region });
    await hosts.dismiss(region);
  }

  /** Moves the write region of a single-write account, and loses nothing. */
  failOver(to: string): Promise<void> {
    return this.#turns.take(async () => {
      if (await this.#handOver(to)) return;
      // Too far behind to be waited for while nobody writes.
      if ((await this.#comesNear(to)) && (await this.#handOver(to))) return;
      throw new DatabaseError(
        'ServiceUnavailable',
        `The failover was cancelled: '${to}' did not catch up in time.`,
      );
    });
  }

  /** Whether the region comes to have what the write region has at this moment, before time is up. */
  async #comesNear(to: string): Promise<boolean> {
    const { directory, hosts } = this.#options;
    const from = directory.state.regions[0]?.name ?? '';
    let goal = await hosts.status(from);
    if (goal === undefined) return false;
    const goals = async () => {
      const own = await hosts.status(to);
      if (own !== undefined && goal !== undefined && lacksRangesOf(own, goal))
        goal = (await hosts.status(from)) ?? goal;
      return goal === undefined ? [] : [goal];
    };
    return this.#hasAllOf(to, goals, APPROACH_MS);
  }

  async #handOver(to: string): Promise<boolean> {
    const { directory } = this.#options;
    const { from } = await directory.execute({ kind: 'beginHandover', to });
    let isPassed = false;
    try {
      if (await this.#isDrained(from, () => [to], HANDOVER_MS)) {
        const drained = (await this.#options.hosts.status(to))?.partitions ?? [];
        await directory.execute({ kind: 'passHandover', drained });
        isPassed = true;
      }
    } finally {
      if (!isPassed) await directory.execute({ kind: 'cancelHandover' });
    }
    if (isPassed) await this.#open();
    return isPassed;
  }

  /** The new write region begins to write. */
  async #open(): Promise<void> {
    const { directory, hosts } = this.#options;
    const { handover } = directory.state;
    if (handover === null) return;
    // Two regions that write at once would each promise what only one can keep.
    await hosts.fence(handover.from);
    await directory.execute({ kind: 'completeHandover' });
  }

  /**
   * Gives the region up. If it was the only one to write, the next healthy one by priority does so
   * instead. `isMeant` is asked once other changes are through, which can take a while.
   */
  takeOffline(region: string, isMeant: () => Promise<boolean> = async () => true): Promise<void> {
    const { directory, hosts } = this.#options;
    return this.#turns.take(async () => {
      if (!(await isMeant())) throw new DatabaseError('Conflict', `The region '${region}' is healthy again.`);
      if (this.#isOnlyWriter(region)) return this.#replace(region, directory);
      if (this.#needsPromotion(region))
        await new Succession({ ...this.#options, ...this.#polling, lost: region, scope: directory }).run();
      else await this.#takeOfflineWithShards(region);
      await hosts.fence(region);
      if (directory.state.multipleWriteRegions) await reportRisk(this.#options, region);
    });
  }

  #isOnlyWriter(region: string): boolean {
    const { multipleWriteRegions, regions } = this.#options.directory.state;
    return !multipleWriteRegions && regions[0]?.name === region;
  }

  /** Whether a read region of a multi-write account must take the place of this one. */
  #needsPromotion(region: string): boolean {
    const { state } = this.#options.directory;
    const isLast = writeRegions(state).every(({ name }) => name === region);
    return state.multipleWriteRegions && isLast && servingRegions(state).length > 1;
  }

  /** Replaces the write region, and takes it offline in `scope`: this directory, or the whole account. */
  async #replace(lost: string, scope: Pick<Directory, 'execute'>): Promise<void> {
    await this.#takeOver(await new Succession({ ...this.#options, ...this.#polling, lost, scope }).run());
  }

  get #polling() {
    return { ask: this.#ask.bind(this), pause: this.#pause.bind(this) };
  }

  /** Takes a region offline that is not the account's only write region, but may be that of some shards. */
  async #takeOfflineWithShards(region: string): Promise<void> {
    const { directory, shards = [] } = this.#options;
    const [last, ...others] = shards.filter((shard) => shard.#isOnlyWriter(region));
    // An automatic failover may have come first.
    const replace = (shard: RegionChanges, scope: Pick<Directory, 'execute'>) =>
      shard.#turns.take(async () => {
        const isWriter = shard.#isOnlyWriter(region);
        if (isWriter) await shard.#replace(region, scope);
        return isWriter;
      });
    await Promise.all(others.map((shard) => replace(shard, shard.#options.directory)));
    // A region cannot give up its last shard alone, so one shard's failover takes all of the region offline.
    if (last === undefined || !(await replace(last, directory)))
      await directory.execute({ kind: 'takeOffline', region });
  }

  /** What others still have of the old write region's the new one should know before it writes. */
  async #takeOver(successor: string): Promise<void> {
    const { regions, handover } = this.#options.directory.state;
    const others = regions.map(({ name }) => name).filter((name) => name !== successor);
    await this.#hasAllOf(successor, () => this.#ask(others), INHERIT_MS);
    await this.#open();
    const lost = regions.find(({ name, phase }) => name === handover?.from && phase === 'offline');
    if (lost !== undefined) await reportRisk(this.#options, lost.name);
  }

  /** A second write region makes the account multi-write. Other regions keep their roles. */
  changeRole(region: string, role: RegionRole): Promise<void> {
    const { directory } = this.#options;
    return this.#turns.take(async () => {
      const record = findRegion(directory.state, region);
      if (record !== undefined) {
        const present = roleOf(directory.state, record);
        if (present === role) return;
        if (present === 'read') await this.#allowSeveralWriters({ kind: 'beginRoleChange', region, role });
      }
      await changeRole({ ...this.#options, ...this.#polling, region, role });
    });
  }

  /** Switches to several write regions for the sake of `next`, unless that command would be refused. */
  async #allowSeveralWriters(next: Command): Promise<void> {
    let { state } = this.#options.directory;
    if (state.multipleWriteRegions) return;
    const commands: Command[] = [
      { kind: 'beginWriteModeChange', isMultiple: true },
      { kind: 'changeWriteMode', isMultiple: true, keepsRoles: true },
      { kind: 'cancelHandover' },
      next,
    ];
    for (const command of commands) state = applyCommand(state, command).state;
    await this.#changeWriteMode(true, { keepsRoles: true });
  }

  changeWriteMode(isMultiple: boolean): Promise<void> {
    return this.#turns.take(() => this.#changeWriteMode(isMultiple));
  }

  /** Writes pause until each future write region has the writes of each present one. */
  async #changeWriteMode(isMultiple: boolean, how: { readonly keepsRoles?: true } = {}): Promise<void> {
    const { directory, hosts } = this.#options;
    if (directory.state.multipleWriteRegions === isMultiple) return;
    await directory.execute({ kind: 'beginWriteModeChange', isMultiple });
    try {
      const [first = '', ...others] = directory.state.regions.map(({ name }) => name);
      const drain = (from: string, to: string) => this.#isDrained(from, () => [to], HANDOVER_MS);
      const drained = others.map((other) => (isMultiple ? drain(first, other) : drain(other, first)));
      if ((await Promise.all(drained)).includes(false))
        throw new DatabaseError(
          'ServiceUnavailable',
          'The write mode was not changed: a region is down or lags.',
        );
      await directory.execute({ kind: 'changeWriteMode', isMultiple, ...how });
      // Readers must know whose leases they need before a new write region begins.
      await Promise.all([first, ...others].map((region) => hosts.fence(region)));
    } finally {
      await directory.execute({ kind: 'cancelHandover' });
    }
  }

  completeReports(): Promise<void> {
    return completeReports(this.#options);
  }

  bringOnline(region: string): Promise<void> {
    const { directory, hosts } = this.#options;
    return this.#turns.take(async () => {
      if (directory.state.failovers !== undefined) await this.completeReports();
      await directory.execute({ kind: 'bringOnline', region });
      await hosts.join(region);
    });
  }

  /** Goes on with what was under way when the account's server ended. Call it once the regions are open. */
  async resume(): Promise<void> {
    const { directory, logger } = this.#options;
    this.#serial?.look();
    await this.resumeHandover();
    await this.#turns.take(async () => {
      for (const { name, nextRole } of directory.state.regions)
        if (nextRole !== undefined) await directory.execute({ kind: 'cancelRoleChange', region: name });
    });
    const leaving = directory.state.regions.filter(({ phase }) => phase === 'leaving');
    for (const { name } of leaving) {
      const removal = this.remove(name, { isForced: false });
      removal.catch((error: unknown) => {
        if (!this.#isStopped)
          logger.warn(`region ${name}: ${error instanceof Error ? error.message : String(error)}`);
      });
    }
  }

  /** Cancels or completes a handover that no change in progress is driving. */
  resumeHandover(): Promise<void> {
    const { directory } = this.#options;
    return this.#turns.take(async () => {
      const { handover, regions } = directory.state;
      if (handover === null) return;
      if (regions[0]?.name === handover.from) await directory.execute({ kind: 'cancelHandover' });
      else await this.#takeOver(handover.to);
    });
  }

  /** What waits gives up; nothing more is changed. */
  stop(): void {
    this.#isStopped = true;
    this.#serial?.stop();
  }

  /**
   * Whether all of `into` come to have what `region` wrote, which must have heard that it writes no more;
   * when time is up one of them is enough.
   */
  async #isDrained(region: string, into: () => readonly string[], timeoutMs: number): Promise<boolean> {
    const { runtime, directory, hosts } = this.#options;
    const { revision } = directory.state;
    const deadlineMs = runtime.monotonicMs() + timeoutMs;
    for (;;) {
      const source = await hosts.status(region);
      const isOver = runtime.monotonicMs() >= deadlineMs;
      // A write region with an empty disk does not know yet what it wrote.
      const isWhole = source?.isServing === true || region !== directory.state.regions[0]?.name;
      if (source !== undefined && source.revision >= revision && source.isSettled && isWhole) {
        const heirs = into().filter((name) => name !== region);
        const whole = (await this.#ask(heirs)).filter((heir) => hasAllOf(heir, source));
        if (whole.length > 0 && (isOver || whole.length === heirs.length)) return true;
      }
      if (isOver) return false;
      await this.#pause();
    }
  }

  /** Whether the region comes to have all that others tell to have, before time is up. */
  async #hasAllOf(
    region: string,
    others: () => Promise<readonly RegionStatus[]>,
    timeoutMs: number,
  ): Promise<boolean> {
    const { runtime, hosts } = this.#options;
    const deadlineMs = runtime.monotonicMs() + timeoutMs;
    for (;;) {
      const goals = await others();
      const own = await hosts.status(region);
      if (own !== undefined && goals.every((goal) => hasAllOf(own, goal))) return true;
      if (runtime.monotonicMs() >= deadlineMs) return false;
      await this.#pause();
    }
  }

  async #ask(regions: readonly string[]): Promise<RegionStatus[]> {
    const answers = await Promise.all(regions.map((name) => this.#options.hosts.status(name)));
    return answers.filter((answer) => answer !== undefined);
  }

  async #pause(): Promise<void> {
    await sleep(this.#options.runtime, POLL_MS);
    if (this.#isStopped) throw new DatabaseError('ServiceUnavailable', 'The server is stopping.');
  }
}
