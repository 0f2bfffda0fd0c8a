import { GLOBAL_CASSANDRA_PORT, MANAGEMENT_PORT, PORTS, TENANT_PORTS } from './addresses.ts';
import { Balancer } from './balancer.ts';
import type { Layout } from './cluster-layout.ts';

const LOOPBACK = '127.0.0.1';
const CHECK_MS = 500;

/** A node's JSON answer, or undefined if it gives none or refuses. */
export async function probe(host: string, port: number, path: string) {
  try {
    const response = await fetch(`http://${host}:${port}${path}`, { signal: AbortSignal.timeout(10_000) });
    const text = await response.text();
    return response.ok ? { body: text.startsWith('{') ? JSON.parse(text) : text } : undefined;
  } catch {
    return undefined;
  }
}

/** What docs/operating/cluster.md puts before the nodes: a balancer for each region, and a global name. */
export class ClusterFront {
  /** A read region that merely starts sooner than the write region gets no clients of the global name. */
  isStarting = true;
  readonly #layout: Layout;
  readonly #regional = new Balancer();
  readonly #global = new Balancer();
  #checking: Promise<readonly string[]> | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(layout: Layout) {
    this.#layout = layout;
  }

  /** Enters the ports of the global endpoint and of management into the layout. */
  async open(): Promise<void> {
    const { sites, ports } = this.#layout;
    for (const { host, nodes } of sites)
      for (const port of [...Object.values(PORTS), GLOBAL_CASSANDRA_PORT, ...TENANT_PORTS])
        await this.#regional.forward({ host, port }, () => nodes, port);
    const listen = async (balancer: Balancer, name: string, hosts, port: number) => {
      ports[name] = await balancer.forward({ host: LOOPBACK, port: ports[name] ?? 0 }, hosts, port);
    };
    for (const [api, port] of Object.entries({ ...PORTS, cassandra: GLOBAL_CASSANDRA_PORT }))
      await listen(this.#global, api, () => this.#check(), port);
    await listen(this.#regional, 'management', () => sites.flatMap(({ nodes }) => nodes), MANAGEMENT_PORT);
    this.#timer = setInterval(() => this.#global.isIdle || this.#check(), CHECK_MS);
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all([this.#regional.close(), this.#global.close()]);
  }

  #check(): Promise<readonly string[]> {
    this.#checking ??= this.#foremost().finally(() => {
      this.#checking = undefined;
    });
    return this.#checking;
  }

  /**
   * The nodes of the first region by priority that is writable, or in an outage of the first that is ready. As
   * behind a DNS name, clients keep their connections to any region that answers. Nodes end those that must move.
   */
  async #foremost(): Promise<readonly string[]> {
    const { sites } = this.#layout;
    const view = await probe(sites[0].nodes[0], MANAGEMENT_PORT, '/cluster');
    const ranked = view?.body.regions.map((name) => sites.find((site) => site.name === name)) ?? sites;
    const [readOnly, unready]: string[][][] = [[], []];
    const leadTo = (nodes: readonly string[]) => {
      this.#global.drop((host, port) => port !== GLOBAL_CASSANDRA_PORT && unready.flat().includes(host));
      return nodes;
    };
    for (const { nodes } of ranked) {
      if (await anyPasses(nodes, '/writable')) return leadTo(nodes);
      ((await anyPasses(nodes, '/ready')) ? readOnly : unready).push(nodes);
    }
    if (this.isStarting) return [];
    return readOnly.length > 0 ? leadTo(readOnly[0]) : (ranked[0] ?? sites[0]).nodes;
  }
}

async function anyPasses(nodes: readonly string[], path: string): Promise<boolean> {
  for (const host of nodes) if (await probe(host, PORTS.sql, path)) return true;
  return false;
}
