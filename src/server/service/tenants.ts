/** A tenant is a deployment of its own inside the server's process, with its own folder, ports and keys. */
import type { HostedAccount, TenantHost, TenantPlan } from '../../api/provider/index.ts';
import { type Logger, loggerOf } from '../../base/index.ts';
import type { StartOptions } from '../../config/index.ts';
import { type AccountAccess, DataDirectoryError } from '../../region/index.ts';
import type { Disk } from '../../runtime/index.ts';

/** Blocks of ports begin this far above `--port`. */
const PORTS_OFFSET = 1000;
const PORTS_PER_TENANT = 100;
/** Within a block, the SQL endpoints come first. */
const API_PORTS_OFFSET = 10;

export interface TenantHostOptions {
  readonly disk: Disk;
  readonly folder: string;
  /** The options and access of the default account. */
  readonly options: StartOptions;
  readonly access: AccountAccess;
  readonly open: (options: StartOptions, name: string) => Promise<HostedAccount>;
}

export function createTenantHost(host: TenantHostOptions): TenantHost {
  const folderOf = ({ instanceId }: TenantPlan) => `${host.folder}/${instanceId}`;
  return {
    async open(plan, isNew) {
      if (!isNew) await demandLog(host.disk, `${folderOf(plan)}/regions`);
      return host.open({ ...optionsOf(plan, host), data: folderOf(plan) }, plan.name);
    },
    destroy: (plan) => host.disk.removeTree(folderOf(plan)),
  };
}

/** Without the log of any region, the account would start empty and look healthy. */
async function demandLog(disk: Disk, regions: string): Promise<void> {
  for (const name of await disk.list(regions)) {
    const entries = await disk.list(`${regions}/${name}`).catch((): string[] => []);
    if (entries.includes('log')) return;
  }
  throw new DataDirectoryError(
    `no region in ${regions} has a log folder; put it back, or delete the account`,
  );
}

/** Names the account in every line, since tenants share the server's log and the names of regions. */
export function tenantLogger(logger: Logger, account: string): Logger {
  return loggerOf((message, level, fields) =>
    logger[level](`account ${account}: ${message}`, { ...fields, account }),
  );
}

/** The tenant's root key. `access` is the default account's. */
export function tenantKey(access: AccountAccess, { instanceId }: TenantPlan): string {
  return access.secret(`tenant ${instanceId}`);
}

/** The ports that a tenant asks for, given those of the default account. */
export function tenantPorts(
  { slot }: TenantPlan,
  { port, apis }: Pick<StartOptions, 'port' | 'apis'>,
): Pick<StartOptions, 'port' | 'apis'> {
  const portAt = (offset: number) =>
    port === 0 ? 0 : port + PORTS_OFFSET + PORTS_PER_TENANT * slot + offset;
  return {
    port: portAt(0),
    apis: apis.map(({ api }, at) => ({ api, port: portAt(API_PORTS_OFFSET + at), isRequired: false })),
  };
}

function optionsOf(plan: TenantPlan, { options, access }: TenantHostOptions): StartOptions {
  const { level, stalenessOperations, stalenessSeconds } = plan.consistency;
  return {
    ...options,
    given: [],
    regions: plan.regions,
    write: plan.multipleWriteRegions ? 'multi' : 'single',
    consistency: level,
    staleness: { operations: stalenessOperations, seconds: stalenessSeconds },
    topology: { kind: 'auto' },
    automaticFailover: false,
    isolation: 'none',
    workers: 1,
    emulator: undefined,
    ...tenantPorts(plan, options),
    key: tenantKey(access, plan),
    settings: { ...options.settings, mongoAddress: undefined, issuer: access.issuer },
  };
}
