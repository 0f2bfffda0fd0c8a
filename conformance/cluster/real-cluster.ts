import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { loggerOf } from '../../src/base/index.ts';
import { LocalCluster } from '../../src/cluster/index.ts';
import { readClusterFlags, UP_OPTIONS } from '../../src/config/index.ts';

export const ENTRY = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));
export const REGIONS = ['A', 'B', 'C'];
/** run.sh has made the bridge `regions` with this address. */
const HAS_NAMESPACES = process.env.CLUSTER_NAMESPACES === '1';
export const HOST = HAS_NAMESPACES ? '10.77.0.1' : '127.0.0.1';

/** Polls for two minutes, and returns the first truthy result. */
export async function until<T>(find: () => T | Promise<T>): Promise<NonNullable<T>> {
  for (const deadline = Date.now() + 120_000; Date.now() < deadline; await sleep(200)) {
    const found = await find();
    if (found) return found;
  }
  throw new Error(`gave up waiting for ${find}`);
}

const THIS_BUILD = { LocalCluster, readClusterFlags, UP_OPTIONS, entry: ENTRY };

/** The same parts of another built checkout, so that its own code creates the account. */
async function loadBuild(folder: string): Promise<typeof THIS_BUILD> {
  const cluster = ['cluster/index.js', 'server/cluster/exports.js']
    .map((path) => `${folder}/dist/${path}`)
    .find((path) => existsSync(path));
  if (cluster === undefined) throw new Error(`${folder} is no built checkout of a release with clusters`);
  const config = await import(`${folder}/dist/config/index.js`);
  return { ...config, ...(await import(cluster)), entry: `${folder}/dist/cli/main.js` };
}

/** The cluster of `orrery cluster up`, with a namespace for each region and a relay before each node's log. */
export class RealCluster {
  readonly path = mkdtempSync(`${tmpdir()}/orrery-cluster-`);
  /** Nodes whose traffic to PostgreSQL is held back, and delivered late. */
  readonly cutFromLog = new Set<string>();
  local;
  /** The ready line. Its load balancers reach the nodes only with `sharesLoopback`. */
  ready;
  readonly #hasSites: boolean;
  readonly #regions: string[];
  readonly #patroni: string | undefined;
  readonly #holders: ChildProcess[] = [];
  readonly #relays: Server[] = [];

  /** `regions` are the first of `REGIONS`. */
  constructor(regions = REGIONS, { sharesLoopback = false, patroni = undefined } = {}) {
    this.#patroni = patroni;
    this.#hasSites = HAS_NAMESPACES && !sharesLoopback;
    this.#regions = regions;
  }

  /** `release` is the absolute path of a built checkout to start in place of this one. */
  async start(flags: string[], release?: string, env = {}): Promise<void> {
    const build = release === undefined ? THIS_BUILD : await loadBuild(release);
    this.local = new build.LocalCluster({
      flags: build.readClusterFlags(
        build.UP_OPTIONS,
        [],
        [`--data=${this.path}`, '--port=0', `--regions=${this.#regions}`, ...flags],
        env,
      ),
      env: process.env,
      entry: build.entry,
      logger: loggerOf(() => undefined),
      postgresHost: HOST,
      patroni: this.#patroni,
      sites: this.#hasSites
        ? await Promise.all(this.#regions.map((_name, index) => this.#site(index)))
        : undefined,
      detour: (node, addresses) => Promise.all(addresses.map((address) => this.#relay(node, address))),
    });
    this.ready = await this.local.start();
  }

  /** The nodes, with the roles that the coordinator knows of. */
  async nodes() {
    const { coordinator, nodes } = await until(() =>
      this.local.manage('GET', '/cluster').then(
        (response) => response.ok && response.json(),
        () => undefined,
      ),
    );
    return this.local.nodes.all.map((node) => ({
      ...node,
      pid: this.local.workspace.programs.get(node.name).pid,
      isCoordinator: node.address === coordinator,
      isRegistrar: nodes.some(
        ({ address, registrar, isLive }) => address === node.address && isLive && registrar === 'acting',
      ),
      held: nodes.find(({ address }) => address === node.address)?.holdings?.held ?? [],
      isLeader: nodes.some(
        ({ address, leads, isLive }) => address === node.address && isLive && leads.length > 0,
      ),
    }));
  }

  async rows(kind: 'etcd' | 'postgres') {
    return (await Promise.all(this.local[kind].rows())).filter(Boolean);
  }

  /** Kills processes as a power cut would, a PostgreSQL server with its Patroni. Returns their restart. */
  async kill(victims: { name: string; kind?: string; pid?: number }[]): Promise<() => void> {
    const programs = victims.map(({ name }) => this.local.workspace.programs.get(name));
    await Promise.all(programs.map((program) => program.stop('SIGKILL')));
    for (const { kind, pid } of victims) if (kind === 'postgres') process.kill(pid, 'SIGKILL');
    return () => programs.map((program) => program.start());
  }

  /** Without its link a dead region does not even refuse connections. */
  setLink(region: string, state: 'up' | 'down'): void {
    if (HAS_NAMESPACES)
      execFileSync('ip', ['link', 'set', `site${this.#holders[REGIONS.indexOf(region)].pid}`, state]);
  }

  async close({ keepsFiles }: { keepsFiles: boolean }): Promise<void> {
    this.cutFromLog.clear();
    await this.local?.close();
    for (const relay of this.#relays) relay.close();
    for (const holder of this.#holders) holder.kill();
    if (HAS_NAMESPACES) execFileSync('ip', ['neighbour', 'flush', 'dev', 'regions']);
    if (keepsFiles) process.stderr.write(`the logs are in ${this.path}/logs\n`);
    else rmSync(this.path, { recursive: true, force: true });
  }

  async #site(index: number) {
    const holder = spawn('unshare', ['--net', 'sh', '-c', 'echo; exec cat']);
    this.#holders.push(holder);
    await once(holder.stdout, 'data');
    const [host, link] = [`10.77.0.${10 + index}`, `site${holder.pid}`];
    const enter = `--net=/proc/${holder.pid}/ns/net`;
    const outside = `link add name ${link} type veth peer name wan netns ${holder.pid}\nlink set ${link} master regions up\n`;
    execFileSync('ip', ['-batch', '-'], { input: outside });
    const inside = `link set lo up\nlink set wan up\naddress add ${host}/24 dev wan\n`;
    execFileSync('nsenter', [enter, 'ip', '-batch', '-'], { input: inside });
    return { host, launcher: ['nsenter', enter] };
  }

  async #relay(node: string, address: string): Promise<string> {
    const pump = async (from, to) => {
      for await (const chunk of from) {
        while (this.cutFromLog.has(node)) await sleep(50);
        to.write(chunk);
      }
    };
    const relay = createServer({ noDelay: true }, (client) => {
      const server = connect({ host: HOST, port: Number(address.split(':')[1]), noDelay: true });
      for (const [from, to] of [
        [client, server],
        [server, client],
      ]) {
        from.on('error', () => undefined);
        void Promise.allSettled([pump(from, to)]).then(() => to.end());
      }
    });
    this.#relays.push(relay);
    await once(relay.listen(0, HOST), 'listening');
    return `${HOST}:${relay.address().port}`;
  }
}
