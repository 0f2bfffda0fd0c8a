/** MongoDB transactions that read lists and append to them, in a collection that spans three shards. */
import { expect } from 'vitest';
import { rangeIdOf, shardOf } from '../../../src/account/index.ts';
import { shardFor } from '../../../src/engine/index.ts';
import { findAnomalies, type ListTransaction } from '../../checkers/list-append-history.ts';
import { injectFaults } from './cluster-nemesis.ts';
import { account, containerOf } from './growth-kit.ts';
import { connectTo, transactionOf } from './mongo-story.ts';
import { REGIONS, SimulatedCluster } from './simulated-cluster.ts';

const SHARDS = 3;
const KEYS = Array.from({ length: 9 }, (_, at) => `k${at}`);
const CLIENT_TIMEOUT_MS = 12_000;
const COMMIT_ATTEMPTS = 4;
/** Commits across shards that a world must reach before its faults, and again after them. */
const CALM_COMMITS = 12;
const NEAREST = { $readPreference: { mode: 'nearest' } };

/** Orders a change of a range of the collection. */
const reshape = (action: string) => (cluster: SimulatedCluster, node: string) => {
  const record = containerOf(cluster, 's');
  const partition = cluster.random.pick(record.partitions);
  const shard = (shardOf(record, partition) + 1) % SHARDS;
  const order = { container: 'mongo/s', range: rangeIdOf(partition), shard };
  void cluster.manage(node, 'POST', action, order).then(({ status }) => cluster.note(`${action}: ${status}`));
  return () => undefined;
};

const OWN_FAULTS = {
  split: reshape('/split'),
  move: reshape('/move'),
  plannedFailover(cluster: SimulatedCluster, node: string) {
    const order = cluster.manage(node, 'POST', '/regions/failover', { region: cluster.random.pick(REGIONS) });
    return () => order;
  },
};

/** Like a driver behind a load balancer: keeps its connection until that fails. */
function clientOf(cluster: SimulatedCluster, region: () => string) {
  let link: { name: string; apis: object; run?: (command: object) => Promise<object> } | undefined;
  const apisOf = (name: string) => cluster.running.get(name)?.node.router.apis();
  const send = async (command: object) => {
    if (link?.name[0] !== region() || link.apis !== apisOf(link.name)) {
      const name = cluster.random.pick(cluster.nodes.filter((one) => one[0] === region()));
      link = { name, apis: apisOf(name) };
    }
    const used = link;
    if (used.apis === undefined || cluster.running.get(used.name).machine.isPaused)
      throw new Error('refused');
    used.run ??= (await connectTo(cluster, used.name)).run;
    return used.run(command);
  };
  return (command: object) =>
    new Promise((resolve, reject) => {
      const cancel = cluster.runtime
        .forRegion('client')
        .after(CLIENT_TIMEOUT_MS, () => reject(new Error('timeout')));
      send(command).then(resolve, reject).finally(cancel);
    }).catch(async (error) => {
      if (error.code === undefined) link = undefined;
      await cluster.sleep(100);
      throw error;
    });
}

/** A driver runs the whole transaction again after a transient error, so that label promises an abort. */
async function commit(statement): Promise<ListTransaction['outcome']> {
  for (let attempt = 0; attempt < COMMIT_ATTEMPTS; attempt++) {
    const retry = attempt > 0 && { writeConcern: { w: 'majority' } };
    const error = await statement({ commitTransaction: 1, ...retry }).then(
      () => undefined,
      (reason) => reason,
    );
    if (error === undefined) return 'committed';
    if (error.errorLabels?.includes('TransientTransactionError')) return 'aborted';
  }
  return 'unknown';
}

class ListClients {
  readonly history = [];
  /** How often each error ended a transaction before its commit. */
  readonly errors: Record<string, number> = {};
  isOver = false;
  readonly #cluster: SimulatedCluster;
  #values = 0;

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  get writeRegion(): string {
    return account(this.#cluster)?.regions[0].name ?? 'A';
  }

  get commits() {
    return this.history.filter(({ outcome, shards }) => outcome === 'committed' && shards.size > 0);
  }

  get spanningCommits() {
    return this.commits.filter(({ shards }) => shards.size > 1);
  }

  /** A `remote` client reads in the last region, and the others go to the write region. */
  async run(role: 'writer' | 'reader' | 'remote', id: number): Promise<void> {
    const cluster = this.#cluster;
    const { random } = cluster;
    const isRemote = role === 'remote';
    const run = clientOf(cluster, () => (isRemote ? REGIONS.at(-1) : this.writeRegion));
    for (let txnNumber = 1; !this.isOver; txnNumber++) {
      await cluster.sleep(random.between(0, role === 'writer' ? 500 : 1_000));
      const statement = transactionOf(run, { lsid: { id } }, txnNumber);
      const name = `${role}${id}.${txnNumber}@${Math.round(cluster.runtime.elapsedMs)}`;
      const transaction = { name, operations: [], outcome: 'aborted', isRemote, shards: new Set() };
      this.history.push(transaction);
      try {
        for (let left = random.pick([2, 3, 4]); left > 0; left--) {
          if (role === 'writer' && random.next() < 0.6) await this.#append(statement, transaction);
          else await this.#read(statement, transaction);
          await cluster.sleep(random.between(0, 60));
        }
        if (random.next() < 0.05) await statement({ abortTransaction: 1 });
        else transaction.outcome = await commit(statement);
      } catch (error) {
        const cause = error.code ?? error.message;
        this.errors[cause] = (this.errors[cause] ?? 0) + 1;
        await statement({ abortTransaction: 1 }).catch(() => undefined);
      }
    }
  }

  async #append(statement, { operations, shards }): Promise<void> {
    const [key, value] = [this.#cluster.random.pick(KEYS), ++this.#values];
    operations.push({ kind: 'append', key, value });
    shards.add(shardFor(containerOf(this.#cluster, 's'), { partitionKey: [key] }));
    const update = { q: { _id: key, k: key }, u: { $push: { list: value } }, upsert: true };
    await statement({ update: 's', updates: [update] });
  }

  /** Reads one list by its key, or all of them by a query. */
  async #read(statement, { operations, isRemote }): Promise<void> {
    const { random } = this.#cluster;
    const keys = random.next() < 0.2 ? KEYS : [random.pick(KEYS)];
    const filter = keys === KEYS ? {} : { _id: keys[0], k: keys[0] };
    const lists = listsOf(await statement({ find: 's', filter, ...(isRemote && NEAREST) }));
    for (const key of keys) operations.push({ kind: 'read', key, list: lists.get(key) ?? [] });
  }
}

const listsOf = ({ cursor }) => new Map(cursor.firstBatch.map(({ _id, list }) => [_id, list]));

/** Waits until all regions serve, and all shards have the account's write region. */
async function heal(cluster: SimulatedCluster): Promise<void> {
  await cluster.sleep(10_000);
  await cluster.until(async () => {
    const { regions, shards } = account(cluster);
    const offline = regions.filter(({ phase }) => phase === 'offline');
    for (const { name } of offline) await cluster.manage('A1', 'POST', '/regions/online', { region: name });
    for (const [shard, { writer, phases }] of shards.entries()) {
      for (const { name } of regions.filter(({ origin }) => phases[origin] === 'offline'))
        await cluster.manage('A1', 'POST', '/regions/online', { region: name, shard });
      if (writer) await cluster.manage('A1', 'POST', '/regions/failover', { region: regions[0].name, shard });
    }
    const isCalm = shards.every(
      ({ handover, writer, phases }) => handover === null && !writer && Object.keys(phases).length === 0,
    );
    return (
      isCalm && offline.length === 0 && cluster.nodes.every((name) => cluster.running.get(name).node.isReady)
    );
  });
}

/** Plays one world with these kinds of fault. Returns the anomalies, and what the clients achieved. */
export async function playLists(seed: number, level: string, faults: string[]) {
  const cluster = new SimulatedCluster(seed, level, { shards: SHARDS, multipleWriteRegions: false });
  const clients = new ListClients(cluster);
  const finals = [];
  const moreCommits = () => {
    const goal = clients.spanningCommits.length + CALM_COMMITS;
    return cluster.until(() => clients.spanningCommits.length >= goal);
  };
  await cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
    const create = { customAction: 'CreateCollection', collection: 's', shardKey: 'k' };
    await clientOf(cluster, () => 'A')({ ...create, offerThroughput: 6_000 * SHARDS });
    await cluster.sleep(1_000);
    const roles = ['writer', 'writer', 'writer', 'writer', 'reader', 'remote'];
    const running = Promise.all(roles.map((role, id) => clients.run(role, id)));
    await moreCommits();
    if (faults.length > 0) await injectFaults(cluster, faults, OWN_FAULTS).then(() => heal(cluster));
    await moreCommits();
    clients.isOver = true;
    await running;
    // Commits whose outcome no client has learned are decided and replicated in this time.
    await cluster.sleep(15_000);
    for (const region of REGIONS)
      finals.push(listsOf(await clientOf(cluster, () => region)({ find: 's', ...NEAREST })));
  });
  expect(cluster.lines.filter((line) => /stays down|AssertionError|TypeError/.test(line))).toEqual([]);
  for (const final of finals) expect(final, 'the regions converge').toEqual(finals[0]);
  const { history, commits, errors } = clients;
  return {
    anomalies: findAnomalies(history, finals[0]),
    commits: commits.length,
    spanningCommits: clients.spanningCommits.length,
    unknown: history.filter(({ outcome }) => outcome === 'unknown').length,
    remoteReads: history.filter(({ isRemote, operations }) => isRemote && operations.length > 1).length,
    errors,
  };
}
