/**
 * Lets a causally consistent session read in any region that has its writes.
 *
 * A session's timestamp names a region and a time (cluster-time.ts), and no partition. So after its replies,
 * a region sends the others a *watermark*: a time, and the positions of all collections. A region that has
 * reached those positions has everything that a session can have written or seen until that time. It then
 * serves such a session by itself, also when the session's region is down.
 */
import { clusterVersionOf, findRegion, type RegionRecord, servingRegions } from '../../../account/index.ts';
import type { HybridTime, Origin } from '../../../causality/index.ts';
import type { Position, RequestForwarder } from '../../../engine/index.ts';
import { type Cancel, waitUntil } from '../../../runtime/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import type { Catalog } from '../catalog/catalog.ts';
import type { RegionNodes, WatermarkMessage } from '../nodes/region-nodes.ts';
import type { ClusterClock } from './cluster-time.ts';

interface WatermarkOptions extends Pick<ApiContext, 'engine' | 'runtime' | 'forwarder' | 'onFault'> {
  readonly catalog: Catalog;
  readonly clock: ClusterClock;
  readonly nodes: RegionNodes;
}

/** What another region is known to have of this one. */
interface Receiver {
  time: HybridTime;
  /** Session tokens by `nameOf`. A watermark lists only the positions that differ. */
  tokens: ReadonlyMap<string, string>;
  sentTime: HybridTime;
  unanswered: number;
}

/** The cluster version that has introduced watermarks. */
const VERSION = 4;
/** A region sends this many watermarks at once, and then one in each interval. */
const BURST = 32;
const INTERVAL_MS = 100;
const RETRY_MS = 1_000;
const UNANSWERED_MAX = 16;
/** How long a read waits for a watermark after the other region has sent it. */
const ARRIVAL_MS = 50;
const POLL_MS = 2;

const nameOf = ({ containerRid, rangeId }: Position): string => containerRid + rangeId;

export class Watermarks {
  readonly #options: WatermarkOptions;
  /** The latest watermark of each other region that this one has reached. */
  readonly #reached = new Map<Origin, HybridTime>();
  readonly #receivers = new Map<Origin, Receiver>();
  /** The writes that are running, oldest first. Each will get a later time than its own here. */
  readonly #running = new Map<object, HybridTime>();
  /** The latest time that a reply has shown. */
  #shown: HybridTime = 0;
  /** When the burst will be whole again, on the monotonic clock. */
  #refilledMs = 0;
  #next: { readonly dueMs: number; readonly cancel: Cancel } | undefined;
  #isClosed = false;

  constructor(options: WatermarkOptions) {
    this.#options = options;
  }

  get #isOn(): boolean {
    const { account } = this.#options.engine;
    return account.regions.length > 1 && clusterVersionOf(account) >= VERSION && !this.#isClosed;
  }

  get #origin(): Origin {
    const { account, region } = this.#options.engine;
    return findRegion(account, region)?.origin ?? 0;
  }

  /** Keeps watermarks below the time of a write until `release`, because positions lack it until then. */
  hold(write: object): void {
    this.#running.set(write, this.#options.clock.now);
  }

  release(write: object): void {
    this.#running.delete(write);
  }

  /** Call it before a reply shows the time. */
  show(time: HybridTime): void {
    if (time <= this.#shown || !this.#isOn || !this.#options.clock.isPlausible(time)) return;
    this.#shown = time;
    this.#sendIn(0);
  }

  hasReached({ origin }: RegionRecord, time: HybridTime): boolean {
    return (this.#reached.get(origin) ?? 0) >= time;
  }

  /** Asks the region for a watermark, which takes one round trip. Gives up if replication lags. */
  async request(region: RegionRecord, time: HybridTime): Promise<void> {
    const { forwarder, runtime, onFault } = this.#options;
    const message: WatermarkMessage = { kind: 'wanted', origin: this.#origin, time };
    if (!this.#isOn || forwarder === undefined) return;
    // A watermark that is already on its way comes before the answer.
    let endMs = Infinity;
    void forwarder
      .tell(region.name, 'mongo', message, [])
      .catch(onFault)
      .then((isSent) => {
        endMs = runtime.monotonicMs() + (isSent ? ARRIVAL_MS : 0);
      });
    const isOver = (): boolean => this.hasReached(region, time) || runtime.monotonicMs() >= endMs;
    await waitUntil(runtime, isOver, { pollMs: POLL_MS });
  }

  /**
   * Answers another region. It has waited for the positions of a watermark already. A node has an API for
   * each shard that it leads, and another of them may serve its clients, so messages also go to this node.
   */
  async receive(message: WatermarkMessage): Promise<void> {
    const { clock, nodes } = this.#options;
    if (message.kind === 'watermark') {
      this.note(message);
      await nodes.ask({ ...message, kind: 'watermark' }, nodes.all);
    } else if (clock.isPlausible(message.time)) {
      clock.observe(message.time);
      this.#shown = Math.max(this.#shown, message.time);
      // The region may have restarted since it got the last one.
      const receiver = this.#receivers.get(message.origin);
      if (receiver !== undefined) receiver.sentTime = 0;
      await this.#send();
    }
  }

  note({ origin, time }: WatermarkMessage): void {
    this.#reached.set(origin, Math.max(time, this.#reached.get(origin) ?? 0));
  }

  /** A time up to `wanted`. What this node shows from now on has a later one, or is on disk already. */
  floor(wanted: HybridTime): HybridTime {
    const { clock } = this.#options;
    clock.observe(wanted);
    return Math.min(wanted, clock.tick() - 1, this.#running.values().next().value ?? Infinity);
  }

  close(): void {
    this.#isClosed = true;
    this.#next?.cancel();
  }

  #sendIn(leastMs: number): void {
    const { runtime, nodes, onFault } = this.#options;
    const nowMs = runtime.monotonicMs();
    const intervalMs = INTERVAL_MS * Math.max(1, nodes.all.length);
    const dueMs = Math.max(nowMs + leastMs, this.#refilledMs - BURST * intervalMs);
    if (this.#isClosed || (this.#next !== undefined && this.#next.dueMs <= dueMs)) return;
    this.#next?.cancel();
    const send = (): void => {
      this.#next = undefined;
      this.#refilledMs = Math.max(this.#refilledMs, dueMs) + intervalMs;
      this.#send().catch(onFault);
    };
    if (dueMs <= nowMs) send();
    else this.#next = { dueMs, cancel: runtime.after(dueMs - nowMs, send) };
  }

  /** Does not wait for the answers. */
  async #send(): Promise<void> {
    const { engine, forwarder, catalog, nodes, onFault } = this.#options;
    if (forwarder === undefined) return;
    const [wanted, own] = [this.#shown, this.floor(this.#shown)];
    const { all } = nodes;
    const floors = await nodes.ask<HybridTime>({ kind: 'floor', time: wanted }, all);
    const time = Math.min(own, ...floors);
    const collections = catalog.list();
    const positions = await forwarder.positionsOf(collections.map(({ path }) => ({ path })));
    const partitionCount = collections.reduce((sum, { record }) => sum + record.partitions.length, 0);
    if (floors.length < all.length || positions.length !== partitionCount) return this.#sendIn(RETRY_MS);
    if (time < wanted) this.#sendIn(INTERVAL_MS);
    const tokens = new Map(positions.map((one) => [nameOf(one), one.sessionToken]));
    for (const region of servingRegions(engine.account))
      if (region.name !== engine.region)
        this.#tell(forwarder, region, { time, positions, tokens }).catch(onFault);
  }

  async #tell(
    forwarder: RequestForwarder,
    { name, origin }: RegionRecord,
    { time, positions, tokens }: Pick<Receiver, 'time' | 'tokens'> & { readonly positions: Position[] },
  ): Promise<void> {
    const receiver = this.#receivers.get(origin) ?? {
      time: 0,
      tokens: new Map(),
      sentTime: 0,
      unanswered: 0,
    };
    this.#receivers.set(origin, receiver);
    if (time <= receiver.sentTime) return;
    if (receiver.unanswered >= UNANSWERED_MAX) return this.#sendIn(INTERVAL_MS);
    const message: WatermarkMessage = { kind: 'watermark', origin: this.#origin, time };
    const changed = positions.filter((one) => receiver.tokens.get(nameOf(one)) !== one.sessionToken);
    receiver.sentTime = time;
    receiver.unanswered++;
    const isReached = await forwarder.tell(name, 'mongo', message, changed);
    receiver.unanswered--;
    if (isReached && time > receiver.time) Object.assign(receiver, { time, tokens });
    if (isReached || time < receiver.sentTime) return;
    receiver.sentTime = receiver.time;
    this.#sendIn(RETRY_MS);
  }
}
