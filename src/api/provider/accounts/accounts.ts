/** The life cycle of accounts: which exist, which run, and which geo-fences each one has. */
import { isDeepStrictEqual } from 'node:util';
import { CLOUD_FENCE, cloudFence, FLAG_FENCE, type GeoFence } from '../../../account/index.ts';
import { assert } from '../../../base/index.ts';
import { accountResourceId } from '../../protocol/index.ts';
import type { HostedAccount, ProviderOptions, TenantPlan } from '../hosted-account.ts';
import { badRequest, found, ProviderError } from '../http/errors.ts';
import { sameName } from '../http/paths.ts';
import type { AccountRecord, ProviderStore } from '../store.ts';
import { policyFences } from '../subscription/policies.ts';

/** A running account. */
export interface Account {
  /** Its resource id. */
  readonly id: string;
  readonly record: AccountRecord;
  readonly hosted: HostedAccount;
}

const TENANTS_MAX = 50;

export class Accounts {
  readonly #options: ProviderOptions;
  readonly #store: ProviderStore;
  /** By name: the tenants that were started, including those that have failed since. */
  readonly #tenants = new Map<string, HostedAccount>();
  #isClosed = false;

  constructor(options: ProviderOptions, store: ProviderStore) {
    this.#options = options;
    this.#store = store;
  }

  /** Starts the tenants. Finishes an interrupted deletion, and undoes an interrupted creation. */
  async open(): Promise<void> {
    for (const record of this.#store.state.accounts) {
      if (record.plan === undefined) continue;
      try {
        if (record.phase === undefined) this.#tenants.set(record.name, await this.#start(record));
        else await this.delete(record);
      } catch (error) {
        this.#options.logger.error(`the account ${record.name} stays down: ${String(error)}`);
      }
    }
    await this.applyFences();
  }

  /** Finds an account, within `group` if given. Account names are unique across resource groups. */
  find(name: string, group?: string): AccountRecord | undefined {
    return this.#store.state.accounts.find(
      (one) => sameName(one.name, name) && sameName(one.group, group ?? one.group),
    );
  }

  hostedOf({ name, plan }: AccountRecord): HostedAccount | undefined {
    const hosted = plan === undefined ? this.#options.defaultAccount : this.#tenants.get(name);
    return hosted?.hasFailed() ? undefined : hosted;
  }

  /** Starts a failed tenant again. @throws ProviderError 409 if it stays down. */
  async restart(record: AccountRecord): Promise<void> {
    await this.#tenants.get(record.name)?.close();
    const hosted = await this.#start(record).catch((error: unknown) => {
      throw new ProviderError(409, 'Conflict', `The account '${record.name}' stays down: ${String(error)}`);
    });
    await this.#publish(record, hosted);
  }

  running(): Account[] {
    return this.#store.state.accounts.flatMap((record) => {
      const hosted = this.hostedOf(record);
      return hosted ? [{ id: accountResourceId(record.name, record.group), record, hosted }] : [];
    });
  }

  /** @throws ProviderError 404, or 409 if the account is not running. */
  get(group: string, name: string): Account {
    const record = found(this.find(name, group), `The account '${name}'`, 'ResourceNotFound');
    const account = this.running().find((one) => one.record === record);
    if (account !== undefined) return account;
    throw new ProviderError(409, 'Conflict', `The account '${name}' is ${record.phase ?? 'Failed'}.`);
  }

  /** Durably claims the name and a block of ports. */
  reserve(account: AccountRecord, plan: Omit<TenantPlan, 'slot'>): Promise<AccountRecord> {
    if (this.#options.tenants === undefined) throw badRequest('This server hosts only its default account.');
    return this.#store.update(({ accounts, groups }) => {
      const group = found(
        groups.find(({ name }) => sameName(name, account.group)),
        'The resource group',
      ).name;
      if (accounts.some(({ name }) => name === account.name))
        throw new ProviderError(409, 'Conflict', `The account name '${account.name}' is already taken.`);
      const taken = new Set(accounts.map((one) => one.plan?.slot));
      let slot = 0;
      while (taken.has(slot)) slot++;
      if (slot >= TENANTS_MAX) throw badRequest(`A server hosts at most ${TENANTS_MAX} further accounts.`);
      const record: AccountRecord = { ...account, group, plan: { ...plan, slot }, phase: 'Creating' };
      accounts.push(record);
      return record;
    });
  }

  /** Starts a reserved account. Routes reach it only once its creation is durable. */
  async create(record: AccountRecord, configure: (hosted: HostedAccount) => Promise<void>): Promise<void> {
    let hosted: HostedAccount | undefined;
    try {
      hosted = await this.#start(record);
      await configure(hosted);
      await this.amend(record, { phase: undefined });
    } catch (error) {
      await hosted?.close();
      await this.delete(record);
      throw error;
    }
    await this.#publish(record, hosted);
  }

  async #publish(record: AccountRecord, hosted: HostedAccount): Promise<void> {
    if (this.#isClosed) return hosted.close();
    this.#tenants.set(record.name, hosted);
    await this.applyFences();
  }

  amend({ name }: AccountRecord, fields: Partial<AccountRecord>): Promise<void> {
    return this.#store.update((draft) => {
      draft.accounts = draft.accounts.map((one) => (one.name === name ? { ...one, ...fields } : one));
    });
  }

  async delete(record: AccountRecord): Promise<void> {
    assert(record.plan !== undefined, 'the default account is never deleted');
    await this.amend(record, { phase: 'Deleting' });
    const hosted = this.#tenants.get(record.name);
    this.#tenants.delete(record.name);
    await hosted?.close();
    await this.#options.tenants?.destroy(record.plan);
    await this.#store.update((draft) => {
      draft.accounts = draft.accounts.filter(({ name }) => name !== record.name);
    });
  }

  /** The geo-fences of an existing or planned account. */
  fencesOf({ group, location }: Pick<AccountRecord, 'group' | 'location'>): GeoFence[] {
    const { geoFences = [] } = this.#options.defaultAccount.directory.state;
    return [
      ...geoFences.filter(({ name }) => name === FLAG_FENCE),
      cloudFence(location),
      ...policyFences(this.#store.state.policies, group),
    ];
  }

  /**
   * Copies the geo-fences to each account's directory, which enforces them on every way of adding a region.
   */
  async applyFences(): Promise<void> {
    for (const { record, hosted } of this.running()) {
      const stored = hosted.directory.state.geoFences ?? [];
      const isCloud = ({ name }: GeoFence) => name.startsWith(CLOUD_FENCE);
      // The default account may use region names that Azure lacks, so it gets no cloud fence unless it is a
      // restored tenant.
      const staysInCloud = record.plan !== undefined || stored.some(isCloud);
      const geoFences = this.fencesOf(record).filter((fence) => staysInCloud || !isCloud(fence));
      if (!isDeepStrictEqual(geoFences, stored))
        await hosted.directory.execute({ kind: 'changeGeoFences', geoFences });
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#tenants.values()].map((hosted) => hosted.close()));
  }

  #start({ plan, phase }: AccountRecord): Promise<HostedAccount> {
    const { tenants } = this.#options;
    assert(tenants !== undefined && plan !== undefined, 'only a server with tenants reserves one');
    return tenants.open(plan, phase === 'Creating');
  }
}
