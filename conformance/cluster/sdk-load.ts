import { setTimeout as sleep } from 'node:timers/promises';
import { type Container, CosmosClient } from '@azure/cosmos';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { ClusterHistory, type ItemClient } from '../../test/kit/cluster-history.ts';
import { until } from './real-cluster.ts';

/** The mean time between two requests to the cluster. */
const PAUSE_MS = 40;
const PROBE_MS = 500;
const SESSION_NOT_AVAILABLE = 1002;

/** An official client that talks to one endpoint only. */
export function clientAt(endpoint: string): CosmosClient {
  const connectionPolicy = { enableEndpointDiscovery: false, requestTimeout: 10_000 };
  return new CosmosClient({ endpoint, key: WELL_KNOWN_KEY, connectionPolicy });
}

/** The status of a response or an error; 0 if it says nothing about the item. */
export function statusOf(outcome): number {
  const status = outcome.statusCode ?? outcome.code;
  return typeof status === 'number' && outcome.substatus !== SESSION_NOT_AVAILABLE ? status : 0;
}

function itemClient(container: Container): ItemClient {
  return {
    upsert: (item) => container.items.upsert(item).then(statusOf, statusOf),
    async read(id) {
      const outcome = await container
        .item(id, id)
        .read()
        .catch((error) => error);
      return { status: statusOf(outcome), value: outcome.resource?.value };
    },
  };
}

/** A client at every node. Requests start at a steady rate, whether or not earlier ones have ended. */
export class SdkLoad {
  readonly history = new ClusterHistory(() => performance.now());
  /** The share of its requests that `during` sends, from 0 to 1. */
  share = 1;
  #targets: { region: string; container: Container }[];
  readonly #isStrong: boolean;
  /** The id of an item in each range. */
  readonly #probes = new Map<string, string>();

  constructor(nodes, isStrong: boolean) {
    this.#isStrong = isStrong;
    this.connectTo(nodes);
  }

  /** Replaces the clients, and keeps the history. Call it between two runs of `during`. */
  connectTo(nodes): void {
    this.#targets = nodes.map(({ region, host, ports }) => ({
      region,
      container: clientAt(`http://${host}:${ports.sql}/`).database('d').container('c'),
    }));
  }

  async setUp(): Promise<void> {
    const { database } = this.#targets[0].container;
    await database.client.databases.createIfNotExists({ id: 'd' });
    await database.containers.createIfNotExists({ id: 'c', partitionKey: '/id', throughput: 20_000 });
    for (const { container } of this.#targets) await container.read();
    const [{ container }] = this.#targets;
    const { resources: ranges } = await container.readPartitionKeyRanges().fetchAll();
    for (let number = 0; this.#probes.size < ranges.length; number++) {
      const { headers, item } = await container.items.upsert({ id: `probe-${number}` });
      this.#probes.set(`${headers['x-ms-session-token']}`.split(':')[0], item.id);
    }
  }

  /** Resolves when each of the ranges, by default all, has acknowledged a new write in one of the regions. */
  async writeEverywhere(regions: string[], ranges = [...this.#probes.keys()]): Promise<void> {
    const targets = this.#targets.filter(({ region }) => regions.includes(region));
    const waiting = new Set(ranges.map((range) => this.#probes.get(range)));
    const probe = () => {
      for (const { container } of targets)
        for (const id of waiting)
          container.items.upsert({ id }).then(
            () => waiting.delete(id),
            () => undefined,
          );
    };
    probe();
    const timer = setInterval(probe, PROBE_MS);
    await until(() => waiting.size === 0).finally(() => clearInterval(timer));
  }

  /** Resolves when the cluster has acknowledged this many further writes of `during`. */
  async awaitWrites(count: number): Promise<void> {
    const goal = this.history.acknowledged.length + count;
    await until(() => this.history.acknowledged.length >= goal);
  }

  async during(work: () => Promise<void>): Promise<void> {
    const steps = [];
    let isOver = false;
    const clients = this.#targets.map(async ({ region, container }) => {
      while (!isOver) {
        if (Math.random() < this.share)
          steps.push(
            this.history.step(
              itemClient(container),
              region,
              this.#isStrong ? 'shared' : region,
              Math.random(),
            ),
          );
        await sleep(2 * PAUSE_MS * this.#targets.length * Math.random());
      }
    });
    await work().finally(() => {
      isOver = true;
    });
    await Promise.all([...clients, ...steps]);
  }

  async check(): Promise<void> {
    const reads = this.#targets.map(({ container }) =>
      container.items.query('SELECT c.id, c["value"] FROM c', { maxItemCount: 1_000 }).fetchAll(),
    );
    this.history.check((await Promise.all(reads)).map(({ resources }) => resources));
  }
}
