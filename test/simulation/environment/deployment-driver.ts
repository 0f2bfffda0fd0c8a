import type { Topology } from '../../../src/account/index.ts';
import type { VersionVector } from '../../../src/causality/index.ts';
import { LogDamagedError } from '../../../src/log/index.ts';
import { ViewsForgetfulError } from '../../../src/partition/index.ts';
import { DiskOutdatedError } from '../../../src/replication/index.ts';
import type { Violations } from '../checks/violations.ts';
import { Churn } from '../faults/churn.ts';
import type { DeploymentUnderTest, RegionUnderTest, Succession } from './region-under-test.ts';
import type { SimulatedDisk } from './simulated-disk.ts';
import type { SimulatedNetwork } from './simulated-network.ts';
import type { SimulatedMachine, SimulatedRuntime } from './simulated-runtime.ts';
import type { SimulatedStore } from './simulated-store.ts';

/** One life of one region, from power-on to crash or close. */
export interface RegionLife {
  readonly name: string;
  readonly machine: SimulatedMachine;
  /** Undefined while it is opening. */
  readonly region: RegionUnderTest | undefined;
  /** Never rejects; resolves with ENDED when the machine has crashed. */
  readonly ended: Promise<typeof ENDED>;
}

export const ENDED = Symbol('this life is over');

/**
 * Asks something of a life that may end first, or has ended: a halted machine never answers. Lives end after
 * the last fault too, because a region reopens to install a seed.
 */
export function whileAlive<T>(life: RegionLife, ask: () => Promise<T>): Promise<T | typeof ENDED> {
  return life.machine.isHalted ? life.ended : Promise.race([ask(), life.ended]);
}

/** Whoever watches reads every open region's logs at least so often. */
const READ_WITHIN_MS = 2_000;

interface Life extends RegionLife {
  region: RegionUnderTest | undefined;
  readonly end: () => void;
}

interface DrivenRegion {
  life: Life | undefined;
  lives: number;
  wipes: number;
  /** It was removed before its logs were read to their ends: nobody can tell what it showed last. */
  isUnread: boolean;
  /** Done when the region may start again with an empty disk. */
  wiping: Promise<void>;
  skewMs: number;
  /** Some of what its disk holds is not what was written: the region may refuse to go on with it. */
  isDamaged: boolean;
  /** Its disk is a copy from earlier: what it had by partition, and has to have again. */
  had: ReadonlyMap<number, VersionVector> | undefined;
  /** What that copy had. */
  began: ReadonlyMap<number, VersionVector> | undefined;
  /** Some of its writes have numbers that others had, and nobody may find out any more: see decision 005. */
  hasWrittenAnew: boolean;
  /** What it had when it last lost power while it was open. */
  last: ReadonlyMap<number, VersionVector>;
  /** When it opened the last time. */
  openSinceMs: number;
  /** Clients write elsewhere. */
  isResting: boolean;
}

export interface DeploymentDriverOptions {
  readonly deployment: DeploymentUnderTest;
  readonly runtime: SimulatedRuntime;
  readonly network: SimulatedNetwork;
  readonly violations: Violations;
  /** Called before the region can start again. */
  readonly onWiped: (region: string) => void;
  /**
   * The account gives the region up for good; called while it still has power, if it has. Resolves with
   * whether its logs could be read to their ends.
   */
  readonly onRemoved: (region: RegionLife) => Promise<boolean>;
}

/** Starts, crashes and restarts regions, and knows which of them live. */
export class DeploymentDriver {
  readonly #options: DeploymentDriverOptions;
  readonly #regions = new Map<string, DrivenRegion>();
  /** Machines whose disk fails, or will. */
  readonly #failing = new WeakSet<SimulatedMachine>();
  readonly #waiters: (() => void)[] = [];
  #replaced = 0;
  #foundOutdated = 0;
  #remembered = 0;
  #hasOldDisks = false;
  #quorumLostAtMs = Number.POSITIVE_INFINITY;
  #diskLostAtMs = Number.POSITIVE_INFINITY;
  /** Removed regions whose last writes went with the disk of the only one that had them. */
  readonly #disinherited = new Set<string>();
  readonly churn: Churn;

  constructor(options: DeploymentDriverOptions & { readonly skewMs: readonly number[] }) {
    this.#options = options;
    for (const [place, name] of options.deployment.regions.entries())
      this.#found(name, options.skewMs[place]);
    const power = {
      start: (name: string) => this.start(name),
      takeAway: (name: string) => this.#takeAway(name),
    };
    this.churn = new Churn({ ...options, power });
  }

  #found(name: string, skewMs = 0): DrivenRegion {
    const driven = {
      life: undefined,
      lives: 0,
      wipes: 0,
      isUnread: false,
      wiping: Promise.resolve(),
      skewMs,
      isDamaged: false,
      had: undefined,
      began: undefined,
      hasWrittenAnew: false,
      last: new Map(),
      openSinceMs: 0,
      isResting: false,
    };
    this.#regions.set(name, driven);
    return driven;
  }

  async #takeAway(name: string): Promise<void> {
    const { onRemoved, onWiped, runtime } = this.#options;
    const driven = this.#of(name);
    const { life } = driven;
    const isRead = life !== undefined && (await Promise.race([onRemoved(life), life.ended])) === true;
    this.crash(name);
    runtime.note(`${name} is taken away`);
    if (isRead) return;
    driven.isUnread = true;
    // An older copy that was not found out yet is as good as a lost disk.
    if (driven.had !== undefined) driven.wipes += 1;
    onWiped(name);
  }

  /** How many regions went without being judged: that has to be rare. */
  get removedUnread(): number {
    return [...this.#regions.values()].filter(({ isUnread }) => isUnread).length;
  }

  /** The same of those whose only heir lost its disk. */
  get disinherited(): number {
    return this.#disinherited.size;
  }

  get names(): readonly string[] {
    return this.#options.deployment.regions;
  }

  /** The region's present life, open or still opening. */
  life(name: string): RegionLife | undefined {
    return this.#of(name).life;
  }

  /** All lives whose region is open. */
  open(): (RegionLife & { readonly region: RegionUnderTest })[] {
    const open: (RegionLife & { readonly region: RegionUnderTest })[] = [];
    for (const { life } of this.#regions.values()) {
      const region = life?.region;
      if (life !== undefined && region !== undefined) open.push({ ...life, region });
    }
    return open;
  }

  /** Those of them that clients are told of. */
  serving(): (RegionLife & { readonly region: RegionUnderTest })[] {
    const { deployment } = this.#options;
    return this.open().filter(({ name }) => deployment.serves?.(name) !== false);
  }

  /** Those that somebody counts on, open or not. */
  countedOn(): readonly string[] {
    const { deployment } = this.#options;
    return this.names.filter((name) => deployment.isOffline?.(name) !== true);
  }

  /** By partition, what each region has, and had before its last crash: its answers may be on their way. */
  vectors(): (readonly [number, VersionVector])[] {
    return [...this.#regions.values()].flatMap(({ life, last }) => [...last, ...vectorsOf(life?.region)]);
  }

  /** Resolves when a region opens. */
  opened(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  /**
   * Powers a region on; resolves when it is open or has crashed on the way. Nothing when it has power
   * already.
   */
  async start(name: string): Promise<void> {
    const driven = this.#of(name);
    if (driven.hasWrittenAnew) await this.wipe(name);
    await driven.wiping;
    if (driven.life !== undefined || !this.names.includes(name)) return;
    const { runtime, deployment, violations } = this.#options;
    driven.lives += 1;
    const machine = runtime.forRegion(name, { skewMs: driven.skewMs, life: driven.lives });
    let end: () => void = () => undefined;
    const ended = new Promise<typeof ENDED>((resolve) => {
      end = () => resolve(ENDED);
    });
    const life: Life = { name, machine, region: undefined, ended, end };
    driven.life = life;
    runtime.note(`${name} starts life ${driven.lives}`);
    const store = this.store(name);
    if (this.disk(name)?.isFailing || store?.disk.isFailing || store?.damage === 'hidden')
      this.#failing.add(machine);
    const onFailed = (reason: unknown) => {
      if (machine.isHalted) return;
      if (this.#failing.has(machine)) this.crash(name);
      else if (reason instanceof Error && reason.name === 'SeedsReadyError') {
        this.crash(name);
        void this.start(name);
      } else if (isExpected(driven, reason)) void this.replace(name);
      else if (reason instanceof ViewsForgetfulError && this.#hasOldDisks) void this.#remember(name);
      else violations.report('the process goes on', `${name} failed: ${textOf(reason)}`);
    };
    try {
      const opened = await Promise.race([deployment.open(name, machine, onFailed), ended]);
      if (opened === ENDED) return;
      life.region = opened;
      if (driven.had !== undefined) driven.began ??= vectorsOf(opened);
      driven.openSinceMs = runtime.elapsedMs;
      for (const wake of this.#waiters.splice(0)) wake();
    } catch (error) {
      if (this.#failing.has(machine)) this.crash(name);
      else if (isExpected(driven, error)) await this.replace(name);
      else violations.report('the process goes on', `${name} did not open: ${textOf(error)}`);
    }
  }

  /** The region's disk was tampered with: when it refuses to go on with it, it gets an empty one. */
  expectDamage(name: string): void {
    this.#of(name).isDamaged = true;
  }

  /** What is wrong with the region's disk has come to light: it begins anew with an empty one. */
  async replace(name: string): Promise<void> {
    const isOutdated = this.#of(name).had !== undefined;
    this.#options.runtime.note(`${name} finds its disk ${isOutdated ? 'outdated' : 'damaged'}`);
    if (isOutdated) this.#foundOutdated += 1;
    else this.#replaced += 1;
    await this.wipe(name);
    await this.start(name);
  }

  /** Someone wrote from an older disk, and the region has forgotten what that takes: its logs know. */
  async #remember(name: string): Promise<void> {
    this.#remembered += 1;
    this.loseStore(name);
    await this.start(name);
  }

  /**
   * Whether a disk may be taken away: losing all at once loses data, and nobody promised otherwise. So all
   * others have to be open, and none may hold damage that nobody has come across yet. And they have been open
   * long enough for their logs to be read once: what was damaged before that nobody could judge.
   */
  areDisksWell(): boolean {
    const regions = this.names.map((name) => this.#of(name));
    const openByMs = this.#options.runtime.elapsedMs - READ_WITHIN_MS;
    return regions.every(
      ({ life, isDamaged, had, openSinceMs }) =>
        life?.region !== undefined && !isDamaged && had === undefined && openSinceMs <= openByMs,
    );
  }

  /** How many regions refused what was on their disks, because it was not what they had written. */
  get replaced(): number {
    return this.#replaced;
  }

  /** How many regions found that their disks were copies from earlier. */
  get foundOutdated(): number {
    return this.#foundOutdated;
  }

  /** How many regions met writes that an older disk had led to, and made their views anew. */
  get remembered(): number {
    return this.#remembered;
  }

  /**
   * Whether the region's disk is a copy from earlier, which it has not found out yet, and which lacks some of
   * what the region had. Where nobody remembers that it had it, it may get it once more.
   */
  isOutdated(name: string): boolean {
    const driven = this.#of(name);
    const { had, life } = driven;
    if (had === undefined) return false;
    const region = life?.region;
    const isBack = ([number, vector]: [number, VersionVector]) =>
      region?.partition(number)?.vector.coversAll(vector) === true;
    // As many writes under the same numbers are not those that it had.
    if (hasWrittenAnew(driven) || ![...had].every(isBack)) return true;
    this.#options.runtime.note(`${name} has again what it had`);
    driven.had = undefined;
    return false;
  }

  /** Whether some of what the region once had on its disk is no longer what it was. */
  isDamaged(name: string): boolean {
    return this.#of(name).isDamaged;
  }

  /** In its present life the region may say that it cannot go on: then it is powered off. */
  expectFailure(name: string): void {
    const { life } = this.#of(name);
    if (life !== undefined) this.#failing.add(life.machine);
  }

  expectsFailure({ machine }: RegionLife): boolean {
    return this.#failing.has(machine);
  }

  /** The region's disk; undefined when it has none that can fail. */
  disk(name: string): SimulatedDisk | undefined {
    return this.#options.deployment.disk?.(name);
  }

  store(name: string): SimulatedStore | undefined {
    return this.#options.deployment.store?.(name);
  }

  /** Mends the region's disks; a region that may have failed meanwhile is powered off. */
  recover(name: string): void {
    this.disk(name)?.mend();
    this.store(name)?.disk.mend();
    const { life } = this.#of(name);
    if (life !== undefined && this.expectsFailure(life)) this.crash(name);
    // In the product, the scrub finds the damage that no read has met.
    if (this.store(name)?.damage === 'hidden') this.loseStore(name);
  }

  /** Cuts the power. Nothing when there is none. */
  crash(name: string): void {
    const driven = this.#of(name);
    const { life } = driven;
    if (life === undefined) return;
    this.#options.runtime.note(`${name} crashes`);
    driven.hasWrittenAnew ||= hasWrittenAnew(driven);
    if (life.region !== undefined) driven.last = vectorsOf(life.region);
    driven.life = undefined;
    life.machine.halt();
    this.#options.network.crash(life.machine);
    this.#options.deployment.crash(name);
    life.end();
  }

  /** Cuts the power and takes the disk away. */
  async wipe(name: string): Promise<void> {
    this.crash(name);
    this.#options.runtime.note(`${name} is wiped`);
    this.#noteLoss(name);
    const driven = this.#of(name);
    driven.wipes += 1;
    driven.isDamaged = false;
    driven.had = undefined;
    driven.began = undefined;
    driven.hasWrittenAnew = false;
    driven.isResting = false;
    this.#options.onWiped(name);
    driven.wiping = this.#options.deployment.wipe(name);
    await driven.wiping;
  }

  /**
   * The region's disk goes, and with it what it had alone: of a removed region whose only heir it was, or at
   * Strong, where it was the whole quorum set.
   */
  #noteLoss(name: string): void {
    const { deployment, runtime } = this.#options;
    this.#diskLostAtMs = Math.min(this.#diskLostAtMs, runtime.elapsedMs);
    const others = this.open().map(({ region }) => vectorsOf(region));
    const isElsewhere = ({ last }: DrivenRegion) =>
      [...last].every(([number, vector]) => others.some((other) => other.get(number)?.coversAll(vector)));
    if (isElsewhere(this.#of(name))) return;
    for (const [other, driven] of this.#regions) {
      if (this.names.includes(other) || isElsewhere(driven)) continue;
      driven.wipes += 1;
      this.#disinherited.add(other);
    }
    if (!this.hasLostQuorum && deployment.isQuorumAlone?.(name)) this.#quorumLostAtMs = runtime.elapsedMs;
  }

  /** Cuts the power and takes away what the region makes of its logs. */
  loseStore(name: string): void {
    this.crash(name);
    this.#options.runtime.note(`${name} loses its store`);
    this.#options.deployment.loseStore?.(name);
  }

  /** Corrupts the newest checkpoints of a running region, at the share `chance` of their length. */
  damageCheckpoints(name: string, chance: number): void {
    this.#options.deployment.damageCheckpoints?.(name, chance);
  }

  /** Has a range of the container split. */
  async split(chance: number): Promise<void> {
    if (await this.#options.deployment.split?.(chance)) this.#options.runtime.note('a range is to be split');
  }

  /** Has two of its ranges merged. */
  async merge(chance: number): Promise<void> {
    if (await this.#options.deployment.merge?.(chance))
      this.#options.runtime.note('two ranges are to be merged');
  }

  /** Changes which regions replicate with which; false where that is not to be had. */
  relink(topology: Topology['kind']): boolean {
    return this.#options.deployment.relink?.(topology) !== undefined;
  }

  /** Copies the disk as it is now; what it returns is for `putBack`. */
  copyDisk(name: string): (() => void) | undefined {
    return this.#options.deployment.copyDisk?.(name);
  }

  /** Cuts the power and replaces the disk by an older copy: what the region promised since is void. */
  putBack(name: string, copy: () => void): void {
    const had = vectorsOf(this.#of(name).life?.region);
    this.crash(name);
    this.#options.runtime.note(`${name} gets an older disk`);
    this.#noteLoss(name);
    const driven = this.#of(name);
    driven.wipes += 1;
    driven.had = had;
    driven.began = undefined;
    driven.isResting = false;
    this.#hasOldDisks = true;
    this.#options.onWiped(name);
    copy();
  }

  /** Clients are to write in other regions, until this one gets another disk. */
  rest(name: string): void {
    this.#of(name).isResting = true;
  }

  isReadRegion(name: string): boolean {
    return this.#options.deployment.isReadRegion?.(name) === true;
  }

  isResting(name: string): boolean {
    return this.#of(name).isResting;
  }

  /** How often the region lost its disk: what it promised before the last time it promised no more. */
  wipes(name: string): number {
    return this.#of(name).wipes;
  }

  /** How often the logs that its answers are judged by were lost: with a disk, or at its removal. */
  logsLost(name: string): number {
    return this.wipes(name) + Number(this.#of(name).isUnread);
  }

  get successions(): readonly Succession[] {
    return this.#options.deployment.successions ?? [];
  }

  /** Where one region writes at a time: whether one of those was given up, or lost its disk. */
  get hasLostWriter(): boolean {
    const isLost = ({ from, isForced }: Succession) => isForced || this.wipes(from) > 0;
    return this.successions.some(isLost) || this.wipes(this.names[0] ?? '') > 0;
  }

  /** When the first region lost its disk or was given up; infinite for never. */
  get firstLossAtMs(): number {
    return Math.min(this.#diskLostAtMs, this.churn.givenUpAtMs);
  }

  /** When the whole quorum set lost writes with its disk, and Strong with it; infinite for never. */
  get quorumLostAtMs(): number {
    return this.#quorumLostAtMs;
  }

  get hasLostQuorum(): boolean {
    return Number.isFinite(this.#quorumLostAtMs);
  }

  setSkew(name: string, skewMs: number): void {
    const driven = this.#of(name);
    driven.skewMs = skewMs;
    driven.life?.machine.setSkew(skewMs);
  }

  #of(name: string): DrivenRegion {
    return this.#regions.get(name) ?? this.#found(name);
  }
}

/** What a region has, durably, by partition. */
function vectorsOf(region: RegionUnderTest | undefined): Map<number, VersionVector> {
  const vectors = new Map<number, VersionVector>();
  for (const number of region?.partitionNumbers() ?? []) {
    const vector = region?.partition(number)?.vector;
    if (vector !== undefined) vectors.set(number, vector.clone());
  }
  return vectors;
}

/** Whether a region with an older copy of its disk has written something in the place of what it had. */
function hasWrittenAnew({ life, had, began }: DrivenRegion): boolean {
  const region = life?.region;
  if (region === undefined || had === undefined || began === undefined) return false;
  const own = (vector: VersionVector | undefined) => vector?.get(region.origin) ?? 0;
  return [...had].some(([number, vector]) => {
    const first = own(began.get(number));
    return own(vector) > first && own(region.partition(number)?.vector) > first;
  });
}

/** Whether the region is right to refuse its disk. */
function isExpected({ isDamaged, had }: DrivenRegion, reason: unknown): boolean {
  if (had !== undefined && reason instanceof DiskOutdatedError) return true;
  return isDamaged && reason instanceof LogDamagedError;
}

export function textOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
