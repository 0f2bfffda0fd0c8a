/**
 * `orrery cluster init --from`: turns the data directory of a stopped `orrery start` server into a cluster.
 * The logs of all its accounts are copied to the cluster's log databases, and its management state to the
 * directory's log. The nodes later build their stores from those logs.
 */
import { type AccountState, logAccount } from '../../account/index.ts';
import type { TenantPlan } from '../../api/provider/index.ts';
import { isJsonObject, type Json, type JsonObject, type Logger } from '../../base/index.ts';
import type { Durability, Log } from '../../log/index.ts';
import type { Documents } from '../../monitor/index.ts';
import { ServiceFiles, type ServiceStore } from '../../server/index.ts';
import { ClusterError, reasonOf } from '../cluster-error.ts';
import { openLoggedStore } from '../control/logged-store.ts';
import type { Bindings } from '../logs/log-bindings.ts';
import { openRoster, prefixOf, tenantLog } from '../tenants/roster.ts';
import { fixedCoordinator, type HomeContext } from './homes.ts';
import { ImportSource } from './import-source.ts';

export interface ImportContext extends HomeContext {
  readonly logger: Logger;
}

interface Tenant {
  readonly plan: TenantPlan;
  readonly source: ImportSource;
  readonly monitor: Documents;
}

/** The part of the provider's record of an account that is used here. */
interface AccountRecord {
  readonly plan?: TenantPlan;
  readonly phase?: string;
}

/** All that a stopped server holds: its default account, its further accounts and its control plane. */
export class ImportedServer {
  readonly #context: ImportContext;
  readonly #path: string;
  readonly #main: ImportSource;
  readonly #files: ServiceStore;
  readonly #tenants: Tenant[] = [];

  private constructor(context: ImportContext, path: string, main: ImportSource) {
    this.#context = context;
    this.#path = path;
    this.#main = main;
    this.#files = new ServiceFiles(context.disk, path, context.logger);
  }

  static async open(context: ImportContext, path: string): Promise<ImportedServer> {
    const server = new ImportedServer(context, path, await ImportSource.open(context, path));
    await server.#openTenants().catch(async (error: unknown) => {
      await server.close();
      throw error;
    });
    return server;
  }

  /** The default account. */
  get account(): AccountState {
    return this.#main.account;
  }

  /** Checks every account before it writes the first. `targets`: see ImportSource.copyLogs. */
  async copyLogs(targets: readonly string[], durability: Durability): Promise<Bindings> {
    await this.#main.check(targets);
    for (const { plan, source } of this.#tenants) await source.check(targets).catch(inAccount(plan));
    const bindings = { ...(await this.#main.copyLogs(targets, durability, '')) };
    for (const { plan, source } of this.#tenants)
      Object.assign(bindings, await source.copyLogs(targets, durability, prefixOf(plan.instanceId)));
    return bindings;
  }

  /** Writes the control plane and the tenants into the directory's log, each tenant after `prepare`. */
  async copyControlPlane(log: Log, prepare: (account: AccountState) => AccountState): Promise<void> {
    const store = await openLoggedStore(log);
    const provider = await this.#files.read();
    if (provider !== undefined) await store.write(provider);
    await copyDocuments(this.#files.monitor, store.monitor);
    for (const entry of await auditEntries(this.#files)) await store.appendAudit(entry);
    if (this.#tenants.length === 0) return;
    for (const { plan, source, monitor } of this.#tenants) {
      await logAccount(tenantLog(log, plan.instanceId), prepare(source.account));
      await copyDocuments(monitor, store.documents.folder(`${prefixOf(plan.instanceId)}monitor`));
    }
    const plans = this.#tenants.map(({ plan }) => plan);
    await (await openRoster(log)).update((roster) => ({ ...roster, version: 1, plans }));
  }

  /** For a directory on a node's own disk, which `cluster init` cannot write. */
  async warnOfControlPlane(): Promise<void> {
    const { disk, logger } = this.#context;
    const folders = (await disk.list(this.#path)).filter((name) => name === 'service' || name === 'monitor');
    if (folders.length === 0) return;
    logger.warn(
      "a node:// directory imports neither the provider's state nor the audit log, alert rules or history; " +
        `they stay in ${folders.map((name) => `${this.#path}/${name}`).join(' and ')}`,
    );
  }

  async markMoved(): Promise<void> {
    await this.#main.markMoved();
    for (const { source } of this.#tenants) await source.markMoved();
  }

  async close(): Promise<void> {
    for (const { source } of this.#tenants) await source.close();
    await this.#main.close();
  }

  async #openTenants(): Promise<void> {
    const { disk, logger, cluster } = this.#context;
    const records = accountRecords(await this.#files.read());
    const plans = records.flatMap(({ plan }) => plan ?? []);
    const unlisted = (await disk.list(`${this.#path}/tenants`)).find(
      (name) => !name.startsWith('.') && !plans.some(({ instanceId }) => instanceId === name),
    );
    if (unlisted !== undefined)
      throw new ClusterError(
        `the provider's state lacks the account in ${this.#path}/tenants/${unlisted}; move that folder away`,
      );
    if (plans.length > 0 && fixedCoordinator(cluster) !== undefined)
      throw new ClusterError(
        `the server has further accounts (${plans.map(({ name }) => name).join(', ')}); ` +
          'importing them needs an etcd:// or postgres:// --directory',
      );
    for (const { plan, phase } of records) {
      if (plan === undefined) continue;
      if (phase !== undefined)
        throw new ClusterError(`the account ${plan.name} is being created or deleted; run the server first`);
      const path = `${this.#path}/tenants/${plan.instanceId}`;
      const source = await ImportSource.open(this.#context, path).catch(inAccount(plan));
      this.#tenants.push({ plan, source, monitor: new ServiceFiles(disk, path, logger).monitor });
    }
  }
}

function inAccount({ name }: TenantPlan): (error: unknown) => never {
  return (error) => {
    throw new ClusterError(`the account ${name}: ${reasonOf(error)}`);
  };
}

function accountRecords(provider: Json | undefined): readonly AccountRecord[] {
  if (provider === undefined) return [];
  if (!isJsonObject(provider) || !Array.isArray(provider.accounts))
    throw new ClusterError("the provider's state lists no accounts");
  return provider.accounts as readonly AccountRecord[];
}

async function copyDocuments(from: Documents, to: Documents): Promise<void> {
  for (const name of await from.list()) {
    const value = await from.read(name);
    if (value !== undefined) await to.write(name, value);
  }
}

/** Oldest first. */
async function auditEntries(store: ServiceStore): Promise<JsonObject[]> {
  const pages: JsonObject[][] = [];
  for (let before: unknown = Number.POSITIVE_INFINITY; typeof before === 'number';) {
    const page = await store.auditPage(before);
    pages.push(page.value as JsonObject[]);
    before = page.before;
  }
  return pages.flat().reverse();
}
