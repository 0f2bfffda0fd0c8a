/** Calls between nodes. */

import type { ReplicatedEntries } from '../account/index.ts';
import type {
  BackupRequest,
  ItemLoad,
  LoadOutcome,
  RegionMetrics,
  RegionStatus,
  ShardFill,
  WriteCount,
} from '../api/management/index.ts';
import type { ApiName, NodeOutcome, Parcel } from '../api/protocol/index.ts';
import type { ShardCall, ShardOutcome } from '../engine/index.ts';
import type { LogKnowledge } from '../log/index.ts';
import type {
  LedgerMode,
  ListenerCounts,
  RecordedCosts,
  RunningOperation,
  SlowOperation,
} from '../monitor/index.ts';
import type { Silences, StandbyProgress } from '../region/index.ts';
import {
  answerCalls,
  Caller,
  type CallerOptions,
  type Channel,
  type HttpRequest,
  type HttpResponse,
  type Network,
  type Runtime,
  UnsendableError,
  VALUE_CALLS,
} from '../runtime/index.ts';
import { ClusterError, reasonOf } from './cluster-error.ts';
import type { GroupProbes } from './logs/log-groups.ts';
import type { Member } from './membership/member.ts';
import type { ListCall, ListReply } from './membership/member-list.ts';
import type { PeerWatch } from './membership/peer-watch.ts';
import type { FaultPlan } from './node-faults.ts';
import type { CollectedHorizon } from './standby.ts';
import type { SupervisionCalls } from './supervision.ts';
import type { Roster } from './tenants/roster.ts';

/** What a node answers. Arguments and results are plain values: see `writeValue`. */
export interface NodeCalls {
  /** Exchanges the two nodes' own records. */
  gossip(caller: Member): Member;
  /** Like `gossip`, from a registrar, which adds the changes of its list. */
  list(call: ListCall): ListReply;
  operate(call: ShardCall): ShardOutcome;
  status(shard: number): RegionStatus | undefined;
  metrics(shard: number): RegionMetrics | undefined;
  /** Since cluster version 4. */
  silences(shard: number): Silences | undefined;
  fill(shard: number): ShardFill | undefined;
  /** What the node has counted since the previous call. */
  takeCounts(): ListenerCounts;
  /** For each shard that the node leads. */
  peerLagsMs(): Record<string, number>[];
  slowOperations(): SlowOperation[];
  runningOperations(): RunningOperation[];
  cancelOperation(id: string): boolean;
  /** Undefined without `--report`. */
  costs(mode: LedgerMode): RecordedCosts | undefined;
  backup(call: { readonly shard: number; readonly request: BackupRequest }): Buffer | undefined;
  /** To the leader of a region's first shard. */
  load(load: ItemLoad): LoadOutcome | undefined;
  countUnreplicated(call: {
    readonly shard: number;
    readonly replicated: ReplicatedEntries;
  }): WriteCount | undefined;
  horizons(shard: number): readonly CollectedHorizon[];
  /** From a standby. */
  holdLog(call: StandbyProgress & { readonly shard: number }): void;
  /** Garbage-collects a shard now. False if the node does not lead it. */
  collect(shard: number): boolean;
  /** Returns once the faults are in effect at the node. */
  applyFaults(plan: FaultPlan): void;
  probeGroups(only: string | undefined): GroupProbes;
  /** Only in the default account: tells and asks what was acknowledged in a log of any account. */
  exchangePositions(known: LogKnowledge): LogKnowledge;
  /** Whether the node serves the account's clients. */
  isReady(): boolean;
  /** Whether the shards that the node leads have applied this revision of the account. */
  hasRevision(revision: number): boolean;
  /**
   * A client's request, passed on `hops` times so far. Without `hops` it comes from the management listener,
   * which counts no requests.
   */
  request(call: {
    readonly api: 'sql' | 'table';
    readonly request: HttpRequest;
    readonly hops?: number;
  }): HttpResponse & {
    /** The node knew of no leader, so the caller may send the request to the next one. */
    readonly isUnserved?: true;
  };
  /** A message between the instances of an API on two nodes of a region. */
  askApi(call: { readonly api: ApiName; readonly message: unknown }): NodeOutcome;
  /** False if the node's depot has no room, or is closed. Release 0.3.0 refuses this call and the next. */
  putParcel(call: { readonly key: string; readonly parcel: Parcel }): boolean;
  takeParcel(key: string): Parcel | undefined;
  /** Coordinator only: renews the write lease, and lists the live nodes and the injected faults. */
  heartbeat(caller: Member): {
    readonly revision: number;
    readonly members: readonly Member[];
    readonly faults?: FaultPlan;
    /** The version of the list of tenants. */
    readonly roster?: number;
  };
  /** Coordinator only: a heartbeat of a node that has its list from a registrar. */
  renew(caller: Member): Omit<ReturnType<NodeCalls['heartbeat']>, 'members'>;
  /** Coordinator only: counts a hit of a rule for requests. False if the rule is used up or removed. */
  claimFault(id: string): boolean;
  /** Coordinator only: the list of tenants. */
  roster(): Roster;
  /** Coordinator only: records which log holds a shard, and refuses any other. */
  bind(call: { readonly stream: string; readonly identity: string }): void;
  /** Coordinator only: a request to the management API. */
  manage(request: HttpRequest): HttpResponse;
}

type Calls = NodeCalls & SupervisionCalls;
type Name = keyof Calls;
type Argument<N extends Name> = Parameters<Calls[N]>[0];
type Result<N extends Name> = ReturnType<Calls[N]>;
export type NodeHandlers = { [N in Name]: (argument: Argument<N>) => Result<N> | Promise<Result<N>> };

export const CALLS_SERVICE = 'calls';
const TIMEOUT_MS = 4_000;

/** Answers the calls on a channel, and refuses those without a handler. */
export function serveCalls(
  runtime: Runtime,
  channel: Channel,
  handlers: Partial<NodeHandlers>,
  warn?: (line: string) => void,
): void {
  const answer = async (question: unknown) => {
    try {
      const [name, argument] = question as [Name, never];
      const handler = handlers[name];
      if (handler === undefined) throw new ClusterError(`the node does not answer '${name}'`);
      return { result: await handler(argument) };
    } catch (error) {
      return { refusal: reasonOf(error) };
    }
  };
  answerCalls(channel, answer, { batching: runtime, warn });
}

interface PeersOptions {
  /** Whether the calls of one turn of the event loop share a frame. That needs nodes of one release. */
  readonly isBatching?: boolean;
  readonly watch?: PeerWatch | undefined;
}

/** One channel to each node that is called. */
export class Peers {
  readonly #network: Network;
  readonly #callers = new Map<string, Promise<Caller>>();
  readonly #calling: Pick<CallerOptions, 'runtime' | 'encoding' | 'batching'>;
  readonly #watch: PeerWatch | undefined;

  constructor(runtime: Runtime, network: Network, options: PeersOptions = {}) {
    const { isBatching, watch } = options;
    this.#watch = watch;
    this.#calling = {
      runtime,
      encoding: VALUE_CALLS,
      batching: isBatching ? runtime : undefined,
    };
    this.#network = network;
  }

  /**
   * Rejects with NoResponseError if the outcome is unknown. A timeout also fails the other calls to that
   * node, so client requests do not wait long for one that hangs.
   */
  async call<N extends Name>(
    address: string,
    name: N,
    argument: Argument<N>,
    timeoutMs = TIMEOUT_MS,
  ): Promise<Result<N>> {
    const connecting = this.#callers.get(address) ?? this.#connect(address);
    const caller = await connecting;
    const endWait = timeoutMs > TIMEOUT_MS ? this.#watch?.begin(address) : undefined;
    const answer = await caller.call([name, argument], timeoutMs).catch((error: unknown) => {
      endWait?.();
      if (error instanceof UnsendableError) throw error;
      this.#forget(address, connecting);
      caller.close();
      throw error;
    });
    endWait?.();
    const { result, refusal } = answer as { result: Result<N>; refusal?: string };
    if (refusal !== undefined) throw new ClusterError(refusal);
    return result;
  }

  close(): void {
    for (const connecting of this.#callers.values())
      connecting.then((caller) => caller.close()).catch(() => undefined);
    this.#callers.clear();
  }

  #connect(address: string): Promise<Caller> {
    const forget = (): void => this.#forget(address, connecting);
    const connecting = this.#network
      .connect(`${address}/${CALLS_SERVICE}`)
      .then((channel) => new Caller({ ...this.#calling, channel, onClosed: forget }));
    connecting.catch(forget);
    this.#callers.set(address, connecting);
    return connecting;
  }

  #forget(address: string, connecting: Promise<Caller>): void {
    if (this.#callers.get(address) !== connecting) return;
    this.#callers.delete(address);
    this.#watch?.noteFailure(address);
  }
}

export type CoordinatorHandlers = Pick<
  NodeHandlers,
  'heartbeat' | 'renew' | 'bind' | 'manage' | 'roster' | 'claimFault'
>;
