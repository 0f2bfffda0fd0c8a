import {
  type AccountState,
  type Command,
  type Directory,
  enableFeatures,
  loggedAccount,
  openEmbeddedDirectory,
  serveDirectory,
} from '../account/index.ts';
import { type BackupEndpoint, createManagementApi } from '../api/management/index.ts';
import { serveBackup } from '../backup/index.ts';
import { AssertionError, assert, type Logger } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { type MonitorOptions, openMonitor } from '../monitor/index.ts';
import { AccountAccess } from '../region/index.ts';
import { type HttpHandler, type Network, type Runtime, sleep } from '../runtime/index.ts';
import { ClusterDeployment } from './cluster-deployment.ts';
import { ClusterError, problemReporter } from './cluster-error.ts';
import { DIRECTORY_SERVICE } from './coordinator-link.ts';
import { type Leadership, type LogHome, TermHistory } from './log-home.ts';
import { LoggedValue } from './logged-value.ts';
import { Loop } from './loop.ts';
import type { Member, Members } from './members.ts';
import type { NodeHandlers, Peers } from './peers.ts';
import { consoleOptions } from './setup/console-backend.ts';

/** Long enough for commits across continents, short enough for an election within the write lease. */
export const COORDINATOR_LEASE_MS = 3_000;
const POLL_MS = 500;
/** A new coordinator has heard from every running node by then. */
const DISCOVERY_MS = 5_000;
const SPREAD_TIMEOUT_MS = 1_000;
const SPREAD_POLL_MS = 5;

/** The identity of each shard's log, by stream. */
export type Bindings = Readonly<Record<string, string>>;

export interface CoordinatorOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly network: Network;
  readonly peers: Peers;
  readonly members: Members;
  readonly address: string;
  readonly rootKey: string;
  readonly monitoring: Pick<MonitorOptions, 'disk' | 'folder' | 'settings'>;
  /** Those of imported logs, for a directory that has none yet. */
  readonly bindings: Bindings | undefined;
  readonly home: LogHome;
  /** The account for an empty directory. Without it this node refuses to lead one. */
  readonly seed: AccountState | undefined;
  /** An invariant is broken: the process must end. */
  readonly onFatal: (reason: unknown) => void;
}

interface Term {
  readonly leadership: Leadership;
  readonly directory: Directory;
  readonly bindings: LoggedValue<Bindings>;
  readonly manage: HttpHandler;
  readonly startedAtMs: number;
  /** When each region last got the write lease. */
  readonly grants: Map<string, number>;
}

/** Every node is a candidate. The one that leads the directory's log runs the account and its failovers. */
export class Coordinator {
  readonly #options: CoordinatorOptions;
  readonly #loop: Loop;
  readonly #terms = new TermHistory();
  #term: Term | undefined;

  constructor(options: CoordinatorOptions) {
    this.#options = options;
    const report = problemReporter(options.logger, 'directory');
    this.#loop = new Loop(
      options.runtime,
      POLL_MS,
      () => this.#campaign(),
      (error) => (error instanceof AssertionError ? options.onFatal(error) : report(error)),
    );
  }

  readonly handlers: Pick<NodeHandlers, 'heartbeat' | 'bind' | 'manage'> = {
    heartbeat: (caller) => {
      const { runtime, members } = this.#options;
      const { directory, grants, startedAtMs } = this.#leasedTerm();
      grants.set(caller.region, runtime.monotonicMs());
      members.hear(caller);
      // If the directory refuses, the next heartbeat tries again.
      if (runtime.monotonicMs() - startedAtMs > DISCOVERY_MS)
        enableFeatures(directory, members.all()).catch(() => undefined);
      return { revision: directory.state.revision, members: members.live() };
    },
    bind: ({ stream, identity }) =>
      this.#leasedTerm().bindings.update((bindings) => {
        if ((bindings[stream] ?? identity) === identity) return { ...bindings, [stream]: identity };
        throw new ClusterError(
          'the region already has a log elsewhere; give all of its nodes the same --log, ' +
            'or remove the region by force and add it again if its log is lost',
        );
      }),
    manage: (request) => this.#leasedTerm().manage(request),
  };

  async close(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#term?.directory.close()]);
    this.#options.home.close?.();
  }

  #leasedTerm(): Term {
    if (this.#term?.leadership.holdsLease()) return this.#term;
    throw new ClusterError(`${this.#options.address} is not the coordinator now`);
  }

  readonly #admit = ({ kind }: Command): void => {
    if (kind === 'beginMove' && !this.#options.members.allKnowMoves())
      throw new DatabaseError('Conflict', 'Ranges can move only when every node has been upgraded.');
  };

  async #campaign(): Promise<void> {
    const leadership = await this.#options.home.poll();
    if (leadership === undefined) return;
    try {
      await this.#lead(leadership);
    } finally {
      await leadership.log.close();
    }
  }

  async #lead(leadership: Leadership): Promise<void> {
    const { runtime, logger, network, address, seed } = this.#options;
    const { log } = leadership;
    assert(this.#term === undefined, 'a node coordinates in one term at a time');
    this.#terms.begin(leadership);
    const initial = (await loggedAccount(log)) ?? seed;
    if (initial === undefined) throw new ClusterError('it holds no account; see --restore-directory');
    const bindings = await LoggedValue.open<Bindings>(log, this.#options.bindings ?? {});
    const directory = await openEmbeddedDirectory({ runtime, log, initial, admit: this.#admit });
    const grants = new Map<string, number>();
    // The predecessor may have granted leases until now.
    const startedAtMs = runtime.monotonicMs();
    const grantedAtMs = (region: string) => grants.get(region) ?? startedAtMs;
    const deployment = new ClusterDeployment({ ...this.#options, directory, grantedAtMs });
    const backup: BackupEndpoint = {
      runtime,
      access: new AccountAccess({ runtime, directory, keys: { primary: this.#options.rootKey } }),
      serve: (request) => serveBackup({ runtime, deployment, accountLog: log }, request),
    };
    const monitor = await openMonitor({ ...this.#options.monitoring, runtime, logger, deployment });
    const manage = createManagementApi({
      runtime,
      deployment,
      allowFaults: false,
      ...consoleOptions(this.#options, directory),
      backup,
      monitor,
    });
    const listener = await network.listen(`${address}/${DIRECTORY_SERVICE}`, (channel) => {
      serveDirectory(directory, channel, (before) => this.#spread(before, directory.state));
    });
    this.#term = { leadership, directory, bindings, manage, startedAtMs, grants };
    logger.info(`this node is the coordinator in term ${leadership.term}`);
    deployment.resume();
    if (this.#loop.isStopped) await directory.close();
    const reason = await directory.closed;
    this.#term = undefined;
    deployment.stop();
    await listener.close();
    await monitor.close();
    throw reason;
  }

  /** Waits briefly for the live leaders, so that a client finds its new container in every region. */
  async #spread(before: AccountState, after: AccountState): Promise<void> {
    if (
      before.next === after.next &&
      before.containers === after.containers &&
      before.scripts === after.scripts
    )
      return;
    const { runtime, members, peers } = this.#options;
    let isOver = false;
    const reach = async ({ address }: Member) => {
      while (!isOver && !(await peers.call(address, 'hasRevision', after.revision)))
        await sleep(runtime, SPREAD_POLL_MS);
    };
    await Promise.race([Promise.allSettled(members.live().map(reach)), sleep(runtime, SPREAD_TIMEOUT_MS)]);
    isOver = true;
  }
}
