import { type AccountState, type Directory, isRateLimited } from '../account/index.ts';
import { finishInTurns, type Logger, SerialQueue, type Settings } from '../base/index.ts';
import {
  type Cancel,
  CooperativeScheduler,
  type PostWebhook,
  postWebhook,
  type Runtime,
} from '../runtime/index.ts';
import { Alerts } from './alerts.ts';
import { Backups } from './backups.ts';
import { DecidedWrites } from './decided-writes.ts';
import { type AccountEvent, EVENTS_MAX, Events } from './events.ts';
import type { Documents } from './files.ts';
import { History, MINUTE_MS, SAMPLE_MS } from './history.ts';
import type { ReplicationLags } from './replication-lags.ts';
import { RequestTotals } from './requests/request-totals.ts';
import { ResourceSampler } from './resources.ts';
import { overdueWrites, type RegionReading, Sampler } from './sampler.ts';
import { type ListenerCounts, slowThresholdMs } from './slow-log.ts';

/** Timers can fire a little early. */
const TIMER_SLACK_MS = 10;
/** Regions and links may still be starting, so no health check comes sooner after the monitor opens. */
const SETTLING_MS = 5000;

export interface MonitorOptions {
  readonly runtime: Runtime;
  /** Holds the history and the alerts. */
  readonly documents: Documents;
  readonly logger: Logger;
  readonly settings?: Settings | undefined;
  readonly post?: PostWebhook;
  readonly deployment: {
    readonly regions: readonly string[];
    readonly directory: Pick<Directory, 'state' | 'onChange'>;
    readonly lags: ReplicationLags;
    /** Undefined if the region is down. */
    metrics(region: string): Promise<RegionReading | undefined>;
    takeCounts(region: string): Promise<readonly ListenerCounts[]>;
  };
}

/** Loads an account's history and alerts, and samples its regions until `close`. */
export async function openMonitor(options: MonitorOptions): Promise<Monitor> {
  const monitor = new Monitor(options);
  await monitor.open();
  return monitor;
}

/** The one source of an account's SLA figures, metrics and alerts. */
export class Monitor {
  readonly history: History;
  readonly alerts: Alerts;
  readonly backups: Backups;
  readonly #options: MonitorOptions;
  readonly #files: Documents;
  readonly #events: Events;
  readonly #turns = new SerialQueue();
  readonly #openedMs: number;
  readonly #readings = new Map<string, RegionReading>();
  /** Since the monitor opened. */
  readonly decided = new DecidedWrites();
  readonly #resources = new ResourceSampler();
  readonly requests = new RequestTotals();
  #sampledState: AccountState;
  #sampledMs: number;
  /** A sample that has not begun yet, which concurrent callers share. */
  #queued: Promise<void> | undefined;
  #cancel: Cancel | undefined;
  #unsubscribe: Cancel | undefined;
  #ticks = 0;
  #isClosed = false;

  constructor(options: MonitorOptions) {
    this.#options = options;
    this.#files = options.documents;
    this.#openedMs = options.runtime.nowMs();
    this.#sampledMs = this.#openedMs;
    this.#sampledState = this.state;
    this.history = new History(options.runtime);
    this.#events = new Events(options.runtime);
    const shared = { account: this.state.id, files: this.#files, history: this.history };
    this.alerts = new Alerts({ post: postWebhook, ...options, ...shared });
    this.backups = new Backups(options.runtime, this.#files, this.alerts);
  }

  get state(): AccountState {
    return this.#options.deployment.directory.state;
  }

  get isRateLimited(): boolean {
    return isRateLimited(this.state, this.#options.settings);
  }

  get slowThresholdMs(): number {
    return slowThresholdMs(this.#options.settings);
  }

  /** The latest events of the account and its alerts, newest first. */
  get events(): AccountEvent[] {
    const alerts = this.alerts.events.map(({ time, rule, state }): AccountEvent => {
      const message = `The alert ${rule} ${state === 'firing' ? 'fired' : 'was resolved'}.`;
      return { time: Math.floor(time), kind: 'alert', message };
    });
    return [...alerts, ...this.backups.events, ...this.#events.list]
      .sort((a, b) => b.time - a.time)
      .slice(0, EVENTS_MAX);
  }

  /** The last reading of each region, in failover order. */
  get readings(): RegionReading[] {
    return this.state.regions.flatMap(({ name }) => this.#readings.get(name) ?? []);
  }

  async open(): Promise<void> {
    await this.history.load(this.#files);
    await this.alerts.load();
    await this.#events.load(this.#files);
    await this.backups.load();
    const { directory } = this.#options.deployment;
    this.#unsubscribe = directory.onChange((state, previous, change) => {
      this.#events.noteChange(previous, state);
      for (const line of this.#events.noteDrops(previous, state, change)) this.#options.logger.warn(line);
      this.backups.noteChange(previous, change);
    });
    this.#schedule();
  }

  /** Brings the history up to date. */
  refresh(): Promise<void> {
    this.#queued ??= this.#turns.take(() => {
      this.#queued = undefined;
      return this.#sample(false);
    });
    return this.#queued;
  }

  /** Call it before the regions close, so that the history includes their last requests. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancel?.();
    this.#unsubscribe?.();
    await this.#inBackground(async () => {
      await this.#sample(false);
      await this.history.save(this.#files);
      await this.#events.save(this.#files);
      await this.backups.save(true);
    });
    await this.alerts.close();
  }

  #schedule(): void {
    if (this.#isClosed) return;
    const { runtime } = this.#options;
    // A sample at the end of each interval makes the interval hold what happened in it, and no more.
    const delayMs = SAMPLE_MS - (runtime.nowMs() % SAMPLE_MS) + TIMER_SLACK_MS;
    this.#cancel = runtime.after(delayMs, () => {
      void this.#inBackground(() => this.#tick()).then(() => this.#schedule());
    });
  }

  async #tick(): Promise<void> {
    await this.#sample(Math.abs(this.#options.runtime.nowMs() - this.#openedMs) >= SETTLING_MS);
    await this.alerts.evaluate();
    await this.#events.save(this.#files);
    const isDue = this.#ticks++ % (MINUTE_MS / SAMPLE_MS) === 0;
    await this.backups.save(isDue);
    if (isDue) await this.history.save(this.#files);
  }

  #inBackground(work: () => Promise<void>): Promise<void> {
    return this.#turns
      .take(work)
      .catch((error) => this.#options.logger.warn(`cannot record metrics: ${error}`));
  }

  async #sample(isHealthCheck: boolean): Promise<void> {
    const { deployment, runtime } = this.#options;
    // The first sample after the end of an interval has that interval's last counts.
    const nowMs = runtime.nowMs();
    const intervalMs = nowMs - (nowMs % SAMPLE_MS);
    const atMs = this.#sampledMs < intervalMs ? intervalMs - 1 : nowMs;
    this.#sampledMs = nowMs;
    const turn = new CooperativeScheduler(runtime).begin();
    const answers = await Promise.all(
      deployment.regions.map((region) =>
        Promise.all([region, deployment.metrics(region), deployment.takeCounts(region)]),
      ),
    );
    const readings = answers.flatMap(([, reading]) => reading ?? []);
    const { state } = this;
    const sampler = new Sampler(state, this.#sampledState);
    const lags = deployment.lags.update(state, readings);
    if (isHealthCheck) {
      sampler.addHealth(readings);
      for (const line of this.#events.noteHealth(state, readings)) this.#options.logger.warn(line);
    }
    for (const [region, , ofProcesses] of answers) {
      for (const counts of ofProcesses) {
        for (const count of counts.decided ?? []) this.decided.add(count);
        sampler.addRequests(region, counts);
        this.requests.add(region, counts);
      }
    }
    for (const reading of readings) {
      await turn();
      sampler.addRegion(reading, this.#baselineOf(reading));
      this.#readings.set(reading.region, reading);
    }
    sampler.addLags(lags);
    const uses = answers.flatMap(([region, , ofProcesses]) =>
      ofProcesses.flatMap(({ resources }) => (resources === undefined ? [] : [[region, resources] as const])),
    );
    const samples = new Map([...sampler.finish(), ...this.#resources.sample(uses), ...this.backups.samples]);
    this.#sampledState = state;
    await finishInTurns(this.history.add(samples, overdueWrites(this.readings), atMs), turn);
    await this.backups.addDefaultRule();
  }

  /** The reading to subtract from this one; undefined to count from zero, as after a region's restart. */
  #baselineOf(reading: RegionReading): RegionReading | undefined {
    const { startedMs } = reading.usage;
    const last = this.#readings.get(reading.region);
    // In a cluster, a region may have run long before this monitor.
    if (last === undefined) return startedMs < this.#openedMs - MINUTE_MS ? reading : undefined;
    return last.usage.startedMs === startedMs ? last : undefined;
  }
}
