import { setTimeout as sleep } from 'node:timers/promises';
import { type Container, CosmosClient } from '@azure/cosmos';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { ClusterHistory, type ItemClient } from '../../test/kit/cluster-history.ts';

const PAUSE_MS = 150;
const SESSION_NOT_AVAILABLE = 1002;

/** An official client that talks to one endpoint only. */
export function clientAt(endpoint: string): CosmosClient {
  const connectionPolicy = { enableEndpointDiscovery: false, requestTimeout: 10_000 };
  return new CosmosClient({ endpoint, key: WELL_KNOWN_KEY, connectionPolicy });
}

function itemClient(container: Container, onWritten: (range: string) => void): ItemClient {
  const statusOf = (outcome) => {
    const status = outcome.statusCode ?? outcome.code;
    return typeof status === 'number' && outcome.substatus !== SESSION_NOT_AVAILABLE ? status : 0;
  };
  return {
    upsert: (item) =>
      container.items.upsert(item).then((response) => {
        onWritten(`${response.headers['x-ms-session-token']}`.split(':')[0]);
        return statusOf(response);
      }, statusOf),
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
  readonly #targets: { region: string; container: Container }[];
  readonly #isStrong: boolean;
  readonly #written: { region: string; range: string; startMs: number; endMs: number }[] = [];
  #ranges: string[] = [];

  constructor(nodes, isStrong: boolean) {
    this.#isStrong = isStrong;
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
    const { resources } = await this.#targets[0].container.readPartitionKeyRanges().fetchAll();
    this.#ranges = resources.map(({ id }) => id);
  }

  /** When every range, and so every shard, had acknowledged a write that began in `regions` after `sinceMs`. */
  resumedAtMs(regions: string[], sinceMs: number): number | undefined {
    const writes = this.#written.filter(
      ({ region, startMs }) => regions.includes(region) && startMs > sinceMs,
    );
    const times = this.#ranges.map((id) => writes.find(({ range }) => range === id)?.endMs);
    return times.includes(undefined) ? undefined : Math.max(...times);
  }

  async during(work: () => Promise<void>): Promise<void> {
    const steps = [];
    let isOver = false;
    const clients = this.#targets.map(async ({ region, container }) => {
      while (!isOver) {
        const startMs = performance.now();
        const client = itemClient(container, (range) =>
          this.#written.push({ region, range, startMs, endMs: performance.now() }),
        );
        steps.push(this.history.step(client, region, this.#isStrong ? 'shared' : region, Math.random()));
        await sleep(2 * PAUSE_MS * Math.random());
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
