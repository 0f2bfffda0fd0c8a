/**
 * Runs this node's part in each *tenant*, an account besides the cluster's default one.
 *
 * The coordinator keeps the list of tenants, the *roster*. A heartbeat that names a newer version makes this
 * node fetch and store it. A loop then opens an `AccountNode` and client listeners for each listed tenant,
 * and erases the data of each deleted one.
 */
import { findRegion, loggedAccount } from '../../account/index.ts';
import type { TenantPlan } from '../../api/provider/index.ts';
import type { ApiPorts } from '../../deployment/index.ts';
import { sleep } from '../../runtime/index.ts';
import type { ScriptRunner } from '../../script/index.ts';
import { tenantKey, tenantLogger } from '../../server/index.ts';
import { AccountNode } from '../account-node.ts';
import type { AccountNodeOptions } from '../account-node-options.ts';
import { ClusterError, problemReporter, reasonOf } from '../cluster-error.ts';
import { eraseOrigin } from '../logs/erase-origin.ts';
import type { LoggedValue } from '../logs/logged-value.ts';
import { Loop } from '../loop.ts';
import type { CoordinatorHandlers } from '../peers.ts';
import { dropPartitions, openRoster, prefixOf, type Roster, tenantLog, tenantNetwork } from './roster.ts';

/** A tenant's own resources on a node: its listeners, and threads for its scripts. */
export interface TenantFront {
  /** The URL of the tenant's SQL API in this node's region. */
  readonly endpoint: string;
  readonly apiPorts: ApiPorts;
  readonly runner: ScriptRunner;
  readonly onRouteChange: () => void;
  close(): Promise<void>;
}

/** `node` is undefined until the tenant's part of the node is open. */
export type OpenTenantFront = (plan: TenantPlan, node: () => AccountNode | undefined) => Promise<TenantFront>;

export interface TenantNodesOptions extends AccountNodeOptions {
  readonly openTenantFront: OpenTenantFront;
}

interface Running {
  readonly node: AccountNode;
  readonly front: TenantFront;
}

interface Host {
  readonly main: AccountNode;
  readonly handlersOf: (instanceId: string) => CoordinatorHandlers;
  readonly loop: Loop;
}

const RETRY_MS = 5_000;
const POLL_MS = 250;

/**
 * Every node has a part in every tenant, since any may coordinate, but only those in a tenant's regions hold
 * its shards.
 */
export class TenantNodes {
  readonly #options: TenantNodesOptions;
  readonly #roster: LoggedValue<Roster>;
  /** Both by instance id. No tenant waits for another's start or end. */
  readonly #running = new Map<string, Promise<Running>>();
  readonly #ending = new Map<string, Promise<void>>();
  readonly #opened = new WeakMap<Promise<Running>, AccountNode>();
  #host: Host | undefined;
  #isStopped = false;

  static async open(options: TenantNodesOptions): Promise<TenantNodes> {
    return new TenantNodes(options, await openRoster(options.log));
  }

  private constructor(options: TenantNodesOptions, roster: LoggedValue<Roster>) {
    this.#options = options;
    this.#roster = roster;
  }

  /** The node's copy, with which it starts the tenants when no coordinator answers. */
  get roster(): Roster {
    return this.#roster.value;
  }

  /** The node's part in each tenant of the roster; undefined for one that is not open. */
  get nodes(): (AccountNode | undefined)[] {
    return this.roster.plans.map(({ instanceId }) => {
      const opening = this.#running.get(instanceId);
      return opening && this.#opened.get(opening);
    });
  }

  start(main: AccountNode, handlersOf: Host['handlersOf']): void {
    const { runtime, logger } = this.#options.shared;
    const loop = new Loop(
      runtime,
      RETRY_MS,
      async () => this.#reconcile(),
      problemReporter(logger, 'tenants'),
    );
    this.#host = { main, handlersOf, loop };
  }

  /** Fetches the coordinator's roster if a heartbeat names a newer one. The next heartbeat tries again. */
  readonly noteRoster = (version: number, coordinator: string): void => {
    if (version <= this.roster.version) return;
    const fetching = this.#host?.main.peers.call(coordinator, 'roster', undefined);
    fetching?.then((roster) => this.adopt(roster)).catch(() => undefined);
  };

  async adopt(roster: Roster): Promise<void> {
    await this.#roster.update((own) => (roster.version > own.version ? roster : own));
    this.#host?.loop.wake();
  }

  /** Starts the node's part in a tenant of the roster, unless it runs. */
  async nodeOf(plan: TenantPlan): Promise<AccountNode> {
    const { instanceId } = plan;
    let opening = this.#running.get(instanceId);
    if (opening === undefined) {
      opening = this.#open(plan);
      this.#running.set(instanceId, opening);
      opening.catch(() => this.#running.delete(instanceId));
    }
    const { node } = await opening;
    this.#opened.set(opening, node);
    return node;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#host?.loop.stop();
    const stopping = [...this.#running.values()].map(async (opening) => {
      const { node, front } = await opening;
      await front.close();
      await node.stop();
    });
    await Promise.allSettled([...stopping, ...this.#ending.values()]);
  }

  async disconnect(): Promise<void> {
    await Promise.allSettled([...this.#running.values()].map(async (one) => (await one).node.disconnect()));
  }

  #reconcile(): void {
    const { plans, deleted } = this.roster;
    const { log, shared } = this.#options;
    const warn = (what: string) => (error: unknown) => {
      if (!this.#isStopped) shared.logger.warn(`${what}: ${reasonOf(error)}`);
    };
    for (const id of deleted) {
      const hasRemains = this.#running.has(id) || tenantLog(log, id).partitions().length > 0;
      if (!hasRemains || this.#ending.has(id)) continue;
      const ending = this.#erase(id).catch(warn(`the deleted account ${id} is not erased yet`));
      this.#ending.set(
        id,
        ending.finally(() => this.#ending.delete(id)),
      );
    }
    // Start tenants after the erasures have begun, because a new tenant may get the ports of a deleted one.
    for (const plan of plans) this.nodeOf(plan).catch(warn(`the account ${plan.name} stays down here`));
  }

  async #open(plan: TenantPlan): Promise<Running> {
    const { shared, log, openTenantFront } = this.#options;
    const { instanceId } = plan;
    // A tenant's keys derive from the default account, which a new node has yet to copy.
    const access = await this.#until(() => this.#host?.main.access);
    const { handlersOf } = await this.#until(() => this.#host);
    let node: AccountNode | undefined;
    const front = await openTenantFront(plan, () => node);
    try {
      node = await AccountNode.open({
        ...this.#options,
        shared: {
          ...shared,
          network: tenantNetwork(shared.network, instanceId),
          logger: tenantLogger(shared.logger, plan.name),
          runner: front.runner,
          keys: { primary: tenantKey(access, plan) },
          settings: { strict: false, cors: [], ...shared.settings, issuer: access.issuer },
        },
        streamPrefix: prefixOf(instanceId),
        log: tenantLog(log, instanceId),
        endpoints: [{ name: shared.region, endpoint: front.endpoint }],
        apiPorts: front.apiPorts,
        onRouteChange: front.onRouteChange,
      });
    } catch (error) {
      await front.close();
      throw error;
    }
    await node.listen(handlersOf(instanceId));
    return { node, front };
  }

  /**
   * Erases a deleted tenant. Each node empties its region's logs, since it cannot know that another has. Its
   * own copy of the account goes last.
   */
  async #erase(instanceId: string): Promise<void> {
    const { shared, data } = this.#options;
    const running = await this.#running.get(instanceId)?.catch(() => undefined);
    this.#running.delete(instanceId);
    await Promise.all([
      running?.front.close(),
      running?.node.stop(new ClusterError('the account was deleted')),
    ]);
    running?.node.disconnect();
    await running?.node.unlisten();
    const own = tenantLog(this.#options.log, instanceId);
    const account = await loggedAccount(own);
    if (account !== undefined) {
      const origin = findRegion(account, shared.region)?.origin;
      const erasing = {
        ...this.#options,
        streamPrefix: prefixOf(instanceId),
        isStopped: () => this.#isStopped,
      };
      for (const one of [...(origin === undefined ? [] : [origin]), ...account.retiredOrigins])
        await eraseOrigin(erasing, account, one);
    }
    await shared.disk.removeTree(`${data}/${prefixOf(instanceId).slice(0, -1)}`);
    await dropPartitions(own);
  }

  async #until<T>(find: () => Promise<T | undefined> | T | undefined): Promise<T> {
    for (;;) {
      if (this.#isStopped) throw new ClusterError('the node is stopping');
      const found = await find();
      if (found !== undefined) return found;
      await sleep(this.#options.shared.runtime, POLL_MS);
    }
  }
}
