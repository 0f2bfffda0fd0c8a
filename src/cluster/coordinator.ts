/**
 * Competes for the role of *coordinator*, and runs it after winning.
 *
 * The *account directory* is the log that holds the accounts' metadata. Candidates poll it, and one claims it
 * when it is vacant. For that *leader term*, the node executes all changes of metadata, answers the other
 * nodes' heartbeats with write leases, drives failovers between regions, and serves the management API. The
 * term ends when the log fails or closes, and the node then competes again.
 *
 * An account or a node is *outdated* if its cluster version is older than this release can work with.
 */
import type { AccountState } from '../account/index.ts';
import { AssertionError, assert } from '../base/index.ts';
import type { LogWitness } from '../log/index.ts';
import type { Documents } from '../monitor/index.ts';
import { sleep } from '../runtime/index.ts';
import type { Service } from '../server/index.ts';
import type { AccountNode } from './account-node.ts';
import { ClusterError, problemReporter, reasonOf } from './cluster-error.ts';
import { AccountTerm, DISCOVERY_MS } from './control/account-term.ts';
import { openClusterService } from './control/cluster-service.ts';
import { openLoggedStore } from './control/logged-store.ts';
import { Binder, type Bindings } from './logs/log-bindings.ts';
import { isRetiredStream, type Leadership, type LogHome, TermHistory } from './logs/log-home.ts';
import { LoggedValue } from './logs/logged-value.ts';
import { Loop } from './loop.ts';
import type { Member } from './membership/member.ts';
import { describeCluster } from './node-management.ts';
import type { CoordinatorHandlers } from './peers.ts';
import { isOutdated, isTooOld, readableAccount, refuseOutdated } from './release-gate.ts';
import type { TenantNodes } from './tenants/tenant-nodes.ts';
import { TenantTerms } from './tenants/tenant-terms.ts';

/** Long enough for commits across continents, short enough for an election within the write lease. */
export const COORDINATOR_LEASE_MS = 3_000;
const POLL_MS = 500;
/** The pause between polls of the directory's log while the coordinator is live. */
const CALM_POLL_MS = 1_000;
/** How many nodes of a region watch the directory while a coordinator answers. */
const CANDIDATES = 3;

export interface CoordinatorOptions {
  /** The node's parts in the default account and in the tenants. */
  readonly main: AccountNode;
  readonly tenants: TenantNodes;
  /** See openLoggedStore. */
  readonly localMonitor: Documents;
  /** The bindings of imported logs, for a directory that has none yet. */
  readonly bindings: Bindings | undefined;
  readonly home: LogHome;
  readonly witness: LogWitness;
  /**
   * The account state for an empty directory, given the node's copy. Without one, the node refuses to lead.
   */
  readonly seed: (copy: AccountState | undefined) => AccountState | undefined;
  /** An invariant is broken, or the release is too old: the process must end. */
  readonly onFatal: (reason: unknown) => void;
}

interface Term {
  readonly leadership: Leadership;
  readonly account: AccountTerm;
  readonly tenants: TenantTerms;
  readonly binder: Binder;
  /** The control plane. Write leases and failovers do not wait until it has loaded. */
  readonly service: Promise<Service>;
}

export class Coordinator {
  readonly #options: CoordinatorOptions;
  readonly #loop: Loop;
  readonly #terms = new TermHistory();
  #term: Term | undefined;
  #isAwaitingFullStop = false;

  constructor(options: CoordinatorOptions) {
    this.#options = options;
    const report = problemReporter(options.main.seat.logger, 'directory');
    this.#loop = new Loop(
      options.main.seat.runtime,
      () => (options.main.members.isLive(options.main.coordinator) ? CALM_POLL_MS : POLL_MS),
      () => this.#campaign(),
      (error) =>
        error instanceof AssertionError || isTooOld(error) ? options.onFatal(error) : report(error),
    );
  }

  /** The coordinator's handlers for the default account, or for the tenant with this instance id. */
  handlersOf(tenant?: string): CoordinatorHandlers {
    const accountTerm = async () => {
      const term = this.#leasedTerm();
      return tenant === undefined ? term.account : term.tenants.termOf(tenant);
    };
    const renew = async (caller: Member) => {
      if (this.#isAwaitingFullStop) this.#options.main.members.hear(caller);
      const account = await accountTerm();
      // Check the lease again: a grant needs it now, and a tenant's term may have taken long to open.
      const { tenants } = this.#leasedTerm();
      return { ...account.renew(caller), roster: tenants.roster.version };
    };
    return {
      renew,
      heartbeat: async (caller) => ({ ...(await renew(caller)), members: (await accountTerm()).live() }),
      bind: async ({ stream, identity }) => {
        // A node with an old copy of the account would take the erased log for a new one.
        if (isRetiredStream((await accountTerm()).directory.state, stream))
          throw new ClusterError('the shard has been removed');
        await this.#leasedTerm().binder.bind(stream, identity);
      },
      manage: async (request) =>
        request.target === '/cluster'
          ? describeCluster(this.#options.main)
          : (await this.#leasedTerm().service).handle(request),
      claimFault: async (id) => (await accountTerm()).claimFault(id),
      roster: () => this.#leasedTerm().tenants.roster,
    };
  }

  async close(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#term?.account.directory.close()]);
    this.#options.home.close?.();
  }

  #leasedTerm(): Term {
    if (this.#term?.leadership.holdsLease()) return this.#term;
    throw new ClusterError(`${this.#options.main.seat.address} is not the coordinator now`);
  }

  /** Whether this node competes for the directory. Only a few do, unless no coordinator answers. */
  #isCandidate(): boolean {
    const { main, home } = this.#options;
    const { account, members, isCoordinated, seat } = main;
    // Outdated nodes keep serving their cluster, which needs one of them as its coordinator.
    if (account === undefined && members.live().some(isOutdated)) return false;
    if (!isCoordinated) return true;
    return members.rank() < CANDIDATES || home.leader() === seat.address;
  }

  async #campaign(): Promise<void> {
    if (!this.#isCandidate()) return;
    const leadership = await this.#options.home.poll(undefined, this.#options.witness);
    if (leadership === undefined) return;
    try {
      await this.#lead(leadership);
    } finally {
      await leadership.log.close();
    }
  }

  /**
   * Verifies that no outdated node runs, before an outdated account's version is raised. Such a node would
   * send its heartbeats to the directory's leader, or answer this node's gossip.
   * @throws ClusterError, which makes this node give up the directory.
   */
  async #awaitFullStop(): Promise<void> {
    const { runtime, members } = this.#options.main.seat;
    const endMs = runtime.monotonicMs() + DISCOVERY_MS;
    this.#isAwaitingFullStop = true;
    try {
      while (runtime.monotonicMs() < endMs) {
        await sleep(runtime, POLL_MS);
        refuseOutdated(members.live());
        if (this.#loop.isStopped) throw new ClusterError('the node is stopping');
      }
    } finally {
      this.#isAwaitingFullStop = false;
    }
  }

  async #lead(leadership: Leadership): Promise<void> {
    const { main, tenants: nodes, seed, localMonitor } = this.#options;
    const { runtime, logger, members } = main.seat;
    const { log } = leadership;
    assert(this.#term === undefined, 'a node coordinates in one term at a time');
    this.#terms.begin(leadership);
    const initial = (await readableAccount(log)) ?? seed(main.storedAccount);
    if (initial === undefined) throw new ClusterError('it holds no account; see --restore-directory');
    if (isOutdated(initial)) await this.#awaitFullStop();
    const bindings = await LoggedValue.open<Bindings>(log, this.#options.bindings ?? {});
    const isBound = (stream: string) => bindings.value[stream] !== undefined;
    const account = await AccountTerm.open({ ...main.seat, isBound }, log, initial);
    const state = () => account.directory.state;
    const own = { members, state, retirement: account.retirement };
    const tenants = await TenantTerms.open({ ...own, runtime, log, nodes, bindings, seed }).catch(
      async (error) => {
        await account.close();
        throw error;
      },
    );
    const service = openLoggedStore(log, localMonitor).then((store) =>
      openClusterService(main.seat, account, store, tenants.host(store.documents)),
    );
    service.catch((error: unknown) => logger.warn(`management is down in this term: ${reasonOf(error)}`));
    this.#term = { leadership, account, tenants, binder: new Binder(bindings), service };
    members.coordinate(leadership.term);
    logger.info(`this node is the coordinator in term ${leadership.term}`);
    if (this.#loop.isStopped) await account.directory.close();
    const reason = await account.directory.closed;
    this.#term = undefined;
    members.coordinate(undefined);
    await Promise.all([account.close(), tenants.close()]);
    await service.then((opened) => opened.close()).catch(() => undefined);
    throw reason;
  }
}
