/** The program of a node that `orrery start` runs: one shard of one region, on the server's files. */

import {
  connectDirectory,
  type Directory,
  findRegion,
  shardState,
  writeRegions,
} from '../../account/index.ts';
import { createHttpRefusal } from '../../api/sql/index.ts';
import { assert, type Logger } from '../../base/index.ts';
import { environment } from '../../config/index.ts';
import {
  type ApiListeners,
  behindGlobalPorts,
  createLogger,
  endpointsFor,
  latencyOf,
  listenApis,
  listenSql,
  openTelemetry,
  regionHostOf,
} from '../../deployment/index.ts';
import { createMemoryLog } from '../../log/index.ts';
import type { EndedRequest } from '../../monitor/index.ts';
import {
  createServerRuntime,
  DataDirectoryError,
  DiskReserve,
  type LocalRegion,
  regionDamage,
  stackOf,
} from '../../region/index.ts';
import {
  createNodeDisk,
  guardMemory,
  isDiskFull,
  type Network,
  onParentGone,
  readFirstInputLine,
  unproxied,
} from '../../runtime/index.ts';
import { watchServerCertificate } from '../../server/index.ts';
import { AccountNode } from '../account-node.ts';
import type { AccountNodeOptions } from '../account-node-options.ts';
import { DIRECTORY_SERVICE } from '../coordinator-link.ts';
import { fileHome } from '../logs/log-home.ts';
import { NodeMemory } from '../node-memory.ts';
import { nodeParts } from '../node-parts.ts';
import type {
  Briefing,
  Listening,
  ListenOrder,
  NodeFailure,
  OpenOutcome,
  Supervision,
} from '../supervision.ts';
import { ANY_LOOPBACK_PORT, DAMAGED_DISK_EXIT, machineNetwork, type NodeLaunch } from './node-launch.ts';

/** Shards that open together on a full disk compete for the reserve, so a node tries for this long. */
const SHORT_OF_SPACE_MS = 4_000;
const REPORT_TIMEOUT_MS = 600_000;

class ChildNode {
  readonly #launch: NodeLaunch;
  readonly #runtime = createServerRuntime();
  readonly #disk = createNodeDisk();
  readonly #logger: Logger;
  readonly #listeners: { close(): Promise<void> }[] = [];
  #global: ApiListeners | undefined;
  #node: AccountNode | undefined;
  #briefing: Briefing | undefined;
  #state: 'opening' | 'open' | 'failed' = 'opening';
  #shortSinceMs: number | undefined;

  constructor(launch: NodeLaunch) {
    this.#launch = launch;
    this.#logger = createLogger(launch.logging, (line) => process.stderr.write(`${line}\n`));
  }

  async open(): Promise<void> {
    const runtime = this.#runtime;
    const { secret, supervisor, data, faults } = this.#launch;
    const telemetry = await openTelemetry(environment(), this.#logger, { isChild: true });
    if (telemetry !== undefined) this.#listeners.push(telemetry);
    const network = machineNetwork(runtime, secret);
    const [channel, { address }] = await Promise.all([
      network.connect(`${supervisor}/${DIRECTORY_SERVICE}`),
      network.open(ANY_LOOPBACK_PORT),
      new DiskReserve(this.#disk, data).spend('start'),
    ]);
    const account = await connectDirectory({ runtime, channel });
    // Without the directory, the node would miss new containers and failovers.
    void account.closed.then(() => process.exit(1));
    const node = await AccountNode.open(this.#nodeOptions(network, address, account));
    this.#node = node;
    node.seat.faults.apply(faults);
    this.#endGlobalMongoOnHandover(account);
    await node.listen({
      brief: (briefing) => this.#follow(node, briefing),
      listen: (order) => this.#listen(node, order).catch((error: unknown) => this.#failureOf(error)),
      endGlobal: (api) => this.#global?.dropStale(api),
      stop: () => this.#stop(node).finally(() => process.exit(0)),
    });
  }

  /**
   * The supervisor's `endGlobal` arrives later than the change of the account. In between, this region
   * would refuse a write, and then close the driver's monitor during the write's only retry. A region that
   * still writes waits for the supervisor: the global port stays with it until its successor has caught up.
   */
  #endGlobalMongoOnHandover(account: Directory): void {
    const isWriter = () => writeRegions(account.state).some(({ name }) => name === this.#launch.region);
    let wasWriter = isWriter();
    account.onChange(() => {
      if (wasWriter && !isWriter()) this.#global?.dropStale('mongo');
      wasWriter = isWriter();
    });
  }

  #nodeOptions(network: Network, address: string, account: Directory): AccountNodeOptions {
    const { region, shard, paths, data, keys, settings, operationTimeoutMs, supervisor } = this.#launch;
    const machine = { runtime: this.#runtime, disk: this.#disk, logger: this.#logger, region, settings };
    return {
      ...nodeParts({ ...machine, network, keys, operationTimeoutMs }),
      supervision: this.#supervision(account),
      address,
      data,
      // Clients learn of the regions' ports from the briefing.
      endpoints: [],
      apiPorts: {},
      log: createMemoryLog(machine),
      // The supervisor's management API decides whether faults are allowed.
      management: { requireSignIn: false, allowPublicKey: false, allowFaults: true },
      coordinator: () => supervisor,
      shardHome() {
        const origin = findRegion(account.state, region)?.origin;
        assert(origin !== undefined, 'a node opens a shard only for a region of the account');
        const warn = (line: string) => machine.logger.warn(`region ${region}: ${line}`, { region });
        const repair = { paths, state: shardState(account.state, shard), warn };
        const known = { paths, origin, shard };
        return fileHome({ ...machine, owner: address, root: paths.root, known, repair });
      },
      memory: new NodeMemory(),
      onFatal: this.#onProblem,
    };
  }

  #supervision(account: Directory): Supervision {
    const { shard, paths, host, latency, settings } = this.#launch;
    const ports = () => this.#briefing?.ports ?? [];
    return {
      shard,
      root: paths.root,
      // The supervisor fences a region by ending its processes.
      link: { account, lease: { isHeld: () => true }, close: async () => undefined },
      latencyMs: latencyOf(latency),
      shared: {
        endpoints: (origin) =>
          endpointsFor(ports(), origin, host, (name) => regionHostOf(account.state, settings, name)),
        apiAddressOf: (api, region) => ({ port: ports().find(({ name }) => name === region)?.apiPorts[api] }),
        isRegionDown: (region) => this.#briefing?.down.includes(region) === true,
        sharedClockMs: () => this.#runtime.nowMs(),
        cacheShares: () => account.state.regions.length * (account.state.shards?.length ?? 1),
      },
      onTerm: (region) => this.#onTerm(region),
      onProblem: this.#onProblem,
    };
  }

  #onTerm(region: LocalRegion): void {
    if (this.#briefing?.isAdmitted) region.admit();
    if (this.#state !== 'opening') return;
    this.#state = 'open';
    const [member] = this.#node?.members.live() ?? [];
    assert(member !== undefined, 'a node is the first of its own members');
    this.#report({ kind: 'open', member });
  }

  readonly #onProblem = (error: unknown): void => {
    if (error === undefined || this.#state === 'failed' || this.#mayRetry(error)) return;
    if (this.#state === 'opening') {
      this.#state = 'failed';
      this.#report(this.#failureOf(error));
      return;
    }
    // After a failed sync or a broken invariant, nothing in this process can be trusted.
    const { region } = this.#launch;
    this.#logger.error(`region ${region} stops: ${stackOf(error)}`, { region });
    process.exit(regionDamage(region, error) === undefined ? 1 : DAMAGED_DISK_EXIT);
  };

  /** A shard that has been open waits for room as long as it takes. */
  #mayRetry(error: unknown): boolean {
    if (!isDiskFull(error)) return false;
    this.#shortSinceMs ??= this.#runtime.monotonicMs();
    return this.#state === 'open' || this.#runtime.monotonicMs() - this.#shortSinceMs < SHORT_OF_SPACE_MS;
  }

  #report(outcome: OpenOutcome): void {
    const { supervisor, ticket } = this.#launch;
    // The supervisor may be busy for a long time, for example with a tenant.
    const reporting = this.#node?.peers.call(supervisor, 'report', { ticket, outcome }, REPORT_TIMEOUT_MS);
    reporting?.catch(() => process.exit(1));
  }

  #follow(node: AccountNode, briefing: Briefing): void {
    if (briefing.version <= (this.#briefing?.version ?? 0)) return;
    this.#briefing = briefing;
    // Apply the faults first, so that the links to new nodes have them from the start.
    node.seat.faults.apply(briefing.faults);
    node.members.adopt(briefing.members);
    const region = node.shards.get(this.#launch.shard)?.leased;
    if (briefing.isAdmitted && region?.isServing === false) region.admit();
  }

  async #listen({ router, slowLog }: AccountNode, { port, apis }: ListenOrder): Promise<Listening> {
    if (apis.tls.files !== undefined)
      watchServerCertificate(apis.tls, { runtime: this.#runtime, disk: this.#disk });
    const machine = { runtime: this.#runtime, logger: this.#logger };
    const sql = await listenSql(machine, {
      host: apis.host,
      port,
      tls: apis.tls,
      fastPath: apis.fastPath,
      isBehindProxy: true,
      regionHosts: this.#launch.settings.regionHosts,
      handler: (request) => router.handle(unproxied(request)),
      refuse: createHttpRefusal(this.#runtime),
    });
    const onUnserved = (request: EndedRequest | undefined) => slowLog.requests.count(request);
    const regional = await listenApis(apis, router.apis, { onUnserved });
    const global = await listenApis(behindGlobalPorts(apis), router.apis, { onUnserved });
    this.#global = global;
    this.#listeners.push(sql, regional, global);
    const globalApiPorts = { ...regional.ports, ...global.ports };
    return { kind: 'listening', port: sql.port, apiPorts: regional.ports, globalApiPorts };
  }

  async #stop(node: AccountNode): Promise<void> {
    await Promise.all(this.#listeners.map((listener) => listener.close()));
    await node.stop();
  }

  #failureOf(error: unknown): NodeFailure {
    const damage = regionDamage(this.#launch.region, error);
    if (damage !== undefined) return { kind: 'damaged', finding: damage.finding };
    if (error instanceof DataDirectoryError) return { kind: 'failed', message: error.message };
    const { code, port } = Object(error) as { code?: string; port?: number };
    const hasCause = code !== undefined && port !== undefined;
    return { kind: 'failed', message: stackOf(error), ...(hasCause && { cause: { code, port } }) };
  }
}

// A terminal signals the whole process group. The supervisor stops its nodes in order.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK']) process.on(signal, () => undefined);
// A closed terminal or pipe must not end a node.
process.stderr.on('error', () => undefined);
// A rejection ends the process.
void readFirstInputLine().then((line) => {
  const launch = JSON.parse(line) as NodeLaunch;
  onParentGone(() => process.exit(0));
  guardMemory(launch.memory);
  return new ChildNode(launch).open();
});
