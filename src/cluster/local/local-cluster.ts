import { isDeepStrictEqual } from 'node:util';
import { spellingAmong } from '../../account/index.ts';
import { flagOf } from '../../config/index.ts';
import { ClusterError } from '../cluster-error.ts';
import { askCoordinator } from '../setup/admin-client.ts';
import { ADMIN, credentialsPath, readCredentials, renewCredentials } from '../setup/credentials.ts';
import { initCluster } from '../setup/init-cluster.ts';
import { isSettled } from '../shard-balancer.ts';
import { refuseForgottenKey } from './forgotten-key.ts';
import { type Endpoints, LoadBalancer } from './load-balancer.ts';
import { LocalEtcd } from './local-etcd.ts';
import { LocalNodes, type NodeView } from './local-nodes.ts';
import { LocalPostgres } from './local-postgres.ts';
import { requirePrograms } from './required-programs.ts';
import { type LocalClusterOptions, type ProcessRow, Workspace } from './workspace.ts';

/** `orrery cluster up`: a whole cluster on this machine. */
export class LocalCluster {
  readonly workspace: Workspace;
  readonly etcd: LocalEtcd;
  readonly patroniEtcd: LocalEtcd;
  readonly postgres: LocalPostgres;
  readonly nodes: LocalNodes;
  readonly #balancer: LoadBalancer;
  readonly #folder: string;

  constructor(options: LocalClusterOptions) {
    this.workspace = new Workspace(options);
    this.etcd = new LocalEtcd(this.workspace, 'etcd');
    this.patroniEtcd = new LocalEtcd(this.workspace, 'patroni-etcd');
    this.postgres = new LocalPostgres(this.workspace);
    this.nodes = new LocalNodes(this.workspace);
    this.#balancer = new LoadBalancer(this.workspace, this.nodes);
    this.#folder = `${this.workspace.path}/credentials`;
  }

  /** Resolves with the fields of the ready line. Call `close` after a rejection too. */
  async start(): Promise<
    Endpoints & { management: string; data: string; certificate: string; processes: ProcessRow[] }
  > {
    const { workspace } = this;
    const programs = await requirePrograms(workspace);
    await workspace.open();
    const isNew = !workspace.hasKept('regions');
    const { regionSpellings } = workspace.options.flags.start;
    const spellings = await workspace.keep('region spellings', () => (isNew ? regionSpellings : []));
    const regions = await this.#keptRegions();
    await refuseForgottenKey(workspace);
    const endpoints = await this.#balancer.open(regions, spellings);
    // A folder of data format 3 has Patroni in the directory's etcd, and only that one knows which member may
    // lead.
    const isShared = await workspace.keep('Patroni shares etcd', () => workspace.hasKept('password'));
    await this.etcd.start(regions);
    if (!isShared) await this.patroniEtcd.start([]);
    await this.#writeCredentials(endpoints, spellings);
    const { cert, key } = (await readCredentials(credentialsPath(this.#folder, regions[0] ?? ''))).tls;
    const management = await this.#balancer.openManagement(endpoints, { cert, key }, () => this.processes());
    await this.postgres.start(programs, (isShared ? this.etcd : this.patroniEtcd).addresses);
    await this.nodes.start(regions, this.postgres);
    await workspace.until('the nodes', () => this.isReady());
    await this.#balancer.settled();
    return {
      ...endpoints,
      management,
      data: workspace.path,
      certificate: `${this.#folder}/ca.pem`,
      processes: await this.processes(),
    };
  }

  /** Whether the coordinator and every node of a serving region answer, and no shard is about to move. */
  async isReady(): Promise<boolean> {
    const expected = this.nodes.all.filter(({ region }) => this.#balancer.regions.includes(region));
    if (!expected.every((node) => this.nodes.isReady(node))) return false;
    try {
      if (!(await this.manage('GET', '/readyz')).ok) return false;
      const { nodes, shards } = (await (await this.manage('GET', '/cluster')).json()) as NodeView;
      const live = nodes.filter(({ isLive, region }) => isLive && this.#balancer.regions.includes(region));
      return shards === 1 || (live.length >= expected.length && isSettled(live));
    } catch {
      return false;
    }
  }

  /** A request to the coordinator's management API. */
  manage(method: string, path: string, body?: unknown): Promise<Response> {
    return askCoordinator(credentialsPath(this.#folder, ADMIN), path, { method, body: JSON.stringify(body) });
  }

  /** The running processes and their current roles. */
  async processes(): Promise<ProcessRow[]> {
    const rows = await Promise.all(
      [this.nodes, this.postgres, this.etcd, this.patroniEtcd].flatMap((part) => part.rows()),
    );
    return rows.filter((row) => row !== undefined);
  }

  /** Stops each layer while the ones below it still run. */
  async close(): Promise<void> {
    this.workspace.isClosing = true;
    await this.nodes.stop();
    await Promise.all([this.#balancer.close(), this.postgres.stop()]);
    await Promise.all([this.etcd.stop(), this.patroniEtcd.stop()]);
    await this.workspace.close();
  }

  async #keptRegions(): Promise<readonly string[]> {
    const { start } = this.workspace.options.flags;
    const regions = await this.workspace.keep('regions', () => start.regions);
    const asked = { ...start, regions: start.regions.map((name) => spellingAmong(regions, name)) };
    for (const name of ['regions', 'write', 'consistency'] as const) {
      const kept = await this.workspace.keep(name, () => start[name]);
      if (start.given.includes(name) && !isDeepStrictEqual(kept, asked[name]))
        throw new ClusterError(`this cluster was created with ${flagOf(name)} "${kept}"; use another --data`);
    }
    return regions;
  }

  async #writeCredentials({ regions }: Endpoints, regionSpellings: readonly string[]): Promise<void> {
    const { values, start } = this.workspace.options.flags;
    const { requireSignIn } = values;
    const folder = this.#folder;
    // Drivers connect to the addresses that a node announces, and those must outlive the node.
    const endpoints = regions.map(({ name, endpoint }) => ({
      name,
      endpoint,
      apiPorts: this.#balancer.apiPortsOf(name),
    }));
    if ((await this.workspace.disk.list(folder)).includes(`${ADMIN}.json`)) {
      await renewCredentials(folder, endpoints, {
        key: values.key,
        leaseMs: values.lease,
        ...(requireSignIn !== undefined && { requireSignIn }),
      });
      return;
    }
    const directory = `etcd://${this.etcd.addresses.join(',')}`;
    await this.workspace.disk.removeTree(folder);
    await initCluster(
      {
        ...values,
        shards: values.shards ?? values.nodes,
        folder,
        directory,
        endpoints,
        start: { ...start, regionSpellings, regions: regions.map(({ name }) => name) },
        logDurability: 'majority',
      },
      this.workspace.options.logger,
    );
  }
}
