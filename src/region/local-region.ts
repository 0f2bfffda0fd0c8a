/**
 * One region in this process, with its files. It can be opened, killed, wiped and reopened while the port of
 * its listener stays the same. It also reopens itself after a failure of its store.
 */

import type {
  ItemLoad,
  LoadOutcome,
  RegionMetrics,
  RegionStatus,
  ShardFill,
} from '../api/management/index.ts';
import { unservedSql } from '../api/sql/index.ts';
import { SerialQueue } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { type ListenerCounts, SlowLog } from '../monitor/index.ts';
import type { RegionApis } from './clients/region-apis.ts';
import type { LocalRegionOptions } from './local-region-options.ts';
import { damageReport, type RegionDamagedError, regionDamage } from './region-damage.ts';
import { wipeRegion } from './region-files.ts';
import { RegionGate } from './region-gate.ts';
import type { Region } from './region-interface.ts';
import { RegionOpener } from './region-opener.ts';
import { loadItems } from './restore/load-items.ts';
import { FillTally } from './storage/fill-tally.ts';

export class LocalRegion {
  readonly name: string;
  readonly slowLog: SlowLog;
  readonly handle: RegionGate['handle'];
  readonly refuse: RegionGate['refuse'];
  readonly #options: LocalRegionOptions;
  readonly #gate: RegionGate;
  readonly #opener: RegionOpener;
  readonly #tally = new FillTally();
  readonly #turns = new SerialQueue();
  #life = 0;
  #isDown = true;
  #damage: string | undefined;

  constructor(options: LocalRegionOptions) {
    const { runtime, directory, region } = options;
    this.name = region;
    this.#options = options;
    this.slowLog = options.slowLog ?? new SlowLog(runtime, options.settings);
    this.#gate = new RegionGate({ runtime, directory, region });
    const httpCounter = options.slowLog === undefined ? this.slowLog.requests : undefined;
    this.handle = httpCounter?.counting(this.#gate.handle, unservedSql) ?? this.#gate.handle;
    this.refuse = this.#gate.refuse;
    this.#opener = new RegionOpener(options, {
      gate: this.#gate,
      tally: this.#tally,
      slowLog: this.slowLog,
      httpCounter,
      turns: this.#turns,
      damage: () => this.#damage,
      onDamage: (damage) => this.#noteDamage(damage),
    });
  }

  get isServing(): boolean {
    return this.#opener.current !== undefined && this.#gate.isAdmitted && !this.#gate.isPaused;
  }

  /** Whether an HTTP request of a client is in flight. */
  get isAnswering(): boolean {
    return this.#gate.hasRequests || this.apis?.hasRequests === true;
  }

  get apis(): RegionApis | undefined {
    return this.#opener.current?.apis;
  }

  get region(): Region | undefined {
    return this.#opener.current?.region;
  }

  /** Changes when the region is killed, closed or goes down; not when it recovers by itself. */
  get life(): number {
    return this.#life;
  }

  /** The damage that was found on the disk, if the region is down because of it. */
  get damage(): string | undefined {
    return this.#damage;
  }

  /**
   * Opens the region, which then replicates. It serves clients only after `admit`.
   * @throws RegionDamagedError, and errors for the operator. DatabaseError `Conflict` if it is already open.
   */
  open(): Promise<void> {
    return this.#turns.take(async () => {
      if (this.#opener.current !== undefined)
        throw new DatabaseError('Conflict', `The region '${this.name}' is already running.`);
      this.#opener.stopRetrying();
      this.#gate.isAdmitted = false;
      this.#damage = undefined;
      this.#isDown = false;
      try {
        await this.#opener.open();
      } catch (error) {
        this.#isDown = true;
        const damage = regionDamage(this.name, error);
        this.#damage = damage?.finding;
        throw damage ?? error;
      }
    });
  }

  admit(): void {
    this.#gate.isAdmitted = true;
    this.#opener.current?.region.admit();
  }

  #endLife(): void {
    this.#life += 1;
    this.#isDown = true;
  }

  #noteDamage({ finding }: RegionDamagedError): void {
    this.#gate.isAdmitted = false;
    this.#endLife();
    this.#damage = finding;
    this.#options.logger.error(damageReport(this.name, finding));
  }

  status(): RegionStatus | undefined {
    if (this.#gate.isPaused || this.#opener.current === undefined) return undefined;
    const { isAnswering } = this;
    const status = this.#opener.current.region.status();
    return { ...status, isServing: this.isServing, ...(isAnswering && { isAnswering }) };
  }

  /** Undefined while the region is down, but not while it reopens by itself. */
  fill(): ShardFill | undefined {
    if (this.#isDown) return undefined;
    this.region?.storage?.tally();
    return { ...this.#tally.read(), isAdmitted: this.#gate.isAdmitted };
  }

  /** Undefined unless the region serves. */
  async load(load: ItemLoad): Promise<LoadOutcome | undefined> {
    const open = this.#opener.current;
    return open && this.isServing ? loadItems(open.engine, load) : undefined;
  }

  takeCounts(): ListenerCounts {
    const { runtime, paths } = this.#options;
    return this.slowLog.takeCounts(runtime.resourceUse?.(paths.root));
  }

  metrics(): RegionMetrics | undefined {
    if (this.#gate.isPaused || this.#opener.current === undefined) return undefined;
    const { region, log, scrub } = this.#opener.current;
    const { rss, heapUsed } = process.memoryUsage();
    return {
      ...region.metrics(),
      log: { sizeBytes: log.retention().sizeBytes, damagedSegments: scrub.damagedSegments },
      process: { id: process.pid, residentBytes: rss, heapBytes: heapUsed },
    };
  }

  pause(): void {
    if (this.#gate.isPaused || this.#opener.current === undefined) return;
    this.#gate.pause();
    this.#opener.current.region.pause();
  }

  resume(): void {
    this.#gate.resume();
    this.#opener.current?.region.resume();
  }

  /**
   * Stops the region like a crash, without a flush or a notice to peers. Only what is durable in its log
   * remains.
   */
  kill(): Promise<void> {
    return this.#turns.take(async () => {
      const open = this.#opener.current;
      if (open === undefined)
        throw new DatabaseError('Conflict', `The region '${this.name}' is not running.`);
      this.#endLife();
      await this.#opener.abandon(open);
    });
  }

  close(): Promise<void> {
    this.resume();
    return this.#turns.take(async () => {
      this.#opener.stopRetrying();
      const open = this.#opener.current;
      if (open === undefined) return;
      await open.region.drain();
      this.#endLife();
      await this.#opener.close(open);
    });
  }

  /** Deletes the durable state of a region that is down. `renew` must give the region a new origin. */
  wipe(renew: () => Promise<unknown>): Promise<void> {
    return this.#turns.take(async () => {
      if (this.#opener.current !== undefined) {
        throw new DatabaseError(
          'Conflict',
          `The region '${this.name}' is running; kill it before you wipe it.`,
        );
      }
      this.#opener.stopRetrying();
      await wipeRegion(this.#options.disk, this.#options.paths.root, renew);
      this.#tally.clear();
      this.#damage = undefined;
    });
  }
}
