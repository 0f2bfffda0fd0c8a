/**
 * A node's connection to the *coordinator*, the node that leads the account's directory.
 *
 * The node sends a heartbeat each second. The answer renews its *write lease*, the time-limited permission to
 * act as the single write region, and carries the injected faults and the version of the list of tenants. A
 * second channel streams the account's changes, which the node stores in its own log, so that it can restart
 * without a coordinator.
 */
import { connectDirectory, type Directory, DirectoryReplica, logAccount } from '../account/index.ts';
import type { Logger } from '../base/index.ts';
import type { Log } from '../log/index.ts';
import { type Network, NoResponseError, type Runtime } from '../runtime/index.ts';
import type { AccountLink } from './account-link.ts';
import { ClusterError, problemReporter } from './cluster-error.ts';
import { Loop } from './loop.ts';
import type { Members } from './members.ts';
import type { NodeFaults } from './node-faults.ts';
import type { NodeCalls, Peers } from './peers.ts';
import { isOutdated, isTooOld } from './release-gate.ts';
import { WriteLease } from './write-lease.ts';

export const DIRECTORY_SERVICE = 'directory';
const HEARTBEAT_MS = 1_000;
/** The pause between heartbeats while the node has no channel to a coordinator. */
const RECONNECT_MS = 500;
/**
 * How long an answered heartbeat counts. Longer than an election, and short enough for a second one within
 * the write lease.
 */
const SILENCE_MS = 5_000;
const COMMAND_TIMEOUT_MS = 10_000;

export interface CoordinatorLinkOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly network: Network;
  readonly peers: Peers;
  readonly members: Members;
  readonly faults: NodeFaults;
  /** Called when the cluster has refused this node's release. */
  readonly onFatal: (reason: unknown) => void;
  /** Gets the version of the coordinator's list of tenants with each heartbeat. */
  readonly onRoster?: (version: number, coordinator: string) => void;
  readonly coordinator: () => string | undefined;
  /** The node's own log, and the copy of the account in it, which a new node lacks. */
  readonly log: Log;
  readonly account: DirectoryReplica | undefined;
}

type Heartbeat = ReturnType<NodeCalls['renew']> & Partial<ReturnType<NodeCalls['heartbeat']>>;

/** Keeps a node's copy of the account current and its write lease renewed, whichever node coordinates. */
export class CoordinatorLink implements AccountLink {
  readonly lease: WriteLease;
  readonly #options: CoordinatorLinkOptions;
  readonly #loop: Loop;
  #account: DirectoryReplica | undefined;
  #connection: { readonly address: string; readonly directory: Directory } | undefined;
  #grantedRevision = 0;
  #answeredAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: CoordinatorLinkOptions) {
    const { runtime, logger } = options;
    this.#options = options;
    this.#account = options.account;
    this.lease = new WriteLease(runtime);
    const report = problemReporter(logger, 'coordinator');
    this.#loop = new Loop(
      runtime,
      () => (this.#connection === undefined ? RECONNECT_MS : HEARTBEAT_MS),
      () => this.#beat(),
      (error) => (isTooOld(error) ? options.onFatal(error) : report(error)),
    );
  }

  /** Undefined until a new node has reached the coordinator. */
  get account(): Directory | undefined {
    return this.#account;
  }

  get isAnswered(): boolean {
    return this.#options.runtime.monotonicMs() - this.#answeredAtMs < SILENCE_MS;
  }

  async close(): Promise<void> {
    await this.#loop.stop();
    this.#disconnect();
    await this.#account?.close();
  }

  async #beat(): Promise<void> {
    const { runtime, peers, members, coordinator } = this.#options;
    const address = coordinator();
    // A channel that has not delivered the revision of the previous heartbeat is probably dead.
    const isBehind = (this.#connection?.directory.state.revision ?? 0) < this.#grantedRevision;
    if (this.#connection?.address !== address || isBehind) this.#disconnect();
    if (address === undefined) return;
    const askedAtMs = runtime.monotonicMs();
    const known = this.#account?.state.revision ?? 0;
    const name = members.wantsDiscovery() ? 'heartbeat' : 'renew';
    const answer: Heartbeat = await peers.call(address, name, members.own()).catch((error: unknown) => {
      if (error instanceof NoResponseError) this.#disconnect();
      throw error;
    });
    if (answer.revision < known)
      throw new ClusterError(`its account is at revision ${answer.revision}, behind this node's ${known}`);
    this.#grantedRevision = answer.revision;
    this.#answeredAtMs = askedAtMs;
    this.lease.grant(answer.revision, askedAtMs);
    members.discover(answer.members);
    this.#options.faults.apply(answer.faults);
    this.#options.onRoster?.(answer.roster ?? 0, address);
    if (this.#connection === undefined) await this.#connect(address);
  }

  async #connect(address: string): Promise<void> {
    const { runtime, network, log } = this.#options;
    const channel = await network.connect(`${address}/${DIRECTORY_SERVICE}`);
    const directory = await connectDirectory({ runtime, channel, timeoutMs: COMMAND_TIMEOUT_MS });
    if (isOutdated(directory.state)) {
      await directory.close();
      throw new ClusterError("this node waits until the account's cluster version is raised");
    }
    this.#connection = { address, directory };
    void directory.closed.then(() => {
      if (this.#connection?.directory === directory) this.#connection = undefined;
    });
    if (this.#account === undefined) {
      const { state } = directory;
      await logAccount(log, state);
      this.#account = new DirectoryReplica(log, state);
    }
    await this.#account.follow(directory);
  }

  #disconnect(): void {
    void this.#connection?.directory.close();
    this.#connection = undefined;
  }
}
