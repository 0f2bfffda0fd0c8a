/**
 * One child process for each region; this one keeps the directory, hands out the faults, and passes the
 * global endpoint on.
 */

import { type Directory, serveDirectory, servingRegions } from '../account/index.ts';
import type { BackupRequest, Deployment, RegionMetrics, RegionStatus } from '../api/management/index.ts';
import { assert, type Logger, SerialQueue } from '../base/index.ts';
import type { UnservedCounts, UnservedRequests } from '../engine/index.ts';
import { DatabaseError } from '../errors/index.ts';
import {
  type AdmissionOptions,
  awaitAdmission,
  damageReport,
  marksOn,
  openUndamaged,
  RegionDamagedError,
  wipeRegion,
} from '../region/index.ts';
import {
  Caller,
  type Channel,
  type Child,
  createTcpNetwork,
  type Disk,
  type Network,
  type NetworkListener,
  sleep,
  startChild,
} from '../runtime/index.ts';
import { AutomaticFailover } from './automatic-failover.ts';
import {
  ask,
  awaitControl,
  type ControlRequest,
  type ControlResult,
  type RegionLocation,
  type RegionProcessConfig,
} from './control.ts';
import { FallbackListeners, type FallbackListenersOptions } from './fallback-listeners.ts';
import { FaultRegistry } from './fault-registry.ts';
import { latencyOf } from './latency.ts';
import { RegionChanges, type RegionHosts } from './region-changes.ts';
import { SERVER_TIMEOUT_MS, waitAtMost } from './start-timeout.ts';

export interface ProcessDeploymentOptions extends FallbackListenersOptions {
  readonly disk: Disk;
  /** See RegionChangesOptions. */
  readonly placesMax?: number | undefined;
  readonly processConfigOf: (
    region: string,
    port: number,
  ) => Omit<RegionProcessConfig, 'directoryAddress' | 'controlAddress' | 'networkSecret'>;
  /** 0: any free one. */
  readonly portOf: (region: string) => number;
  readonly onListening: (place: RegionLocation) => void;
  readonly logger: Logger;
}

interface RunningChild {
  readonly child: Child;
  readonly control: Caller;
  readonly place: RegionLocation;
}

const OPEN_TIMEOUT_MS = 600_000;
const ORDER_TIMEOUT_MS = 30_000;
const STATUS_TIMEOUT_MS = 2_000;
/** How long a region may take to say that it writes no more, before it is ended. */
const FENCE_MS = 1_000;
const FENCE_POLL_MS = 20;
/** How long a region that was removed turns its clients away itself, and answers what they asked before. */
const FAREWELL_MS = 1_000;
/** How long after its channel a process that ends is gone. */
const EXIT_TIMEOUT_MS = 1_000;

export class ProcessDeployment implements Deployment {
  readonly directory: Directory;
  readonly faults: FaultRegistry;
  readonly changes: RegionChanges;
  readonly #failover: AutomaticFailover;
  readonly #options: ProcessDeploymentOptions;
  readonly #networkSecret: string;
  readonly #tcp: Network;
  /** All processes that have not ended, those that still open their regions included. */
  readonly #children = new Set<Child>();
  readonly #running = new Map<string, RunningChild>();
  readonly #admitted = new Set<string>();
  readonly #latest = new Map<string, RegionStatus>();
  /** Of regions whose process ended because of what it found on its disk. */
  readonly #damages = new Map<string, string>();
  /** Per region: what is done to it is done one after the other. */
  readonly #turns = new Map<string, SerialQueue>();
  /** Ports stay a region's own over its processes. */
  readonly #ports = new Map<string, number>();
  readonly #fallbacks: FallbackListeners;
  readonly #admission: AdmissionOptions;
  #directoryListener: NetworkListener | undefined;
  #isClosing = false;

  constructor(options: ProcessDeploymentOptions) {
    this.#options = options;
    this.#networkSecret = options.runtime.uuid();
    this.#tcp = createTcpNetwork(this.#networkSecret);
    this.directory = options.directory;
    this.#fallbacks = new FallbackListeners(options);
    this.faults = new FaultRegistry({
      addLinkFault: (fault, id) => this.#tellAll({ kind: 'add-fault', fault, id }),
      removeLinkFault: (id) => this.#tellAll({ kind: 'remove-fault', id }),
      pause: (region) => this.#running.get(region)?.child.signal('SIGSTOP'),
      resume: (region) => this.#running.get(region)?.child.signal('SIGCONT'),
      setClock: async (region, error) => {
        const running = this.#running.get(region);
        if (running === undefined) return;
        const told = ask(running.control, { kind: 'clock', error }, STATUS_TIMEOUT_MS).catch(() => undefined);
        if (!this.faults.isPaused(region)) await told;
      },
    });
    const { runtime, directory, disk } = options;
    this.#admission = {
      runtime,
      directory,
      marks: marksOn(disk, (region) => this.#rootOf(region)),
      latest: (region) => {
        void this.status(region);
        return this.#latest.get(region);
      },
      ask: (region) => this.status(region),
    };
    this.changes = new RegionChanges({ ...options, hosts: this.#hosts(), observer: this });
    this.#failover = new AutomaticFailover({
      ...options,
      status: (region) => this.status(region),
      metrics: (region) => this.metrics(region),
      replace: (region, isLost) => this.changes.takeOffline(region, isLost),
    });
  }

  get regions(): readonly string[] {
    return this.directory.state.regions.map(({ name }) => name);
  }

  #hosts(): RegionHosts {
    const { disk, runtime, processConfigOf } = this.#options;
    return {
      status: (region) => this.status(region),
      clear: async (region) => {
        const { latency, paths } = processConfigOf(region, 0);
        latencyOf(latency)(region, region);
        await disk.removeTree(paths.root);
      },
      join: async (region) => {
        if (!this.#running.has(region)) await this.#begin(region);
        await waitAtMost(runtime, this.#admit(region));
      },
      fence: (region) => this.#fence(region),
      dismiss: (region) => this.#dismiss(region),
    };
  }

  /** A process that does not say within a while that it has heard is ended. */
  async #fence(region: string): Promise<void> {
    const { runtime } = this.#options;
    const { revision } = this.directory.state;
    const deadlineMs = runtime.monotonicMs() + FENCE_MS;
    while (this.#running.has(region)) {
      const told = this.status(region);
      const status = await Promise.race([told, sleep(runtime, FENCE_MS).then(() => undefined)]);
      if (status !== undefined && status.revision >= revision) return;
      if (runtime.monotonicMs() < deadlineMs) {
        await sleep(runtime, FENCE_POLL_MS);
        continue;
      }
      this.#options.logger.error(
        `region ${region}: it did not confirm going offline, so the server kills its process`,
      );
      await this.kill(region).catch(() => undefined);
    }
    // Nobody writes meanwhile: a start that takes long, or a port that is taken, must not hold that up.
    void this.#inTurn(region, () => this.#turnAway(region)).catch(() => undefined);
  }

  async #dismiss(region: string): Promise<void> {
    if ((await this.status(region)) !== undefined) await sleep(this.#options.runtime, FAREWELL_MS);
    if (this.#running.has(region)) await this.kill(region).catch(() => undefined);
    await this.faults.forget(region);
    await this.#options.disk.removeTree(this.#rootOf(region));
    await this.#inTurn(region, () => this.#turnAway(region));
    this.#ports.delete(region);
    this.#damages.delete(region);
  }

  /** Answers in the place of a region that clients are to leave, and that cannot say so itself. */
  async #turnAway(region: string): Promise<void> {
    const port = this.#ports.get(region);
    if (port === undefined || this.#running.has(region) || this.#isClosing) return;
    await this.#fallbacks.open(region, port, this.#options.processConfigOf(region, port).apis);
  }

  async open(): Promise<void> {
    this.#directoryListener = await this.#tcp.listen('127.0.0.1:0', (channel) => {
      serveDirectory(this.directory, channel);
    });
    const { regions } = this;
    const damages = await openUndamaged(regions, (region) =>
      this.#inTurn(region, () => this.#launch(region)),
    );
    for (const [region, { finding }] of damages) this.#options.logger.error(damageReport(region, finding));
    const up = this.directory.state.regions.filter(({ name }) => !damages.has(name));
    await this.#tellPlaces(up.map(({ name }) => name));
    const admissions = up.map(({ name, phase }) => {
      const admission = this.#admitAmong(damages, name);
      if (phase === undefined) return admission;
      // Nobody waits for a region that does not do its part yet, or any more.
      admission.catch(() => undefined);
      return undefined;
    });
    await Promise.all(admissions);
    await this.changes.resume();
    this.#failover.start();
  }

  async #admitAmong(damages: ReadonlyMap<string, unknown>, region: string): Promise<void> {
    const child = this.#running.get(region)?.child;
    if (child === undefined) return;
    try {
      const admission = this.#admit(region);
      // Whoever has to learn from a region that is damaged would keep all others from serving.
      await waitAtMost(this.#options.runtime, admission, damages.size === 0 ? SERVER_TIMEOUT_MS : undefined);
    } catch (error) {
      // One that finds out from the others that its disk is an old copy ends by itself: it has been reported.
      await Promise.race([child.exited, sleep(this.#options.runtime, EXIT_TIMEOUT_MS)]);
      if (this.#running.get(region)?.child === child) throw error;
    }
  }

  #inTurn<T>(region: string, work: () => Promise<T>): Promise<T> {
    const turns = this.#turns.get(region) ?? new SerialQueue();
    this.#turns.set(region, turns);
    return turns.take(work);
  }

  /** Ports of the regions' listeners, in order; one that is down has none yet where any free one would do. */
  places(): { readonly name: string; readonly port: number }[] {
    const places = this.regions.map((name) => ({
      name,
      port: this.#ports.get(name) ?? this.#options.portOf(name),
    }));
    return places.filter(({ port }) => port !== 0);
  }

  /** Where the first region listens that runs and answers clients, by failover priority. */
  foremostPort(): number | undefined {
    const serving = servingRegions(this.directory.state).find(
      ({ name }) => this.#running.has(name) && this.#admitted.has(name) && !this.faults.isPaused(name),
    );
    return serving === undefined ? undefined : this.#ports.get(serving.name);
  }

  async #launch(region: string): Promise<void> {
    const { processConfigOf, portOf } = this.#options;
    assert(this.#directoryListener !== undefined, 'the directory is served before regions start');
    const { control, address, listener } = await awaitControl(this.#tcp);
    const port = this.#ports.get(region) ?? portOf(region);
    const processConfig: RegionProcessConfig = {
      ...processConfigOf(region, port),
      directoryAddress: this.#directoryListener.address,
      controlAddress: address,
      networkSecret: this.#networkSecret,
    };
    const { entry, shards } = processConfig;
    // The name is for whoever looks at processes from outside, as `ps` does.
    const child = startChild(entry, ['region-process', region], JSON.stringify(processConfig), shards > 1);
    this.#children.add(child);
    // Closing a listener ends its channels too, so it stays for as long as the child does.
    void child.exited.then(() => {
      this.#children.delete(child);
      return listener.close();
    });
    try {
      const channel = await Promise.race([control, child.exited.then(() => undefined)]);
      if (channel === undefined) throw ended(region);
      await this.#openIn(region, port, child, channel);
    } catch (error) {
      // It may hold the region's log and port, and nobody would ever ask anything of it.
      child.signal('SIGKILL');
      await child.exited;
      if (port !== 0) this.#ports.set(region, port);
      await this.#turnAway(region).catch(() => undefined);
      throw error instanceof DatabaseError ? error : ended(region);
    }
  }

  async #openIn(region: string, port: number, child: Child, channel: Channel): Promise<void> {
    const control = new Caller(this.#options.runtime, channel, () => undefined);
    const told = this.faults.listLinkFaults();
    const clock = this.faults.clockErrorOf(region);
    const opened = await ask(control, { kind: 'open', faults: told, clock }, OPEN_TIMEOUT_MS);
    if (opened.kind === 'damaged') {
      this.#damages.set(region, opened.finding);
      throw new RegionDamagedError(region, opened.finding);
    }
    this.#damages.delete(region);
    // Only now: until the region can answer, somebody has to send its clients elsewhere.
    await this.#fallbacks.release(port);
    const answer = await ask(control, { kind: 'listen' }, ORDER_TIMEOUT_MS);
    assert(answer.kind === 'place', 'an opened region tells its place');
    this.#ports.set(region, answer.place.port);
    this.#options.onListening(answer.place);
    this.#running.set(region, { child, control, place: answer.place });
    void child.exited.then(({ code, signal }) =>
      this.#exited(region, child, `code ${code}, signal ${signal}`),
    );
    // Faults may have come and gone while it opened.
    const now = this.faults.listLinkFaults();
    for (const { id } of told.filter((old) => !now.some((one) => one.id === old.id)))
      await ask(control, { kind: 'remove-fault', id }, ORDER_TIMEOUT_MS);
    for (const { id, fault } of now.filter((one) => !told.some((old) => old.id === one.id)))
      await ask(control, { kind: 'add-fault', id, fault }, ORDER_TIMEOUT_MS);
    await ask(control, { kind: 'clock', error: this.faults.clockErrorOf(region) }, ORDER_TIMEOUT_MS);
  }

  #exited(region: string, child: Child, how: string): void {
    if (this.#running.get(region)?.child !== child) return;
    this.#forget(region);
    if (this.#isClosing) return;
    this.#options.logger.error(
      `region ${region}: its process ended (${how}); POST /faults/start starts it again`,
    );
    void this.#inTurn(region, () => this.#turnAway(region)).catch(() => undefined);
  }

  #forget(region: string): void {
    this.#running.delete(region);
    this.#admitted.delete(region);
    this.#latest.delete(region);
  }

  /** Resolves when `awaited` know where everybody listens; the others may be paused and learn it later. */
  async #tellPlaces(awaited: readonly string[]): Promise<void> {
    const places = [...this.#running.values()].map((running) => running.place);
    const telling = [...this.#running].map(([region, { control }]) => {
      const told = ask(control, { kind: 'places', places }, ORDER_TIMEOUT_MS);
      return awaited.includes(region) ? told : void told.catch(() => undefined);
    });
    await Promise.all(telling);
  }

  /** Resolves when every process has heard that is not paused: those take note when they go on. */
  async #tellAll(question: ControlRequest): Promise<void> {
    const telling = [...this.#running].map(([region, { control }]) => {
      const told = ask(control, question, STATUS_TIMEOUT_MS).catch(() => undefined);
      return this.faults.isPaused(region) ? undefined : told;
    });
    await Promise.all(telling);
  }

  async #admit(region: string): Promise<void> {
    const { child, control } = this.#runningOf(region);
    const isWanted = () => this.#running.get(region)?.child === child;
    await awaitAdmission(this.#admission, region, isWanted);
    await ask(control, { kind: 'admit' }, ORDER_TIMEOUT_MS);
    if (!isWanted()) return;
    this.#admitted.add(region);
    // Whoever was paused when it went down is paused when it is up again.
    if (this.faults.isPaused(region)) child.signal('SIGSTOP');
  }

  kill(region: string): Promise<void> {
    return this.#inTurn(region, async () => {
      const { child } = this.#runningOf(region);
      // Forgotten first: what follows is no surprise that anybody has to be told of.
      this.#forget(region);
      child.signal('SIGKILL');
      await child.exited;
      await this.#turnAway(region);
    });
  }

  async start(region: string): Promise<void> {
    await this.#begin(region);
    await waitAtMost(this.#options.runtime, this.#admit(region));
  }

  /** Starts the region's process. */
  #begin(region: string): Promise<void> {
    return this.#inTurn(region, async () => {
      if (this.#running.has(region))
        throw new DatabaseError('Conflict', `The region '${region}' is already running.`);
      await this.#launch(region);
      await this.#tellPlaces([region]);
    });
  }

  wipe(region: string): Promise<void> {
    return this.#inTurn(region, async () => {
      if (this.#running.has(region)) {
        throw new DatabaseError('Conflict', `The region '${region}' is running; kill it before you wipe it.`);
      }
      const renew = () => this.directory.execute({ kind: 'renewOrigin', region });
      await wipeRegion(this.#options.disk, this.#rootOf(region), renew);
      this.#damages.delete(region);
    });
  }

  #rootOf(region: string): string {
    return this.#options.processConfigOf(region, 0).paths.root;
  }

  async collect(region: string): Promise<void> {
    if (this.faults.isPaused(region))
      throw new DatabaseError('Conflict', `The region '${region}' is paused.`);
    await ask(this.#runningOf(region).control, { kind: 'collect' }, ORDER_TIMEOUT_MS);
  }

  async backup(region: string, request: BackupRequest): Promise<Buffer | undefined> {
    const answer = await ask(this.#runningOf(region).control, { kind: 'backup', request }, ORDER_TIMEOUT_MS);
    return answer.kind === 'bytes' ? Buffer.from(answer.base64, 'base64') : undefined;
  }

  async status(region: string): Promise<RegionStatus | undefined> {
    const running = this.#running.get(region);
    if (running === undefined || this.faults.isPaused(region)) return undefined;
    try {
      const answer = await ask(running.control, { kind: 'status' }, STATUS_TIMEOUT_MS);
      if (answer.kind !== 'status' || this.#running.get(region) !== running) return undefined;
      this.#latest.set(region, answer.status);
      return answer.status;
    } catch {
      return undefined;
    }
  }

  async metrics(region: string): Promise<RegionMetrics | undefined> {
    const answer = await this.#poll(region, { kind: 'metrics' });
    return answer?.kind === 'metrics' ? answer.metrics : undefined;
  }

  async slowOperations(region: string): ReturnType<Deployment['slowOperations']> {
    const answer = await this.#poll(region, { kind: 'slow' });
    return answer?.kind === 'slow' ? answer.operations : [];
  }

  async takeUnserved(region: string): Promise<UnservedCounts[]> {
    const answer = await this.#poll(region, { kind: 'unserved' });
    const own = this.#fallbacks.unservedOf(region).take();
    return answer?.kind === 'unserved' ? [own, answer.counts] : [own];
  }

  /** The counter of the region on `port`, or else of the first region. */
  unservedAt(port: number | undefined): UnservedRequests {
    const region = this.places().find((place) => place.port === port)?.name;
    return this.#fallbacks.unservedOf(region ?? this.regions[0] ?? '');
  }

  /** Undefined if the region's process does not answer. */
  async #poll(region: string, question: ControlRequest): Promise<ControlResult | undefined> {
    const running = this.#running.get(region);
    if (running === undefined || this.faults.isPaused(region)) return undefined;
    return ask(running.control, question, STATUS_TIMEOUT_MS).catch(() => undefined);
  }

  damage(region: string): string | undefined {
    return this.#damages.get(region);
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    this.changes.stop();
    this.#failover.stop();
    await this.#fallbacks.close();
    // A paused process could not close.
    await this.faults.clear();
    await Promise.all(
      [...this.#running.values()].map(({ control }) =>
        ask(control, { kind: 'close' }, ORDER_TIMEOUT_MS).catch(() => undefined),
      ),
    );
    await Promise.all(
      [...this.#children].map((child) => {
        child.signal('SIGKILL');
        return child.exited;
      }),
    );
    await this.#directoryListener?.close();
  }

  #runningOf(region: string): RunningChild {
    const running = this.#running.get(region);
    if (running === undefined) throw new DatabaseError('Conflict', `The region '${region}' is not running.`);
    return running;
  }
}

function ended(region: string): DatabaseError {
  return new DatabaseError(
    'ServiceUnavailable',
    `The process of the region '${region}' ended before it was ready.`,
  );
}
