/**
 * One shard of one region: its partitions on one log and one store, its engine and its replication. All I/O
 * is injected, so the simulator opens exactly this.
 */

import {
  type AccountChange,
  type AccountState,
  type ReplicatedEntries,
  shownRole,
} from '../account/index.ts';
import type { WriteCount } from '../api/management/index.ts';
import type { Dot, Origin } from '../causality/index.ts';
import { createEngine, type Engine, type EngineParts, type PartitionLoad } from '../engine/index.ts';
import { ChunkIndex } from '../log/index.ts';
import { PartitionHost, type PartitionReader, type PartitionTable } from '../partition/index.ts';
import { Levels, WritePacer } from '../replication/index.ts';
import type { Runtime } from '../runtime/index.ts';
import { DamagedRangeError } from '../store/index.ts';
import { endsItemsOf, levelDemand, originOf, peersOf } from './account-facts.ts';
import { INTERPRETERS } from './clients/protocols.ts';
import { dropForgotten } from './forgotten-partitions.ts';
import { RegionJobs } from './jobs/region-jobs.ts';
import type { PartsQuestion } from './part-arrivals.ts';
import { partitionStatuses, rangeProgress } from './partition-status.ts';
import { isWriting, owesCorrections, owesDecisions } from './pending-work.ts';
import { RegionClock } from './region-clock.ts';
import type { NodeMetrics, NodeStatus, Region, Silences } from './region-interface.ts';
import type { RegionAddresses, RegionMemory, RegionOptions } from './region-options.ts';
import { RegionPeers } from './region-peers.ts';
import { RegionStorage } from './storage/region-storage.ts';
import { Takeover } from './takeover.ts';
import { countUnreplicated } from './unreplicated-writes.ts';
import { WritePermission } from './write-permission.ts';

const MEMORY_DEFAULT: RegionMemory = { cacheBytesMax: 64 << 20, dirtyBytesMax: 48 << 20 };
const SESSION_TIMEOUT_MS = 1000;
/** Share of the operation timeout after which a session wait ends, so that 404/1002 comes before 408. */
const SESSION_DEADLINE_SHARE = 0.98;
/** Backpressure gives up before the timeout, which would leave the write's outcome unknown. */
const BACKPRESSURE_SHARE = 0.8;
/** The longest that a lagging region delays a write. It fits beside the wait for backpressure. */
const PACING_SHARE = 0.1;
const OPERATION_TIMEOUT_MS = 5000;

/** Resolves when its partitions are open and replication has begun, not when it has caught up. */
export async function openRegion(given: RegionOptions): Promise<Region> {
  // A job that meets damaged views need not report them: the host repairs that partition alone.
  const onFailed = (reason: unknown) => {
    if (!(reason instanceof DamagedRangeError)) given.onFailed(reason);
  };
  const options = { ...given, onFailed };
  // Await this before the node reads the account: it must miss no change between that and `open`.
  const storage = options.storage && (await new RegionStorage(options, options.storage).load());
  const node = new RegionNode(options, storage, given.onFailed);
  await node.open();
  return node;
}

class RegionNode implements Region {
  readonly name: string;
  readonly origin: Origin;
  readonly storage: RegionStorage | undefined;
  readonly #options: RegionOptions;
  readonly #host: PartitionHost;
  readonly #parts: EngineParts;
  readonly #peers: RegionPeers;
  readonly #jobs: RegionJobs;
  readonly #levels: Levels;
  readonly #pacer: WritePacer;
  readonly #takeover: Takeover;
  readonly #clock: RegionClock;
  readonly runtime: Runtime;
  readonly #removals: (() => void)[] = [];
  readonly #permission: WritePermission;
  #isStopped = false;

  constructor(
    options: RegionOptions,
    storage: RegionStorage | undefined,
    onHostFailed: RegionOptions['onFailed'],
  ) {
    const { log, directory, region, onFailed } = options;
    this.#options = options;
    this.#clock = new RegionClock(options.runtime, storage?.skews.note, options.sharedClockMs);
    this.runtime = this.#clock.runtime;
    const { runtime } = this;
    this.name = region;
    this.origin = originOf(directory.state, region);
    this.storage = storage;
    this.#host = this.#createHost(onHostFailed);
    const isAdmitted = () => this.#permission.isAdmitted && this.#peers.replication !== undefined;
    this.#takeover = new Takeover({ ...options, origin: this.origin, host: this.#host, isAdmitted });
    this.#levels = createLevels(options, this, this.#host, this.#takeover);
    void log.failed.then((reason) => {
      if (!this.#isStopped) onFailed(reason);
    });
    const { origin } = this;
    const [host, levels, clock] = [this.#host, this.#levels, this.#clock];
    const timeoutMs = Math.min(OPERATION_TIMEOUT_MS, options.operationTimeoutMs ?? OPERATION_TIMEOUT_MS);
    const pacer = new WritePacer(runtime, timeoutMs * PACING_SHARE);
    this.#pacer = pacer;
    this.#peers = new RegionPeers(options, { origin, host, levels, pacer, clock, storage });
    const [takeover, peers] = [this.#takeover, this.#peers];
    this.#permission = new WritePermission(options, { origin, storage, takeover, levels, peers, clock });
    this.#parts = createEngine({
      ...options,
      runtime,
      origin,
      host,
      forwarder: this.#peers.forwarder,
      gate: this.#levels,
      isServing: this.#permission.isServing,
      pacer,
      operationTimeoutMs: options.operationTimeoutMs ?? OPERATION_TIMEOUT_MS,
      decidesConflicts: (partition) => this.#permission.decidesConflicts(partition),
      peersOf: ({ number }) => peersOf(directory.state, this.origin, this.#peers.replication, number),
      isConnected: (name) => this.#peers.replication?.isConnected(name) === true,
      onFailed: (reason) => {
        if (!this.#isStopped) onFailed(reason);
      },
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      sessionDeadlineMs: (options.operationTimeoutMs ?? OPERATION_TIMEOUT_MS) * SESSION_DEADLINE_SHARE,
      lacksParts: storage?.lacksParts,
      rolledBack: () => (this.#takeover.isRollingBack ? this.#takeover.advance() : undefined),
      readyToWrite: () => this.#takeover.advance()?.then(() => this.#clock.checking) ?? this.#clock.checking,
      backpressureTimeoutMs: (options.operationTimeoutMs ?? OPERATION_TIMEOUT_MS) * BACKPRESSURE_SHARE,
    });
    this.#jobs = new RegionJobs(options, {
      origin,
      host,
      clock,
      parts: this.#parts,
      peers: this.#peers,
      mayWrite: () => isAdmitted() && this.#takeover.allowsWrites,
      isServing: this.#permission.isServing,
      collect: () => this.collect(),
    });
  }

  #createHost(onFailed: RegionOptions['onFailed']): PartitionHost {
    const { log, store, directory, memory = MEMORY_DEFAULT } = this.#options;
    return new PartitionHost({
      chunkIndex: new ChunkIndex(),
      runtime: this.runtime,
      log,
      store,
      clock: this.#clock.hybrid,
      interpreters: INTERPRETERS,
      onLoss: this.#options.onLoss,
      expiryMs: () => this.#clock.peers.earliestMs(),
      endsByEntry: () => directory.state.consistency.level === 'Strong',
      mayExpire: () => this.#clock.peers.isConfirmed || directory.state.regions.length === 1,
      warn: (line) => this.#options.warn?.(`region ${this.name}: ${line}`),
      onSuspension: (number) => {
        this.#peers.replication?.suspensionChanged(number);
        // The damage may have kept it from applying its part of another region's transaction.
        this.storage?.onSkipping(Promise.resolve());
      },
      ...memory,
      ...this.storage?.hostOptions,
      fencing: () => directory.state.fencing,
      inheritedOrigins: () =>
        directory.state.regions[0]?.origin === this.origin
          ? (directory.state.restoredOrigins ?? [])
          : undefined,
      admitWrite: (partition, head, isDecided) => this.#permission.demandWrite(partition, head, isDecided),
      onFailed,
    });
  }

  get engine(): Engine {
    return this.#parts.engine;
  }

  get partitions(): PartitionTable {
    return this.#host;
  }

  get wireForms(): PartitionHost['wireForms'] {
    return this.#host.wireForms;
  }

  peerLagsMs(): Record<string, number> {
    const peers = this.engine.account.regions.filter(({ origin }) => origin !== this.origin);
    const lagOf = (origin: Origin) => Math.min(this.#levels.lagMs(origin), this.runtime.nowMs());
    return Object.fromEntries(peers.map(({ name, origin }) => [name, lagOf(origin)]));
  }

  get addresses(): RegionAddresses {
    return this.#peers.addresses;
  }

  async open(): Promise<void> {
    const { directory } = this.#options;
    try {
      const { runtime, origin } = this;
      const replication = () => this.#peers.replication;
      const committedIn = (number: number) => this.#levels.commits.committedVector(number);
      const stableIn = stableWrites(this.#peers);
      const isLost = (number: number, dot: Dot) => this.#levels.isLostWrite(number, dot);
      const knownOf = (number: number, other: Origin) => this.#levels.knownOf(number, other);
      const progress = { stableIn, committedIn, knownOf, isLost };
      this.storage?.open({ runtime, origin, host: this.#host, replication, ...progress });
      // Subscribe first, so as not to miss a container that is created or deleted while the others open.
      this.#removals.push(directory.onChange((...args) => this.#accountChanged(...args)));
      // Not earlier: until a partition is dropped, peers keep reporting their positions in it.
      this.#removals.push(this.#host.onDropped((number) => this.#peers.stability.forget(number)));
      const cleared = dropForgotten(this.#host, directory.state);
      this.storage?.joinMoves(this.#parts, cleared);
      await cleared;
      for (const record of Object.values(directory.state.containers)) await this.#parts.open(record);
      await this.#host.repairs.releaseSetAside();
      if (directory.state.regions.length > 1) this.#clock.beginCheck();
      const { operationTimeoutMs = OPERATION_TIMEOUT_MS } = this.#options;
      await this.#peers.open(this.#parts, operationTimeoutMs, this.#permission.isServing);
    } catch (error) {
      await this.abandon();
      throw error;
    }
    this.#jobs.start();
    this.#parts.recovery.recoverOverdue();
    void this.#takeover.advance();
  }

  #accountChanged(state: AccountState, previous: AccountState, change: AccountChange): void {
    const areRegionsChanged = state.regions !== previous.regions || state.epoch !== previous.epoch;
    if (state.consistency !== previous.consistency || state.quorum !== previous.quorum || areRegionsChanged) {
      if (this.#levels.configure()) this.#peers.replication?.restart('the consistency level changed');
      this.#jobs.expiry.look();
    }
    this.#peers.accountChanged(state, previous);
    void this.#takeover.advance();
    this.#jobs.containersChanged(change, previous);
  }

  collect(): Promise<void> {
    const isOurs = (origin: Origin, partition: number) =>
      this.#takeover.allowsWrites && endsItemsOf(this.#options.directory.state, this.name, origin, partition);
    // The directory may already list a new region that has reported nothing yet.
    return this.#host.collect(stableWrites(this.#peers), isOurs, () => this.#peers.stability.members);
  }

  status(): NodeStatus {
    const { directory } = this.#options;
    const isOwing =
      [owesDecisions, owesCorrections].some((owes) => owes(directory.state, this.name, this.#host)) ||
      !this.#takeover.allowsWrites;
    return {
      region: this.name,
      origin: this.origin,
      role: shownRole(directory.state, this.name),
      revision: directory.state.revision,
      isSettled: !isWriting(this.#host, this.origin),
      ...(this.#peers.isAnswering && { isAnswering: true }),
      ...(this.engine.inbox?.longRequests.delaysMove && { hasLongRequests: true }),
      isIdle: this.#peers.replication?.isIdle() === true && !this.#parts.isDeciding() && !isOwing,
      sources: directory.state.regions.flatMap(({ name }) =>
        this.#peers.replication?.isConnected(name) ? name : [],
      ),
      partitions: partitionStatuses(
        directory.state,
        this.#host,
        this.#peers.replication,
        this.#levels.leases.status(),
      ),
      storage: this.storage?.status(),
      clockSkews: this.storage?.skews.all,
    };
  }

  silences(): Silences | undefined {
    return this.#permission.isServing() ? this.#peers.replication?.silences() : undefined;
  }

  metrics(): NodeMetrics {
    const { state } = this.#options.directory;
    const { quorum, consistency } = state;
    const isStrong = consistency.level === 'Strong';
    return {
      region: this.name,
      usage: this.#parts.usage(),
      peers: this.#peers.replication?.status().peers ?? [],
      progress: state.regions.length > 1 ? rangeProgress(state, this.#host, this.#levels) : [],
      exposure: this.#peers.sampleExposure(),
      lease: this.#levels.leases.areNeeded ? this.#levels.leases.status() : undefined,
      quorum: isStrong ? { epoch: quorum.epoch, size: quorum.origins.length } : undefined,
      clockCorrectionMs: this.#clock.peers.correctionMs,
      pacedWrites: this.#pacer.delayed,
      clockRefusals: this.#clock.hybrid.refused,
      storage: this.storage?.status(),
      ...this.#host.memory(),
    };
  }

  countUnreplicated(replicated: ReplicatedEntries): Promise<WriteCount> {
    return countUnreplicated(this.#options.directory.state, this.#host, this.origin, replicated);
  }

  takeLoads(): PartitionLoad[] {
    return this.#parts.takeLoads();
  }

  answerParts(question: PartsQuestion): Promise<unknown> | undefined {
    if (this.#isStopped) return undefined;
    return question.kind === 'vote'
      ? this.#parts.recovery.answer(question)
      : this.#peers.arrivals?.answer(question);
  }

  admit(): void {
    this.#permission.isAdmitted = true;
    this.#levels.begin();
    void this.#takeover.advance();
  }

  pause(): void {
    this.#permission.isPaused = true;
    this.#peers.replication?.pause();
  }

  resume(): void {
    this.#permission.isPaused = false;
    this.#peers.replication?.resume();
  }

  membersChanged(): void {
    this.#peers.replication?.membersChanged();
  }

  drain(): Promise<void> {
    return this.#peers.drain();
  }

  async close(): Promise<void> {
    await this.#stop();
    const closing = this.#peers.replication?.close();
    for (const { prepared } of this.#host.parts.partitions) prepared.interrupt();
    await closing;
    await this.#host.close();
    await this.storage?.close();
  }

  async abandon(): Promise<void> {
    await this.#stop();
    this.#peers.replication?.abandon();
    await this.#host.abandon();
    await this.storage?.settled();
  }

  async #stop(): Promise<void> {
    this.#isStopped = true;
    for (const remove of this.#removals) remove();
    this.#clock.endCheck();
    this.storage?.stop();
    this.#jobs.stop();
    this.#takeover.stop();
    this.#parts.stop();
    await this.#peers.stopForwarding();
  }
}

function createLevels(
  { directory, leases, awaitsAdmission = false }: RegionOptions,
  { runtime, origin: self }: { readonly runtime: Runtime; readonly origin: Origin },
  host: PartitionHost,
  takeover: Takeover,
): Levels {
  return new Levels({
    runtime,
    self,
    table: host,
    demand: () => levelDemand(directory.state),
    revision: () => directory.state.revision,
    mayVouch: leases?.mayVouch,
    awaitsBeginning: awaitsAdmission,
    isRollingBack: () => takeover.isRollingBack,
    heardBefore: (partition, origin, writer) =>
      host.get(partition)?.stored.horizon.heardOf(origin)?.get(writer) ?? 0,
    changeQuorum: (expectedEpoch, origins) =>
      directory.execute({ kind: 'changeQuorum', expectedEpoch, origins }),
  });
}

/** Returns the function that gives a partition's causally stable writes. */
function stableWrites(peers: RegionPeers) {
  return (partition: PartitionReader) => peers.stability.stable(partition.number, partition.vector);
}
