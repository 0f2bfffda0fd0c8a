import { createHmac } from 'node:crypto';
import { expect } from 'vitest';
import {
  type AccountPlan,
  applyCommand,
  initialAccountState,
  logAccount,
} from '../../../src/account/index.ts';
import { loggerOf } from '../../../src/base/index.ts';
import {
  ClusterNode,
  COORDINATOR_LEASE_MS,
  createNodeManagement,
  isSettled,
  remoteHome,
} from '../../../src/cluster/index.ts';
import { createRoutedEngine } from '../../../src/engine/index.ts';
import { createMemoryLog, ObjectEngine } from '../../../src/log/index.ts';
import type { ItemClient } from '../../kit/cluster-history.ts';
import { SeededRandom } from '../environment/seeded-random.ts';
import { SimulatedDisk } from '../environment/simulated-disk.ts';
import { PERFECT_LINK, SimulatedNetwork } from '../environment/simulated-network.ts';
import { SimulatedRuntime } from '../environment/simulated-runtime.ts';
import { SimulatedStore } from '../environment/simulated-store.ts';
import { Trace } from '../environment/trace.ts';
import { SimulatedEngine } from './simulated-engine.ts';
import type { SimulatedObjects } from './simulated-objects.ts';

export const REGIONS = ['A', 'B', 'C'];
/** A node's name begins with its region. */
export const NODES = REGIONS.flatMap((region) => [`${region}1`, `${region}2`]);
export const KEY = btoa('the key');
export const DOCS = '/dbs/d/colls/c/docs';

/** Real nodes over a simulated network, a simulated log engine for each region, and one for the directory. */
export class SimulatedCluster {
  readonly random: SeededRandom;
  readonly runtime: SimulatedRuntime;
  readonly network: SimulatedNetwork;
  readonly directory: SimulatedEngine;
  readonly logs: Record<string, SimulatedEngine>;
  /** The further log groups: by name, then by region. */
  readonly groups: Record<string, Record<string, SimulatedEngine>>;
  /** The nodes that `play` starts. */
  readonly nodes: string[];
  readonly running = new Map();
  readonly lines: string[] = [];
  readonly settings = { strict: false, cors: [], checkpointBytes: 8_000 };
  readonly management = { requireSignIn: false, allowPublicKey: false, allowFaults: false };
  readonly fatal: unknown[] = [];
  /** The `--zone` of each node that has one. */
  readonly zones: Record<string, string> = {};
  /** The time over which `play` starts the nodes. */
  startMs = 1_500;
  clientTimeoutMs = 8_000;
  /** Plants a bug in the home of a shard's log. */
  tamper = (home, _stream: string, _address: string) => home;
  /** The `--objects` of the nodes that start from now on. */
  objects: SimulatedObjects | undefined;
  readonly #disks = new Map();
  readonly #account;
  readonly #sharedThroughput: number | undefined;
  /** The account's name for the region of a letter. */
  readonly #nameOf: (letter: string) => string;
  /** The headers of the requests that a node has passed on to another region. */
  readonly #passedOn = new WeakSet();
  #lives = 0;

  constructor(
    seed: number,
    level = 'Session',
    {
      shards = 1,
      nodes = NODES,
      features,
      names = {},
      logGroups = [],
      sharedThroughput,
      ...plan
    }: Partial<AccountPlan> & {
      shards?: number;
      nodes?: string[];
      features?: string[];
      names?: Record<string, string>;
      logGroups?: string[];
      /** The RU/s of the database, which the container then shares. */
      sharedThroughput?: number;
    } = {},
  ) {
    this.nodes = nodes;
    this.#sharedThroughput = sharedThroughput;
    this.#nameOf = (letter) => names[letter] ?? letter;
    this.random = new SeededRandom(seed);
    this.runtime = new SimulatedRuntime({ random: this.random.split('runtime'), trace: new Trace() });
    this.network = new SimulatedNetwork({ runtime: this.runtime, random: this.random.split('network') });
    this.network.setAllLinks({ ...PERFECT_LINK, delayMs: 2, jitterMs: 10 });
    const engine = (name: string) => new SimulatedEngine(this.runtime, this.random.split(`engine ${name}`));
    this.directory = engine('directory');
    this.logs = Object.fromEntries([...REGIONS, 'D'].map((region) => [region, engine(region)]));
    this.groups = Object.fromEntries(
      logGroups.map((group) => [
        group,
        Object.fromEntries(REGIONS.map((region) => [region, engine(`${region} ${group}`)])),
      ]),
    );
    const consistency = { level, stalenessOperations: 100_000, stalenessSeconds: 300 };
    this.#account = initialAccountState({
      id: 'tested',
      tokenSecret: 'secret',
      regions: REGIONS.map(this.#nameOf),
      multipleWriteRegions: level !== 'Strong',
      consistency,
      ...plan,
    });
    if (features) this.#account = { ...this.#account, features };
    if (shards > 1) this.#account = applyCommand(this.#account, { kind: 'addShards', count: shards }).state;
  }

  /** Starts the nodes in a random order, creates a container, and plays `story` in simulated time. */
  async play(story: () => Promise<void>): Promise<void> {
    let isDone = false;
    const playing = this.#setUp().then(story);
    void Promise.allSettled([playing]).then(() => {
      isDone = true;
    });
    await this.runtime.run({ untilMs: 900_000, isDone: () => isDone });
    if (process.env.ORRERY_SIM_LOG) process.stderr.write(`${this.lines.join('\n')}\n`);
    expect(this.fatal).toEqual([]);
    expect(isDone, 'the story ends').toBe(true);
    await playing;
  }

  async #setUp(): Promise<void> {
    const runtime = this.runtime.forRegion('init');
    const engine = this.directory.connect(runtime, 'directory');
    const { log } = await remoteHome({
      runtime,
      engine,
      owner: 'init',
      leaseMs: COORDINATOR_LEASE_MS,
    }).poll();
    await logAccount(log, this.#account);
    await log.close();
    await Promise.all(
      this.nodes.map((name) => this.sleep(this.random.between(0, this.startMs)).then(() => this.start(name))),
    );
    await this.until(() => this.nodes.every((name) => this.running.get(name).node.isReady));
    // A new container avoids the shards whose leaders the coordinator has not heard of.
    await this.until(() => {
      if (this.#account.shards === undefined) return true;
      const { account, members } = this.running.get(this.coordinator)?.node ?? {};
      return account?.regions.every(
        ({ name, origin }) =>
          !this.nodes.some((node) => this.#nameOf(node[0]) === name) ||
          (account.shards ?? []).every((_, shard) => members.leaderOf(origin, shard)),
      );
    });
    const offer = (rate) => rate && { 'x-ms-offer-throughput': String(rate) };
    const shared = offer(this.#sharedThroughput);
    expect((await this.request('A1', 'POST', '/dbs', { id: 'd' }, shared)).body).toMatchObject({ id: 'd' });
    const made = await this.request(
      'A1',
      'POST',
      '/dbs/d/colls',
      {
        id: 'c',
        partitionKey: { paths: ['/id'] },
      },
      shared ? {} : offer(6_000 * (this.#account.shards?.length ?? 0)),
    );
    expect(made.status, made.body?.message).toBe(201);
  }

  sleep(ms: number): Promise<void> {
    return this.runtime.sleep(ms, 'story');
  }

  note(line: string): void {
    this.lines.push(`${Math.round(this.runtime.elapsedMs)} ${line}`);
  }

  /** Returns the milliseconds that it took. */
  async until(isDone: () => unknown): Promise<number> {
    const startMs = this.runtime.elapsedMs;
    while (!(await isDone())) {
      expect(this.runtime.elapsedMs - startMs, `waiting for ${isDone}`).toBeLessThan(60_000);
      await this.sleep(100);
    }
    return this.runtime.elapsedMs - startMs;
  }

  /** What a node is started with unless the story says otherwise. */
  groupsOf(name: string): Record<string, SimulatedEngine> {
    return Object.fromEntries(
      Object.entries(this.groups).map(([group, engines]) => [group, engines[name[0]]]),
    );
  }

  async start(
    name: string,
    { seed = (_copy) => undefined, engine = this.logs[name[0]], groups = this.groupsOf(name) } = {},
  ): Promise<void> {
    const runtime = this.runtime.forRegion(name, { life: ++this.#lives });
    runtime.setDrift(this.random.between(-10_000, 10_000));
    const { medium, stores = new Map() } = this.#disks.get(name) ?? {};
    const log = createMemoryLog({ runtime, medium });
    this.#disks.set(name, { medium: log.medium, stores });
    const address = `${name}:1`;
    const logger = loggerOf((line) => this.note(`${name}: ${line}`));
    const storage = this.objects?.connect(runtime, logger);
    const homeIn = (server: SimulatedEngine, stream: string, leaseMs: number) => {
      const database = server.connect(runtime, stream);
      const engine =
        storage && server !== this.directory ? new ObjectEngine(database, storage, stream) : database;
      return remoteHome({ runtime, engine, owner: address, leaseMs });
    };
    const tenants = new Map();
    const storeMemory = new Map();
    const disk = new SimulatedDisk({ random: this.random.split(`disk ${this.#lives}`) }).mount(runtime);
    // Each store has a disk of its own, but a node finds their folders on this one.
    const listFiles = disk.list.bind(disk);
    disk.list = async (folder) => [
      ...(await listFiles(folder)),
      ...[...stores.keys()].flatMap((path) =>
        path.startsWith(`${folder}/`) ? path.slice(folder.length + 1).split('/')[0] : [],
      ),
    ];
    const host = await ClusterNode.open({
      shared: {
        runtime,
        region: this.#nameOf(name[0]),
        network: this.network.forRegion(runtime),
        disk,
        logger,
        keys: { primary: KEY },
        settings: this.settings,
        operationTimeoutMs: 5_000,
      },
      clusterId: 'simulated',
      zone: this.zones[name],
      address,
      listenAddress: address,
      endpoints: [{ name: this.#nameOf(name[0]), endpoint: `http://${name[0]}/` }],
      apiPorts: {},
      data: name,
      log,
      seed,
      async openTenantFront(plan, node) {
        tenants.set(plan.name, node);
        const close = async () => void tenants.delete(plan.name);
        return { endpoint: `http://${name[0]}:${plan.slot + 1}/`, apiPorts: {}, onRouteChange() {}, close };
      },
      management: { ...this.management },
      directoryHome: homeIn(this.directory, 'directory', COORDINATOR_LEASE_MS),
      shardHome: (stream) => this.tamper(homeIn(engine, stream, 2_000), stream, address),
      logGroups: new Map(
        Object.entries(groups).map(([group, server]) => [group, (stream) => homeIn(server, stream, 2_000)]),
      ),
      canGrow: true,
      openStore: async (path, memory) => {
        storeMemory.set(path, memory);
        if (!stores.has(path)) stores.set(path, new SimulatedStore(this.random.split(path)));
        return stores.get(path).open(runtime);
      },
      dropStore: async (path) => void stores.delete(path),
      onFatal: (reason) => this.fatal.push(reason),
    });
    const { peers } = host.main;
    const call = peers.call.bind(peers);
    peers.call = (to, kind, argument, timeoutMs) => {
      if (kind === 'request' && to[0] !== name[0]) this.#passedOn.add(argument.request.headers);
      return call(to, kind, argument, timeoutMs);
    };
    this.running.set(name, { host, node: host.main, tenants, machine: runtime, log, stores, storeMemory });
  }

  crash(name: string, { losesDisk = false } = {}): void {
    const { machine, log } = this.running.get(name);
    this.running.delete(name);
    machine.halt();
    log.powerLoss(this.random.pick(['lost', 'torn', 'kept']));
    this.network.crash(machine);
    if (losesDisk) this.#disks.delete(name);
  }

  leader(region: string, shard = 0): string | undefined {
    return [...this.running].find(
      ([name, { node }]) => name[0] === region && node.shards.get(shard)?.leased,
    )?.[0];
  }

  /** Whether every shard has reached its place among the running nodes. */
  isSettled(): boolean {
    return isSettled([...this.running.values()].map(({ node }) => node.members.all()[0]));
  }

  get coordinator(): string {
    return this.directory.streams.get('directory').head.owner.split(':')[0];
  }

  /** The running nodes of a region that act as its registrar. */
  registrars(region: string): string[] {
    const acts = (name: string) => this.running.get(name).node.members.all()[0].registrar === 'acting';
    return [...this.running.keys()].filter((name) => name[0] === region && acts(name));
  }

  /** Whether each region has one registrar, and each node counts exactly the running ones as live. */
  hasMembersInStep(): boolean {
    const expected = `${[...this.running.keys()].map((name) => `${name}:1`).sort()}`;
    return [...this.running].every(([name, { node }]) => {
      const live = node.members.live().map(({ address }) => address);
      return `${live.sort()}` === expected && this.registrars(name[0]).length === 1;
    });
  }

  /** Cuts the links between two sets of nodes. Returns the cure. */
  cut(names: string[], others: string[]): () => void {
    const links = names.flatMap((one) =>
      others.flatMap((other) => [
        [one, other],
        [other, one],
      ]),
    );
    for (const [from, to] of links) this.network.cut(from, to);
    return () => {
      for (const [from, to] of links) this.network.heal(from, to);
    };
  }

  /** Cuts nodes from all others and from the directory. Returns the cure. */
  isolate(names: string[]): () => void {
    const others = this.nodes.filter((name) => !names.includes(name));
    const heal = this.cut(names, others);
    for (const name of names) this.directory.cut.add(name);
    return () => {
      heal();
      for (const name of names) this.directory.cut.delete(name);
    };
  }

  /** An engine on the node that reaches every shard over the wire; with one shard, the leader's own. */
  engine(name: string) {
    const { node, machine: runtime } = this.running.get(name);
    const { directory, peers } = node;
    if (directory.state.shards === undefined)
      return this.running.get(this.leader(name[0])).node.shards.get(0).leased.region.engine;
    const send = async (region, call) =>
      this.leader(region, call.shard) === undefined
        ? 'unreached'
        : peers.call(`${this.leader(region, call.shard)}:1`, 'operate', call, 6_000).catch(() => 'unknown');
    const transport = { isLocal: () => false, send };
    return createRoutedEngine({ runtime, region: name[0], directory, transport, operationTimeoutMs: 5_000 });
  }

  client(name: string): ItemClient {
    const keyed = (id: string) => ({ 'x-ms-documentdb-partitionkey': JSON.stringify([id]) });
    let last: { status: number; body?; isPassedOn?: boolean } | undefined;
    return {
      upsert: async (item) => {
        const headers = { ...keyed(item.id), 'x-ms-documentdb-is-upsert': 'true' };
        last = await this.request(name, 'POST', DOCS, item, headers);
        return last.status;
      },
      read: async (id) => {
        last = await this.request(name, 'GET', `${DOCS}/${id}`, undefined, keyed(id));
        return { status: last.status, value: last.body?.value };
      },
      wasPassedOn: () => last?.isPassedOn === true,
    };
  }

  async items(name: string) {
    const items = [];
    let continuation: string | undefined;
    do {
      const page = await this.request(name, 'GET', DOCS, undefined, {
        'x-ms-max-item-count': '1000',
        'x-ms-continuation': continuation,
      });
      expect(page.status, `listing at ${name}`).toBe(200);
      items.push(...page.body.Documents);
      continuation = page.headers.find((_value, index) => page.headers[index - 1] === 'x-ms-continuation');
    } while (continuation !== undefined);
    return items;
  }

  /** As admin.json, unless `more` names a `peer`. */
  manage(name: string, method: string, target: string, body?: object, more = {}) {
    return this.#send(name, createNodeManagement, { method, target, headers: {}, body, ...more }, 60_000);
  }

  request(
    name: string,
    method: string,
    target: string,
    body?: object,
    more = {},
    { key = KEY, peer = undefined, tenant = undefined, secure = false } = {},
  ) {
    const date = new Date(this.running.get(name)?.machine.nowMs() ?? 0).toUTCString();
    const parts = target.split('/').slice(1);
    const type = parts.length % 2 === 1 ? parts.pop() : parts.at(-2);
    const text = `${method.toLowerCase()}\n${type}\n${parts.join('/')}\n${date.toLowerCase()}\n\n`;
    const signature = createHmac('sha256', Buffer.from(key, 'base64')).update(text).digest('base64');
    const authorization = encodeURIComponent(`type=master&ver=1.0&sig=${signature}`);
    const headers = {
      authorization,
      'x-ms-date': date,
      'x-ms-version': '2018-12-31',
      'x-ms-cosmos-allow-tentative-writes': 'true',
      ...more,
    };
    return this.#send(
      name,
      (node) => (tenant === undefined ? node : this.running.get(name).tenants.get(tenant)()).router.handle,
      { method, target, headers, body, peer, secure },
      this.clientTimeoutMs,
    );
  }

  /** A paused node takes the request when it resumes. */
  #send(name: string, handlerOf, request, timeoutMs: number) {
    const { node, machine } = this.running.get(name) ?? {};
    return new Promise((resolve) => {
      void this.sleep(node === undefined ? 1 : timeoutMs).then(() => resolve({ status: 0 }));
      machine?.after(0.1, async () => {
        const response = await handlerOf(node)({
          ...request,
          body: Buffer.from(JSON.stringify(request.body) ?? ''),
        });
        const text = Buffer.from(response.body ?? '').toString();
        const body = text.startsWith('# HELP') ? text : JSON.parse(text || 'null');
        resolve({ ...response, body, ...(this.#passedOn.has(request.headers) && { isPassedOn: true }) });
      });
    });
  }
}
