/**
 * Drives changes of a running account's regions: additions, removals, failovers and changes of role.
 *
 * Each step is a command that the directory decides. This file only waits for the condition that a step
 * needs: that one region has another's writes, or that a region which was taken offline has stopped. After a
 * restart, `resume` continues from the step that the account state records.
 */

import {
  applyCommand,
  type Command,
  type Directory,
  displayedRegionName,
  findRegion,
  foldedRegionName,
  type Home,
  movedHomes,
  type RegionRole,
  regionNameProblem,
  regionsWithHomes,
  roleOf,
  servingRegions,
  writeRegions,
} from '../account/index.ts';
import type { RegionStatus } from '../api/management/index.ts';
import { assert, type Logger, SerialQueue } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { hasAllOf } from '../region/index.ts';
import { type Runtime, sleep, waitUntil } from '../runtime/index.ts';
import { Handovers, type HandoversOptions } from './deciders/handovers.ts';
import { passOverSilent } from './deciders/silent-regions.ts';
import { completeReports, estimateRisk, type FailoverRiskOptions, reportRisk } from './failover-risk.ts';
import type { RegionHosts } from './region-hosts.ts';
import { demandWayBack, type Polling, rehearse } from './rehearsal.ts';
import { changeRole } from './role-change.ts';
import { Succession } from './succession.ts';

export interface RegionChangesOptions extends Pick<FailoverRiskOptions, 'observer' | 'shard'> {
  readonly runtime: Runtime;
  readonly directory: HandoversOptions['directory'];
  readonly hosts: RegionHosts;
  /** In a cluster: the changes of the account's shards, which can have write regions of their own. */
  readonly shards?: readonly RegionChanges[];
  /** The maximum number of regions; by default, no limit. */
  readonly placesMax?: number | undefined;
  readonly logger: Logger;
}

const POLL_MS = 20;
/** The longest that writes pause while the write region changes. */
const HANDOVER_MS = 5_000;
/** How long a lagging successor may catch up before writes are paused. */
const APPROACH_MS = 30_000;
/** How long a new write region waits for the lost region's writes that other regions have. */
const INHERIT_MS = 2_000;
const REMOVAL_MS = 30_000;

export class RegionChanges {
  readonly #options: RegionChangesOptions;
  /** One change at a time. */
  readonly #turns = new SerialQueue();
  /** Undefined for a shard: terms belong to the whole account. */
  readonly #handovers: Handovers | undefined;
  #isStopped = false;

  constructor(options: RegionChangesOptions) {
    this.#options = options;
    const hostsOfShard = (shard: number) => {
      const changes = options.shards?.[shard];
      return changes === undefined ? undefined : changes.#options.hosts;
    };
    this.#handovers = options.shard === undefined ? new Handovers({ ...options, hostsOfShard }) : undefined;
  }

  /** Adds a region and returns its name. Resolves when it serves, or earlier if it needs long to catch up. */
  add(region: string, role?: RegionRole): Promise<string> {
    const { directory, hosts, placesMax } = this.#options;
    return this.#turns.take(async () => {
      const room = placesMax === undefined ? {} : { placesMax };
      const name = displayedRegionName(region);
      // Check the name here: the directory does so only after `clear`. The folder of `..` holds everything,
      // and on some disks `a` and `A` are one folder.
      const taken = directory.state.regions.map((one) => foldedRegionName(one.name));
      const isNew = regionNameProblem(name) === undefined && !taken.includes(foldedRegionName(name));
      const addition = { kind: 'addRegion', region: name, role, ...room } as const;
      if (role !== undefined && role !== 'read') await this.#allowSeveralWriters(addition);
      // A new origin must start with an empty disk, so first delete the files of any earlier region.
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
   * Resolves when the region is removed. `isDrained`: its writes were replicated. `isForced` removes it even
   * if they were not.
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
    if (isForced && before !== undefined) await passOverSilent(this.#options, region);
    const removal = { kind: 'beginRemoval', region } as const;
    const others = () => servingRegions(directory.state).flatMap(({ name }) => (name === region ? [] : name));
    const refusal = `The region '${region}' was not removed`;
    if (!isForced && before !== undefined) {
      applyCommand(directory.state, removal);
      await demandWayBack(this.#polling, directory.state, before);
      if (before.phase === undefined)
        await rehearse(this.#polling, { from: region, into: others(), timeoutMs: REMOVAL_MS, refusal });
    }
    const { state } = directory;
    await (isForced ? directory.execute(removal) : this.#executePlanned(removal));
    const isDrained =
      isThere &&
      (await this.#isDrained(region, others, REMOVAL_MS)) &&
      (await this.#handovers?.awaitHomesOf(region)) !== false;
    if (!isDrained && !isForced) {
      // A failed removal must not bring an offline region back into service. If the region was already
      // leaving, as after a restart, only `isInterrupted` tells whether it had been serving.
      const wasOffline =
        before?.phase === 'offline' || (before?.phase === 'leaving' && !before.isInterrupted);
      const wasServing = before?.phase === undefined || (before.phase === 'leaving' && !wasOffline);
      const priority = state.regions.findIndex(({ name }) => name === region);
      if (wasServing) await directory.execute({ kind: 'cancelRemoval', region, priority });
      else await directory.execute({ kind: wasOffline ? 'takeOffline' : 'bringOnline', region });
      if (!wasOffline) await hosts.join(region);
      throw new DatabaseError(
        'ServiceUnavailable',
        `${refusal}: no other region replicated all its writes in time.`,
      );
    }
    const removed = () => applyCommand(directory.state, { kind: 'completeRemoval', region }).state;
    const homes = isDrained ? [] : movedHomes(state, removed(), region);
    if (homes.length > 0) await reportRisk(this.#options, region, { homes });
    if (isDrained) await this.#awaitAnswers(region);
    await this.#dismiss(region);
    return { isDrained };
  }

  #executePlanned(command: Command): Promise<unknown> {
    return this.#handovers?.executePlanned(command) ?? this.#options.directory.execute(command);
  }

  /** A client whose request ended with the region might repeat a write that has taken effect. */
  async #awaitAnswers(region: string): Promise<void> {
    const { runtime, hosts } = this.#options;
    const isDone = async () => this.#isStopped || (await hosts.status(region))?.isAnswering !== true;
    await waitUntil(runtime, isDone, { pollMs: POLL_MS, timeoutMs: REMOVAL_MS });
  }

  async #dismiss(region: string): Promise<void> {
    const { directory, hosts } = this.#options;
    if (findRegion(directory.state, region)?.phase !== 'leaving') {
      await directory.execute({ kind: 'beginRemoval', region });
    }
    await directory.execute({ kind: 'completeRemoval', region });
    await hosts.dismiss(region);
  }

  /** A planned failover: changes the write region of a single-write account without losing a write. */
  failOver(to: string): Promise<void> {
    return this.#turns.take(async () => {
      const { from } = applyCommand(this.#options.directory.state, { kind: 'beginHandover', to }).result;
      const refusal = 'The failover was cancelled';
      // Under a heavy load, the successor may fall behind again before writes pause.
      for (let attempts = 0; attempts < 2; attempts++) {
        await rehearse(this.#polling, { from, into: [to], timeoutMs: APPROACH_MS, refusal });
        if (await this.#handOver(to)) return;
      }
      throw new DatabaseError('ServiceUnavailable', `${refusal}: '${to}' did not catch up in time.`);
    });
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

  /** Completes the handover, so that the new write region accepts writes. */
  async #open(): Promise<void> {
    const { directory, hosts } = this.#options;
    const { handover } = directory.state;
    if (handover === null) return;
    // The old write region must have stopped: two at once would break the guarantees of a single one.
    await hosts.fence(handover.from);
    await directory.execute({ kind: 'completeHandover' });
  }

  /**
   * Takes the region offline. If it was the only write region, the next healthy one by priority replaces it.
   * `isMeant` confirms the decision after earlier changes have finished, which can take a while.
   */
  takeOffline(region: string, isMeant: () => Promise<boolean> = async () => true): Promise<void> {
    const { directory, hosts } = this.#options;
    return this.#turns.take(async () => {
      if (!(await isMeant())) throw new DatabaseError('Conflict', `The region '${region}' is healthy again.`);
      if (this.#isOnlyWriter(region)) return this.#replace(region, directory);
      await passOverSilent(this.#options, region);
      const isHome = regionsWithHomes(directory.state).has(region);
      const estimate = isHome ? await estimateRisk(this.#options, region) : undefined;
      const { state } = directory;
      const succession = { ...this.#options, ...this.#polling, lost: region, scope: directory, estimate };
      if (this.#needsPromotion(region)) await new Succession(succession).run();
      else if (isHome) await directory.execute({ kind: 'takeOffline', region, estimate });
      else await this.#takeOfflineWithShards(region);
      const homes = movedHomes(state, directory.state, region);
      const first = directory.state.failovers?.find(
        (one) => one.id > state.revision && one.region === region && one.shard === this.#options.shard,
      );
      const known = { ...(first && { id: first.id }), ...(homes.length > 0 && { homes }) };
      await hosts.fence(region);
      if (directory.state.multipleWriteRegions) await reportRisk(this.#options, region, known);
      if (homes.length > 0) await this.#handovers?.awaitHomesOf(region);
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

  get #polling(): Polling {
    return { runtime: this.#options.runtime, ask: this.#ask.bind(this), pause: this.#pause.bind(this) };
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
    // The last shard of a region cannot go offline alone, so that shard's failover takes the whole region
    // offline.
    if (last === undefined || !(await replace(last, directory)))
      await directory.execute({ kind: 'takeOffline', region });
  }

  /**
   * Lets the successor catch up with what other regions have of the old write region's writes, and then
   * write.
   */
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
      const executePlanned = (command: Command): Promise<unknown> => this.#executePlanned(command);
      await changeRole({ ...this.#options, ...this.#polling, region, role, executePlanned });
      await this.#handovers?.awaitHomesOf(region);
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
    const begin = { kind: 'beginWriteModeChange', isMultiple } as const;
    applyCommand(directory.state, begin);
    const [first = '', ...others] = directory.state.regions.map(({ name }) => name);
    const ways = others.map((other) => ({
      from: isMultiple ? first : other,
      into: [isMultiple ? other : first],
    }));
    const refusal = 'The write mode was not changed';
    await Promise.all(
      ways.map((way) => rehearse(this.#polling, { ...way, timeoutMs: HANDOVER_MS, refusal })),
    );
    await directory.execute(begin);
    try {
      const drained = ways.map(({ from, into }) => this.#isDrained(from, () => into, HANDOVER_MS));
      if ((await Promise.all(drained)).includes(false))
        throw new DatabaseError('ServiceUnavailable', `${refusal}: a region is down or lags.`);
      await directory.execute({ kind: 'changeWriteMode', isMultiple, ...how });
      // Readers must know whose leases they need before a new write region begins.
      await Promise.all([first, ...others].map((region) => hosts.fence(region)));
    } finally {
      await directory.execute({ kind: 'cancelHandover' });
    }
  }

  setHome(rid: string, region: Home | null): Promise<void> {
    const handovers = this.#handovers;
    assert(handovers !== undefined, 'homes belong to the whole account');
    return this.#turns.take(() => handovers.setHome(rid, region));
  }

  /** See `Handovers.forceHome`. */
  forceHome(rid: string, region: string): Promise<void> {
    return this.#turns.take(async () => this.#handovers?.forceHome(rid, region));
  }

  /** See `Handovers.reinstate`. */
  reinstate(region: string): Promise<boolean> {
    return this.#turns.take(async () => (await this.#handovers?.reinstate(region)) === true);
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

  /**
   * Continues the changes that were in progress when the server stopped. Call it once the regions are open.
   */
  async resume(): Promise<void> {
    const { directory, logger } = this.#options;
    this.#handovers?.look();
    await this.resumeHandover();
    await this.#turns.take(async () => {
      for (const { name, nextRole } of directory.state.regions)
        if (nextRole !== undefined) await directory.execute({ kind: 'cancelRoleChange', region: name });
      await this.#handovers?.endHomeChange();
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

  /** Makes the waiting changes fail, and starts no further step. */
  stop(): void {
    this.#isStopped = true;
    this.#handovers?.stop();
  }

  /**
   * Waits until `region` knows that it must not write, and all of `into` have its writes. At the timeout, one
   * of them is enough. Returns whether that happened.
   */
  async #isDrained(region: string, into: () => readonly string[], timeoutMs: number): Promise<boolean> {
    const { runtime, directory, hosts } = this.#options;
    const { revision } = directory.state;
    const deadlineMs = runtime.monotonicMs() + timeoutMs;
    for (;;) {
      const source = await hosts.status(region);
      const isOver = runtime.monotonicMs() >= deadlineMs;
      // A wiped write region does not know its own writes until it has caught up.
      const isWhole = source?.isServing === true || region !== directory.state.regions[0]?.name;
      if (source !== undefined && source.revision >= revision && source.isSettled && isWhole) {
        const successors = into().filter((name) => name !== region);
        const whole = (await this.#ask(successors)).filter((successor) => hasAllOf(successor, source));
        if (whole.length > 0 && (isOver || whole.length === successors.length)) return true;
      }
      if (isOver) return false;
      await this.#pause();
    }
  }

  /** Waits until the region has all writes that `others` report. Returns false on timeout. */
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
