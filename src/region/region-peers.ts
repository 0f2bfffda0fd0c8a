/**
 * A shard's connections to the other regions, for replication and forwarding, and what those have reported.
 */
import { type AccountState, clusterVersionOf, servingRegions } from '../account/index.ts';
import { assert } from '../base/index.ts';
import type { Origin } from '../causality/index.ts';
import {
  createForwarder,
  type EngineParts,
  type Forwarder,
  type ForwardingListener,
  LeaseGate,
  partitionsOfPart,
  serveForwarding,
} from '../engine/index.ts';
import type { PartitionHost } from '../partition/index.ts';
import { type Levels, type Replication, startReplication, type WritePacer } from '../replication/index.ts';
import { membersOf, neighboursOf } from './account-facts.ts';
import { PartArrivals } from './part-arrivals.ts';
import { PeerExposure } from './peer-exposure.ts';
import type { RegionClock } from './region-clock.ts';
import type { RegionAddresses, RegionOptions } from './region-options.ts';
import { StabilityTable } from './stability-table.ts';
import type { RegionStorage } from './storage/region-storage.ts';

const FORWARD_TIMEOUT_MS = 2000;
/** The cluster version from which a region passes calls on. */
const RELAY_VERSION = 4;

interface RegionParts {
  readonly origin: Origin;
  readonly host: PartitionHost;
  readonly levels: Levels;
  readonly pacer: WritePacer;
  readonly clock: RegionClock;
  readonly storage: RegionStorage | undefined;
}

export class RegionPeers {
  readonly forwarder: Forwarder;
  readonly stability: StabilityTable;
  /** Undefined where the account can have only one shard. */
  readonly arrivals: PartArrivals | undefined;
  /** Undefined until `open` has started it. */
  replication: Replication | undefined;
  readonly #options: RegionOptions;
  readonly #region: RegionParts;
  readonly #exposure: PeerExposure;
  #neighbours: ReadonlySet<string>;
  #forwardListener: ForwardingListener | undefined;

  constructor(options: RegionOptions, region: RegionParts) {
    const { runtime } = region.clock;
    this.#options = options;
    this.#region = region;
    this.#exposure = new PeerExposure(runtime);
    this.#neighbours = neighboursOf(options.directory.state, options.region);
    this.stability = new StabilityTable(region.origin, options.directory.state);
    const { shardLinks } = options;
    const heldParts = () => this.replication?.heldParts;
    const onLacking = region.storage?.requirePart;
    this.arrivals =
      shardLinks && new PartArrivals({ ...options, ...region, runtime, shardLinks, heldParts, onLacking });
    this.forwarder = createForwarder({
      runtime,
      network: options.network,
      addressOf: (name) => options.addressesOf(name)?.forwarding,
      timeoutMs: FORWARD_TIMEOUT_MS,
      region: options.region,
      relays() {
        const { state } = options.directory;
        return clusterVersionOf(state) < RELAY_VERSION ? [] : servingRegions(state).map(({ name }) => name);
      },
    });
  }

  /** Other regions' calls wait for the lease as clients do, while the region `isServing`. */
  async open(parts: EngineParts, operationTimeoutMs: number, isServing: () => boolean): Promise<void> {
    const { runtime, directory, network, listenAddresses, lease } = this.#options;
    const gate = lease && new LeaseGate({ runtime, directory, lease, operationTimeoutMs });
    const serveForwarded: EngineParts['serveForwarded'] = (question) => {
      const serve = () => parts.serveForwarded(question);
      return gate === undefined || !isServing() ? serve() : gate.pass('forwarded', {}, serve);
    };
    this.replication = await this.#startReplication();
    this.arrivals?.start();
    // Listen last: forwarded reads need the leases and commit points that replication maintains.
    this.#forwardListener = await serveForwarding(
      network,
      listenAddresses.forwarding,
      gate?.around(parts.localItems) ?? parts.localItems,
      serveForwarded,
      { batching: this.#options.runtime, warn: this.#options.warn, relay: this.forwarder.relay },
    );
  }

  #startReplication(): Promise<Replication> {
    const { runtime, network, directory, region, listenAddresses, addressesOf, onFailed } = this.#options;
    const { origin, host, levels, pacer, clock, storage } = this.#region;
    return startReplication({
      runtime,
      network,
      account: directory.state.id,
      epoch: () => directory.state.epoch,
      self: { region, origin },
      listenAddress: listenAddresses.replication,
      members: () => membersOf(directory.state, addressesOf),
      partitionsOf: (part) => partitionsOfPart(directory.state, host, part),
      otherShards: this.arrivals,
      neighbours: () => this.#neighbours,
      retired: () => directory.state.retiredOrigins,
      table: host,
      levels,
      pacer,
      clocks: clock.peers,
      onReport: (partition, peer, vector) =>
        this.stability.observe(partition, peer, directory.state.epoch, vector.clone()),
      seeding: storage,
      onFailure: storage?.onFailure ?? onFailed,
    });
  }

  get addresses(): RegionAddresses {
    assert(this.replication !== undefined && this.#forwardListener !== undefined, 'the region is open');
    return { replication: this.replication.address, forwarding: this.#forwardListener.address };
  }

  accountChanged(state: AccountState, previous: AccountState): void {
    const fields = ['topology', 'consistency', 'regions', 'epoch'] as const;
    if (fields.some((field) => state[field] !== previous[field])) {
      this.#neighbours = neighboursOf(state, this.#options.region);
      this.replication?.membersChanged();
    }
    if (state.epoch !== previous.epoch) {
      this.stability.membershipChanged(state);
      this.replication?.membersChanged();
    }
  }

  /** How long the region has not been heard from; undefined if that is not known. */
  silenceMs(region: string): number | undefined {
    return this.replication?.status().peers.find((peer) => peer.region === region)?.lastHeardMs;
  }

  sampleExposure(): ReturnType<PeerExposure['sample']> {
    return this.#exposure.sample(this.replication);
  }

  get isAnswering(): boolean {
    return this.#forwardListener?.isAnswering() === true;
  }

  async drain(): Promise<void> {
    await this.#forwardListener?.drain(this.#options.runtime);
  }

  async stopForwarding(): Promise<void> {
    this.arrivals?.stop();
    this.forwarder.close();
    await this.#forwardListener?.close();
  }
}
