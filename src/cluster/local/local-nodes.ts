import { resolve } from 'node:path';
import { objectVariablesOf, WELL_KNOWN_KEY } from '../../config/index.ts';
import type { ApiPorts } from '../../deployment/index.ts';
import { type Progress, slug } from '../../region/index.ts';
import type { Member } from '../membership/member.ts';
import { askNode } from '../setup/admin-client.ts';
import { ADMIN, credentialsPath } from '../setup/credentials.ts';
import type { LocalPostgres } from './local-postgres.ts';
import { LOOPBACK, PROBE_TIMEOUT_MS, type ProcessRow, type Workspace } from './workspace.ts';

const OTHER_PORTS = ['mongo', 'cassandra', 'gremlin', 'table', 'global-cassandra'] as const;
/** A timeout that comes this much late shows that the balancer itself has not been running. */
const LATE_MS = 500;

export interface LocalNode {
  readonly name: string;
  readonly region: string;
  readonly host: string;
  /** For other nodes. */
  readonly address: string;
  readonly ports: ApiPorts & {
    readonly sql: number;
    readonly management: number;
    readonly 'global-cassandra'?: number;
  };
  /**
   * At the last health check. A node is `alive` if it has been ready and no longer is, and `changing` while
   * it starts or stops. Only one that is `down` loses its clients.
   */
  health: 'down' | 'changing' | 'alive' | 'ready';
  /** Whether `GET /writable` passed when the node was last ready. */
  isWritable?: boolean;
  /** When the first of the health checks began that have timed out in a row. */
  silentSinceMs?: number | undefined;
}

/** The part of a node's `GET /cluster` that is used here. */
export interface NodeView {
  readonly coordinator: string | null;
  readonly regions: readonly string[];
  readonly shards: number | null;
  readonly nodes: readonly (Member & { readonly isLive: boolean })[];
}

interface ReplicationRow {
  readonly container: string;
  readonly pkRangeId: string;
  readonly region: string;
  readonly vector: Readonly<Record<string, number>>;
}

/** Passes `--objects` and its credentials on to a node. */
function objectVariables({ flags, env }: Workspace['options']): Record<string, string> {
  const { objects, values } = flags;
  if (objects === undefined) return {};
  return {
    ORRERY_OBJECTS: `${values.objects}`,
    ORRERY_PACK_SECONDS: `${values.packSeconds}`,
    ...objectVariablesOf(objects),
    // For a store with a private authority.
    ...(env.NODE_EXTRA_CA_CERTS !== undefined && { NODE_EXTRA_CA_CERTS: env.NODE_EXTRA_CA_CERTS }),
  };
}

/** Passes `--encryption-key-file` and the OTEL_ variables on to a node, which runs in another folder. */
function sharedVariables({ flags, env }: Workspace['options']): Workspace['options']['env'] {
  const { encryptionKeyFile: path } = flags.values;
  return {
    ...Object.fromEntries(Object.entries(env).filter(([name]) => name.startsWith('OTEL_'))),
    ...(path !== undefined && { ORRERY_ENCRYPTION_KEY_FILE: resolve(path) }),
  };
}

/** The `orrery node` processes. */
export class LocalNodes {
  readonly all: LocalNode[] = [];
  readonly #workspace: Workspace;
  /** Numbers the names in the vectors of `/replication`. */
  readonly #writers: string[] = [];

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
  }

  async start(regions: readonly string[], postgres: LocalPostgres): Promise<void> {
    const { nodes } = this.#workspace.options.flags.values;
    for (const [site, region] of regions.entries())
      for (let count = 0; count < nodes; count++) await this.add(region, site, postgres);
  }

  /** Starts one more node in a region. `site` is the region's index. */
  async add(region: string, site: number, postgres: LocalPostgres): Promise<LocalNode> {
    const workspace = this.#workspace;
    const { entry, detour, nodeFlags = [] } = workspace.options;
    const { host, launcher } = workspace.site(site);
    const number = this.all.filter((node) => node.region === region).length + 1;
    const node = await this.#plan(`${slug(region)}-${number}`, region, host);
    const { name, address } = node;
    const { 'global-cassandra': globalCassandra, ...ports } = node.ports;
    const argv = [
      ...[...launcher, process.execPath, ...nodeFlags, entry, 'node', '--json', `--advertise=${address}`],
      `--cluster=${credentialsPath('credentials', region)}`,
      `--data=nodes/${name}`,
      ...(workspace.options.flags.values.allowFaults ? ['--allow-faults'] : []),
      // To a site with an address of its own, the balancer's loopback clients come from another address.
      ...(host === LOOPBACK ? [] : ['--allow-public-key', '--no-require-tls']),
      ...Object.entries(ports).map(([api, port]) => `--${api === 'sql' ? '' : `${api}-`}port=${port}`),
    ];
    // Not a flag: every user can read arguments, and the URL has the password.
    const log = postgres.url(await detour?.(name, postgres.addresses));
    const variables = { ORRERY_LOG: log, ORRERY_GLOBAL_CASSANDRA_PORT: `${globalCassandra}` };
    workspace.run(name, argv, {
      ...variables,
      ...objectVariables(workspace.options),
      ...sharedVariables(workspace.options),
    });
    this.all.push(node);
    return node;
  }

  /** A node of the region for clients: a ready one, or else one that can refuse them properly. */
  pick(region: string | undefined): LocalNode | undefined {
    const alive = this.alive(region);
    return (
      alive.find(({ health }) => health === 'ready') ??
      alive.find(({ health }) => health === 'alive') ??
      alive[0]
    );
  }

  /** The nodes of the region that answer, ready or not. */
  alive(region: string | undefined): LocalNode[] {
    return this.all.filter(
      (node) => node.region === region && node.health !== 'down' && this.#pid(node) !== undefined,
    );
  }

  isReady(node: LocalNode | undefined): boolean {
    return node?.health === 'ready' && this.#pid(node) !== undefined;
  }

  /** Updates a node's `health`. */
  async check(node: LocalNode): Promise<void> {
    const workspace = this.#workspace;
    const ask = (path: string) => workspace.statusOf(`${node.host}:${node.ports.sql}`, path);
    const startMs = workspace.runtime.monotonicMs();
    const writable = await ask('/writable');
    const ready = writable === 503 ? await ask('/ready') : writable;
    const alive = ready === 503 ? await ask('/alive') : ready;
    if (alive === undefined) return this.#noteSilence(node, startMs);
    node.silentSinceMs = undefined;
    if (ready === 200) node.isWritable = writable === 200;
    const wasReady = node.health === 'ready' || node.health === 'alive';
    node.health = ready === 200 ? 'ready' : alive === 200 && wasReady ? 'alive' : 'changing';
  }

  /** A refusal counts at once. A silent node may be busy, and stays until its lease has run out too. */
  #noteSilence(node: LocalNode, startMs: number): void {
    const { runtime, options } = this.#workspace;
    const nowMs = runtime.monotonicMs();
    if (nowMs - startMs > PROBE_TIMEOUT_MS + LATE_MS) return;
    node.silentSinceMs ??= startMs;
    const isRefused = nowMs - startMs < PROBE_TIMEOUT_MS / 2;
    const hasSuccessor = this.all.some((other) => other !== node && this.isReady(other));
    const isOverdue = nowMs - node.silentSinceMs > options.flags.values.lease - LATE_MS;
    if (isRefused || (hasSuccessor && isOverdue)) node.health = 'down';
  }

  view(node: LocalNode): Promise<NodeView | undefined> {
    return this.#ask(node, '/cluster');
  }

  /** The writes that a region has, as the coordinator tells `node`. Undefined for an offline region. */
  async progress(node: LocalNode, region: string): Promise<Progress | undefined> {
    const [regions, rows] = await Promise.all([
      this.#ask<{ region: string; status: string; isRunning: boolean }[]>(node, '/regions'),
      this.#ask<ReplicationRow[]>(node, '/replication'),
    ]);
    const listed = regions?.find((one) => one.region === region);
    if (rows === undefined || !listed?.isRunning || listed.status === 'offline') return undefined;
    const own = rows.filter((row) => row.region === region);
    if (own.length === 0 && rows.length > 0) return undefined;
    const numberOf = (writer: string): number =>
      this.#writers.indexOf(writer) + 1 || this.#writers.push(writer);
    const vectorOf = ({ vector }: ReplicationRow) =>
      Object.entries(vector).map(([writer, count]) => [numberOf(writer), count] as const);
    return { partitions: own.map((row) => ({ ...row, vector: vectorOf(row) })) };
  }

  async #ask<T>({ ports, address }: LocalNode, target: string): Promise<T | undefined> {
    const workspace = this.#workspace;
    if (workspace.options.flags.start.key === WELL_KNOWN_KEY)
      return workspace.probe(`${LOOPBACK}:${ports.management}`, target);
    // The listener may ask for sign-in, and the key may have been regenerated.
    return askNode(credentialsPath(`${workspace.path}/credentials`, ADMIN), address, target).then(
      (response) => (response.ok ? (response.json() as Promise<T>) : undefined),
      () => undefined,
    );
  }

  rows(): Promise<ProcessRow | undefined>[] {
    return this.all.map(async (node): Promise<ProcessRow | undefined> => {
      const { name, region, host, ports, address } = node;
      const view = await this.view(node);
      const pid = this.#pid(node);
      if (pid === undefined) return undefined;
      const shards = view?.nodes[0]?.leads.map(({ shard }) => shard);
      const role = shards && (shards.length > 0 ? 'leader' : 'standby');
      const details = {
        coordinator: view?.coordinator === address,
        shards,
        encryption: view?.nodes[0]?.encryption,
        endpoint: `http://${host}:${ports.sql}/`,
      };
      return { kind: 'node', name, region, role: role ?? 'unknown', pid, ...details };
    });
  }

  async stop(): Promise<void> {
    // No node remains to which they could move their clients.
    await Promise.all(this.all.map(({ name }) => this.#workspace.programs.get(name)?.stop('SIGINT')));
  }

  #pid({ name }: LocalNode): number | undefined {
    return this.#workspace.programs.get(name)?.pid;
  }

  async #plan(name: string, region: string, host: string): Promise<LocalNode> {
    const port = (use: string) => this.#workspace.port(`${name} ${use}`);
    const ports = { sql: await port('sql'), management: await port('management') };
    for (const use of OTHER_PORTS) Object.assign(ports, { [use]: await port(use) });
    return {
      name,
      region,
      host,
      address: `${host}:${await port('peers')}`,
      ports,
      health: 'down',
    };
  }
}
