/** The real MongoDB, Cassandra, Gremlin and Table APIs over simulated regions. */
import { expect } from 'vitest';
import type { DatabaseRecord } from '../../src/account/index.ts';
import type { ApiContext, ApiName, Statement, StatementResult } from '../../src/api/protocol/index.ts';
import type { Settings } from '../../src/base/index.ts';
import { RequestForwarder } from '../../src/engine/index.ts';
import { API_LOADERS, type Region, RegionApis } from '../../src/region/index.ts';
import type { AcceptConnection, HttpRequest, HttpResponse } from '../../src/runtime/index.ts';
import type { SeededRandom } from '../simulation/environment/seeded-random.ts';
import { MemoryConnection } from './memory-connection.ts';
import { RegionDeployment, type RegionDeploymentOptions } from './region-deployment.ts';

export const USER = 'tested';
export const KEYS = { primary: btoa('the primary key'), primaryReadOnly: btoa('the read-only key') };

/** One API in one region, until that region crashes. */
export interface ApiEndpoint {
  readonly region: string;
  readonly engine: Region['engine'];
  readonly runtime: Region['runtime'];
  readonly noteFeedRead: RegionApis['noteFeedRead'];
  nowMs(): number;
  /** As when the node begins to stop. */
  release(): void;
  /** As before a node releases its clients. */
  handOver(): Promise<void>;
  /** `port` is the one that the client has dialed. */
  connect(port?: number): MemoryConnection;
  readonly accept: AcceptConnection;
  handle(request: HttpRequest): Promise<HttpResponse>;
  runStatement(statement: Statement): Promise<StatementResult>;
}

type Chosen = (database: DatabaseRecord) => boolean;

/** Lets each chosen database keep all its writes local, from its creation on. */
function mergeAll({ directory }: RegionDeployment, isChosen: Chosen): void {
  const merge = (rid: string) =>
    directory
      .execute({ kind: 'setHome', rid, region: false })
      .then(() => directory.execute({ kind: 'endHomeChange', isCancelled: false }))
      // The database may be gone, and another change may have ended this one.
      .catch((error) => expect(['NotFound', 'Conflict']).toContain(error.code));
  directory.onChange((_, previous, { databases }) => {
    for (const { rid } of databases?.put?.filter(isChosen) ?? [])
      if (previous.databases[rid] === undefined) void merge(rid);
  });
  for (const { rid } of Object.values(directory.state.databases).filter(isChosen)) void merge(rid);
}

/**
 * Regions A, B and C, all writable. With `merge`, their conditions can race. Time passes only inside
 * `regions.until` and `regions.run`.
 */
export async function openApiDeployment(
  names: ApiName | readonly ApiName[],
  options: RegionDeploymentOptions & {
    settings?: Settings;
    context?: Partial<ApiContext>;
    merge?: boolean | Chosen;
  } = {},
) {
  // Simulated time must not wait for a module to load.
  const loaders = {};
  for (const api of [names].flat()) {
    const create = await API_LOADERS[api]();
    loaders[api] = async () => create;
  }
  const regions = await RegionDeployment.open({ multipleWriteRegions: true, ...options });
  if (options.merge) mergeAll(regions, options.merge === true ? () => true : options.merge);
  const running = new Map<Region, RegionApis>();
  const apisOf = (region: Region) =>
    new RegionApis({
      engine: region.engine,
      runtime: region.runtime,
      forwarder: new RequestForwarder({ runtime: region.runtime, engine: region.engine, own: region.engine }),
      settings: options.settings,
      wireForms: region.wireForms,
      runner: regions.runnerOf(region.name),
      silencesMs: () => region.silences(),
      apiAddressOf: (_api, name) => ({ port: 1 + regions.names.indexOf(name) }),
      ...options.context,
      loaders,
      keys: () => KEYS,
      admits: () => regions.isUp(region.name),
      onFault: (error) => running.has(region) && regions.failures.push(error),
    });
  // A region answers forwarded requests before any client has reached it.
  regions.onOpen = (region) => running.set(region, apisOf(region));
  for (const name of regions.names) regions.onOpen(regions.region(name));
  const endpoint = (name: string, api = [names].flat()[0]): ApiEndpoint => {
    const region = regions.region(name);
    const apis = running.get(region) ?? apisOf(region);
    running.set(region, apis);
    return {
      region: name,
      engine: region.engine,
      runtime: region.runtime,
      nowMs: () => region.runtime.nowMs(),
      connect: (port) => new MemoryConnection((connection) => apis.accept(api, connection), port),
      accept: (connection) => apis.accept(api, connection),
      handle: async (request) => apis.handle(api, request),
      release: () => apis.release(),
      handOver: () => apis.handOver(),
      noteFeedRead: apis.noteFeedRead,
      runStatement: (statement) => apis.runStatement(api, statement),
    };
  };
  const crash = (name: string) => {
    running.get(regions.region(name))?.close();
    running.delete(regions.region(name));
    regions.crash(name);
  };
  return { regions, endpoint, crash };
}

type ApiDeployment = Awaited<ReturnType<typeof openApiDeployment>>;

export interface ApiWorkload<Client, View> {
  readonly api: ApiName;
  readonly merge?: boolean;
  /** Connects and signs in. Called again after a failed step. */
  connect(endpoint: ApiEndpoint): Client | Promise<Client>;
  /** Runs once, in the first region, before any fault. */
  setUp(client: Client): Promise<unknown>;
  /** One operation. A rejection means an unknown outcome; a failed `expect` fails the run. */
  step(client: Client, random: SeededRandom, region: string): Promise<unknown>;
  /** Everything that the region holds, in a fixed order. */
  read(client: Client): Promise<View>;
}

const STEP_TIMEOUT_MS = 6_000;
const FAULT_ROUNDS = 6;

/**
 * Runs a client in each region under cuts and crashes, heals, and checks that the regions converge.
 * Returns their common view, which the caller checks against the acknowledged operations.
 */
export async function runApiWorkload<Client, View>(
  seed: number,
  workload: ApiWorkload<Client, View>,
): Promise<View> {
  const deployment = await openApiDeployment(workload.api, {
    seed,
    merge: workload.merge,
    link: { jitterMs: 15 },
  });
  const { regions } = deployment;
  const connect = async (name: string) => workload.connect(deployment.endpoint(name));
  await regions.until(connect('A').then((client) => workload.setUp(client)));
  await regions.run(2_000);
  const steps = { completed: 0, failed: 0, lastError: undefined };
  let isOver = false;
  const runClient = async (name: string) => {
    const random = regions.random.split(`client ${name}`);
    let client: Promise<Client> | undefined;
    while (!isOver) {
      await regions.runtime.sleep(50 + 200 * random.next(), 'think time');
      if (!regions.isUp(name)) continue;
      client ??= connect(name);
      const timeout = regions.runtime.sleep(STEP_TIMEOUT_MS, 'timeout').then(() => Promise.reject('timeout'));
      try {
        await Promise.race([client.then((ready) => workload.step(ready, random, name)), timeout]);
        steps.completed++;
      } catch (error) {
        if (error?.name === 'AssertionError') regions.failures.push(error);
        steps.failed++;
        steps.lastError = error;
        client = undefined;
      }
    }
  };
  const clients = Promise.all(regions.names.map(runClient));
  await injectFaults(deployment);
  isOver = true;
  await regions.until(clients);
  await regions.run(30_000);
  const reads = regions.names.map((name) => connect(name).then((client) => workload.read(client)));
  const [view, ...others] = await regions.until(Promise.all(reads));
  await regions.close();
  expect(regions.failures).toEqual([]);
  expect(steps.completed, `too many steps failed: ${steps.lastError}`).toBeGreaterThan(3 * steps.failed);
  for (const other of others) expect(other).toEqual(view);
  return view;
}

/** Each round isolates a region; every second round also crashes one. */
async function injectFaults({ regions, crash }: ApiDeployment): Promise<void> {
  const random = regions.random.split('faults');
  const wait = () => regions.run(200 + 1_000 * random.next());
  for (let round = 0; round < FAULT_ROUNDS; round++) {
    regions.isolate(random.pick(regions.names));
    await wait();
    if (round % 2 === 1) {
      const name = random.pick(regions.names);
      crash(name);
      await wait();
      await regions.start(name);
    }
    regions.heal();
    await wait();
  }
}
