/**
 * The coordinator's side of *tenants*, the accounts besides the cluster's default one.
 *
 * The *coordinator* is the node that leads the directory's log, for one *leader term*. It opens an
 * `AccountTerm` for each tenant in the *roster*, the stored list of tenants. It creates and deletes tenants
 * for the resource provider by changing that list, which the nodes follow. It also gives each tenant as many
 * shards as the default account has.
 */
import {
  type AccountState,
  applyCommand,
  type Command,
  initialAccountState,
  logAccount,
  logGroupsOf,
  shardCountOf,
  shardGoalOf,
} from '../../account/index.ts';
import type { HostedAccount, TenantHost, TenantPlan } from '../../api/provider/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Log } from '../../log/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { ClusterError } from '../cluster-error.ts';
import { AccountTerm } from '../control/account-term.ts';
import type { LoggedDocuments } from '../control/logged-documents.ts';
import type { Bindings } from '../logs/log-bindings.ts';
import type { LoggedValue } from '../logs/logged-value.ts';
import { Loop } from '../loop.ts';
import type { Members } from '../members.ts';
import { readableAccount } from '../release-gate.ts';
import { dropPartitions, firstPartitionOf, openRoster, prefixOf, type Roster, tenantLog } from './roster.ts';
import type { TenantNodes } from './tenant-nodes.ts';

export interface TenantTermsOptions {
  readonly runtime: Runtime;
  /** The directory's log, of which each tenant has a partition. */
  readonly log: Log;
  readonly nodes: TenantNodes;
  readonly bindings: LoggedValue<Bindings>;
  /** `members`, `retirement` and `state` are those of the default account. */
  readonly retirement: AccountTerm['retirement'];
  readonly members: Members;
  readonly state: () => AccountState;
  /** A tenant's account for an empty directory, given the node's copy. */
  readonly seed: (copy: AccountState | undefined) => AccountState | undefined;
}

/** A new account's creation ends when its regions serve, or after this time. */
const FIRST_START_MS = 30_000;
const GROWTH_MS = 1_000;

/** The tenants during a coordinator's term. They share its lease, so one election serves all accounts. */
export class TenantTerms {
  readonly #options: TenantTermsOptions;
  readonly #roster: LoggedValue<Roster>;
  /** By instance id. */
  readonly #terms = new Map<string, Promise<AccountTerm>>();
  readonly #running = new Set<AccountTerm>();
  readonly #growth: Loop;
  #isClosed = false;
  #endWaits: (nothing: undefined) => void = () => undefined;
  /** Resolves at `close`. A new node's tenants cannot start until it has heard a coordinator. */
  readonly #closed = new Promise<undefined>((resolve) => {
    this.#endWaits = resolve;
  });

  /** Does not wait for the tenants. Their write leases and failovers do not wait for the provider. */
  static async open(options: TenantTermsOptions): Promise<TenantTerms> {
    const { log, nodes } = options;
    const roster = await openRoster(log);
    // An empty roster takes this node's copy, in case the directory was restored from this node.
    if (roster.value.version === 0) await roster.update(() => nodes.roster);
    await nodes.adopt(roster.value);
    const terms = new TenantTerms(options, roster);
    // The provider reports a tenant that stays down.
    for (const plan of roster.value.plans) terms.#begin(plan).catch(() => undefined);
    return terms;
  }

  private constructor(options: TenantTermsOptions, roster: LoggedValue<Roster>) {
    this.#options = options;
    this.#roster = roster;
    this.#growth = new Loop(
      options.runtime,
      GROWTH_MS,
      async () => this.#resize(),
      () => undefined,
    );
  }

  get roster(): Roster {
    return this.#roster.value;
  }

  /** @throws ClusterError */
  async termOf(instanceId: string): Promise<AccountTerm> {
    const term = await this.#terms.get(instanceId);
    if (term === undefined || term.hasEnded) throw new ClusterError('it does not run this account now');
    return term;
  }

  /** The tenants as the resource provider sees them. */
  host(documents: LoggedDocuments): TenantHost {
    const folderOf = ({ instanceId }: TenantPlan) => documents.folder(`${prefixOf(instanceId)}monitor`);
    return {
      plans: () => this.roster.plans,
      open: async (plan, isNew): Promise<HostedAccount> => {
        if (isNew) await this.#create(plan);
        const term = await this.termOf(plan.instanceId).catch(() => this.#begin(plan));
        if (isNew) await term.awaitServing(this.#options.members.live(), FIRST_START_MS);
        const plane = await term.openControlPlane(folderOf(plan));
        return { ...plane.hosted, close: () => term.close().finally(() => plane.close()) };
      },
      destroy: async (plan) => {
        await this.#delete(plan.instanceId);
        const folder = folderOf(plan);
        for (const name of await folder.list()) await folder.remove(name);
      },
    };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#endWaits(undefined);
    void this.#growth.stop();
    await Promise.allSettled([...this.#terms.values()].map(async (term) => (await term).close()));
  }

  /**
   * Gives each tenant as many shards as the default account. One that refuses, as in a failover, is tried
   * again. The default account retires its shards last, so that a removal has ended when it has.
   */
  #resize(): void {
    const main = this.#options.state();
    for (const term of this.#running) if (term.hasEnded) this.#running.delete(term);
    let leftCount = this.roster.plans.length;
    for (const term of this.#running) {
      const { directory } = term;
      const count = Math.min(shardGoalOf(main), shardCountOf(directory.state));
      const adding = catchingUp(directory.state, main);
      if (count === shardCountOf(directory.state)) leftCount--;
      const isInStep = count === shardGoalOf(directory.state);
      if (!isInStep) directory.execute({ kind: 'removeShards', count }).catch(() => undefined);
      else if (adding)
        directory.execute({ ...adding, isOnline: true, keepers: term.keepers() }).catch(() => undefined);
      term.retirement.tick(isInStep);
    }
    this.#options.retirement.tick(leftCount <= 0);
  }

  #begin(plan: TenantPlan): Promise<AccountTerm> {
    const { nodes, seed } = this.#options;
    const open = async () => {
      const log = tenantLog(this.#options.log, plan.instanceId);
      const node = await Promise.race([nodes.nodeOf(plan), this.#closed]);
      const initial = (await readableAccount(log)) ?? (node?.storedAccount && seed(node.storedAccount));
      if (node === undefined || this.#isClosed) throw new ClusterError('the term has ended');
      if (initial?.id !== plan.name)
        throw new ClusterError('the directory lacks it; see --restore-directory');
      const term = await AccountTerm.open(node.seat, log, initial);
      this.#running.add(term);
      return term;
    };
    const opening = open();
    this.#terms.set(plan.instanceId, opening);
    return opening;
  }

  async #create(plan: TenantPlan): Promise<void> {
    const { runtime, log, state } = this.#options;
    const { plans, deleted } = this.roster;
    const taken = [...plans.map(({ instanceId }) => instanceId), ...deleted].map(firstPartitionOf);
    if (taken.includes(firstPartitionOf(plan.instanceId)))
      throw new DatabaseError('Conflict', "The account's id collides with another's; create it again.");
    const fresh = initialAccountState({ ...plan, id: plan.name, tokenSecret: runtime.uuid() });
    const account = { ...fresh, features: state().features ?? [] };
    const command = catchingUp(account, state());
    // The roster first, so that an interrupted creation is found and deleted.
    await this.#change((roster) => ({ ...roster, plans: [...roster.plans, plan] }));
    await logAccount(
      tenantLog(log, plan.instanceId),
      command === undefined ? account : applyCommand(account, command).state,
    );
  }

  /** Idempotent. The nodes erase the tenant's items when they learn of the deletion. */
  async #delete(id: string): Promise<void> {
    const { log, bindings } = this.#options;
    const { plans, deleted } = this.roster;
    if (!deleted.includes(id) && !plans.some(({ instanceId }) => instanceId === id)) return;
    await this.#terms.get(id)?.then(
      (term) => term.close(),
      () => undefined,
    );
    this.#terms.delete(id);
    await this.#change((roster) => ({
      ...roster,
      plans: roster.plans.filter(({ instanceId }) => instanceId !== id),
      deleted: [...new Set([...roster.deleted, id])],
    }));
    await dropPartitions(tenantLog(log, id));
    await bindings.update((all) =>
      Object.fromEntries(Object.entries(all).filter(([stream]) => !stream.startsWith(prefixOf(id)))),
    );
  }

  async #change(edit: (roster: Roster) => Roster): Promise<void> {
    const { runtime, nodes } = this.#options;
    const next = (version: number) =>
      Math.max(version + 1, nodes.roster.version + 1, Math.floor(runtime.nowMs()));
    await this.#roster.update((roster) => ({ ...edit(roster), version: next(roster.version) }));
    await nodes.adopt(this.roster);
  }
}

/** The command that gives a tenant the default account's shards in their log groups, if it lacks any. */
function catchingUp(
  tenant: AccountState,
  main: AccountState,
): Extract<Command, { kind: 'addShards' }> | undefined {
  const count = shardGoalOf(main);
  if (shardCountOf(tenant) >= count) return undefined;
  return { kind: 'addShards', count, logGroups: logGroupsOf(main).slice(shardCountOf(tenant)) };
}
