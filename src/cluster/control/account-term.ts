/**
 * What the *coordinator* runs for one account while it leads the directory's log, that is, for one *leader
 * term*.
 *
 * It executes changes of the account's metadata, and streams them to all nodes. It answers each node's
 * heartbeat (`renew`), which grants the write lease, and remembers when, so that a failover knows how long
 * the old write region may still write. It raises the cluster version once all nodes support a higher one.
 */
import {
  type AccountState,
  CLUSTER_VERSION,
  CLUSTER_VERSION_MIN,
  type Command,
  clusterVersionOf,
  type Directory,
  openEmbeddedDirectory,
  raiseClusterVersion,
  serveDirectory,
} from '../../account/index.ts';
import { awaitPropagation } from '../../api/management/index.ts';
import { accountResourceId } from '../../api/protocol/index.ts';
import type { JsonObject, Logger, Settings } from '../../base/index.ts';
import { WELL_KNOWN_KEY } from '../../config/index.ts';
import type { Log } from '../../log/index.ts';
import type { Documents } from '../../monitor/index.ts';
import { AccountAccess } from '../../region/index.ts';
import { type Network, type NetworkListener, type Runtime, waitUntil } from '../../runtime/index.ts';
import { type ControlPlane, openControlPlane } from '../../server/index.ts';
import { ClusterDeployment } from '../cluster-deployment.ts';
import { DIRECTORY_SERVICE } from '../coordinator-link.ts';
import type { Members } from '../members.ts';
import type { Member } from '../membership/member.ts';
import type { NodeFaults } from '../node-faults.ts';
import type { NodeCalls, Peers } from '../peers.ts';
import { demandVersion } from '../release-gate.ts';
import { ClusterFaults } from './cluster-faults.ts';
import { regionAccess } from './region-access.ts';
import { keepersOf, ShardGrowth } from './shard-growth.ts';
import { ShardRetirement } from './shard-retirement.ts';
import { admitTruncation, confirmTruncation } from './truncation-gate.ts';
import { unservedShards } from './unserved-shards.ts';

/** The flags of the management listener. Only the coordinator's apply. */
export interface ManagementFlags {
  readonly requireSignIn: boolean;
  readonly allowPublicKey: boolean;
  readonly allowFaults: boolean;
  readonly publicUrl?: string | undefined;
}

/** A node's part in an account, as far as the coordinator uses it. */
export interface AccountSeat {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly network: Network;
  readonly peers: Peers;
  readonly members: Members;
  readonly faults: NodeFaults;
  readonly address: string;
  readonly keys: { readonly primary: string };
  readonly settings?: Settings | undefined;
  readonly management: ManagementFlags;
  readonly isTenant: boolean;
  /** Whether the account may gain shards while it runs. */
  readonly canGrow?: boolean | undefined;
  /** See ClusterDeploymentOptions. */
  readonly isBound?: (stream: string) => boolean;
}

/** A new coordinator has heard from every running node within this time. */
export const DISCOVERY_MS = 5_000;
const SERVING_POLL_MS = 100;
const DEFINITION_TIMEOUT_MS = 1_000;
/** The parts of an account that clients change through the data APIs. */
const DEFINITIONS = ['next', 'databases', 'containers', 'offers', 'scripts', 'access'] as const;

/** One account during a coordinator's term: its directory, write leases, failovers and control plane. */
export class AccountTerm {
  readonly directory: Directory;
  readonly access: AccountAccess;
  readonly retirement: ShardRetirement;
  readonly #seat: AccountSeat;
  readonly #log: Log;
  readonly #deployment: ClusterDeployment;
  readonly #startedAtMs: number;
  /** When each region last got the write lease. */
  readonly #grants = new Map<string, number>();
  #listener: NetworkListener | undefined;
  #hasEnded = false;

  /** `initial` is the account for an empty log. The caller has made sure that no outdated node runs. */
  static async open(seat: AccountSeat, log: Log, initial: AccountState): Promise<AccountTerm> {
    const amend = <C extends Command>(command: C): C =>
      command.kind === 'createContainer'
        ? { ...command, avoidedShards: unservedShards(directory.state, seat.members) }
        : command;
    const directory: Directory = await openEmbeddedDirectory({
      runtime: seat.runtime,
      log,
      initial,
      amend,
      admit: (command) => admitTruncation(directory.state, seat.members, command),
    });
    await raiseClusterVersion(directory, CLUSTER_VERSION_MIN);
    const term = new AccountTerm(seat, log, directory);
    term.#listener = await seat.network.listen(`${seat.address}/${DIRECTORY_SERVICE}`, (channel) => {
      serveDirectory(directory, channel, (before, command) => term.#awaitDefinitions(before, command));
    });
    term.#deployment.resume();
    void directory.closed.then(() => term.close());
    return term;
  }

  private constructor(seat: AccountSeat, log: Log, directory: Directory) {
    this.#seat = seat;
    this.#log = log;
    this.directory = directory;
    this.access = new AccountAccess({ ...seat, directory });
    this.retirement = new ShardRetirement(seat.runtime, directory, seat.members);
    // The predecessor may have granted leases until now.
    this.#startedAtMs = seat.runtime.monotonicMs();
    const grantedAtMs = (region: string) => this.#grants.get(region) ?? this.#startedAtMs;
    const faults = new ClusterFaults(seat, seat.faults.plan);
    const growth = seat.canGrow ? new ShardGrowth({ ...seat, directory }) : undefined;
    this.#deployment = new ClusterDeployment({ ...seat, faults, directory, grantedAtMs, growth });
  }

  /** See `AccountState.keepers`. */
  keepers(): Record<string, number[]> {
    return keepersOf(this.directory.state, this.#seat.members);
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Resolves when the nodes take the account's clients and every region serves, or when the time is up. */
  async awaitServing(nodes: readonly Member[], timeoutMs: number): Promise<void> {
    const { runtime, peers } = this.#seat;
    const times = { pollMs: SERVING_POLL_MS, timeoutMs, sinceMs: runtime.monotonicMs() };
    const until = (holds: () => Promise<boolean | undefined>) =>
      waitUntil(runtime, async () => (await holds().catch(() => false)) || this.#hasEnded, times);
    for (const region of this.#deployment.regions) {
      await until(async () => (await this.#deployment.status(region))?.isServing);
      for (const { address } of nodes.filter((node) => node.region === region))
        await until(() => peers.call(address, 'isReady', undefined));
    }
  }

  live(): Member[] {
    return this.#seat.members.live();
  }

  renew(caller: Member): ReturnType<NodeCalls['renew']> {
    const { runtime, members } = this.#seat;
    demandVersion(this.directory.state, clusterVersionOf(caller));
    this.#grants.set(caller.region, runtime.monotonicMs());
    members.hear(caller);
    if (runtime.monotonicMs() - this.#startedAtMs > DISCOVERY_MS) this.#raiseVersion();
    return { revision: this.directory.state.revision, faults: this.#deployment.faults.plan };
  }

  claimFault(id: string): boolean {
    return this.#deployment.faults.claim(id);
  }

  /** Call it at most once, and close the result before the log. */
  openControlPlane(documents: Documents): Promise<ControlPlane> {
    const { directory, access } = this;
    const publicKey = () => (access.keys().primary === WELL_KNOWN_KEY ? WELL_KNOWN_KEY : undefined);
    const regions = regionAccess(this.#seat, directory, publicKey, this.#seat.settings ?? {});
    return openControlPlane({
      ...this.#seat,
      ...this.#seat.management,
      ...regions,
      access,
      documents,
      deployment: this.#deployment,
      accountLog: this.#log,
      nodes: this.#seat.isTenant ? undefined : () => this.#nodeRows(),
      endpoints: () => ({
        ...regions.endpoints(),
        ...(!this.#seat.isTenant && {
          resourceId: accountResourceId(directory.state.id),
        }),
      }),
      hasFailed: () => this.hasEnded,
      close: () => this.close(),
    });
  }

  #nodeRows(): JsonObject[] {
    return this.#seat.members.all().map(({ address, region, isLive, leads }) => ({
      address,
      region,
      isLive,
      isCoordinator: address === this.#seat.address,
      shards: leads.map(({ shard }) => shard),
    }));
  }

  async close(): Promise<void> {
    this.#hasEnded = true;
    this.#deployment.stop();
    await this.directory.close();
    await this.#listener?.close();
  }

  /** A node that is down holds the version back too, unless it is already too old to return. */
  #raiseVersion(): void {
    const current = clusterVersionOf(this.directory.state);
    if (current === CLUSTER_VERSION) return;
    const versions = this.#seat.members.all().map(clusterVersionOf);
    const common = Math.min(...versions.filter((version) => version >= current));
    // If the directory refuses, the next heartbeat tries again.
    raiseClusterVersion(this.directory, common).catch(() => undefined);
  }

  /**
   * Waits until a changed definition has reached every node, so that its client finds it there. Other
   * changes, such as failovers, do not wait.
   */
  async #awaitDefinitions(before: AccountState, command: Command): Promise<void> {
    const { state } = this.directory;
    if (DEFINITIONS.every((part) => before[part] === state[part])) return;
    if (command.kind === 'truncateContainer')
      await confirmTruncation(this.#seat, state, before.containers[command.rid]);
    await awaitPropagation({ ...this.#seat, deployment: this.#deployment }, DEFINITION_TIMEOUT_MS);
  }
}
