import type { Container } from '@azure/cosmos';
import { describe, expect, test } from 'vitest';
import { connect, makeContainer, makeDatabase, SDKS, type Sdk } from '../harness/sdks.ts';
import { runCommand } from '../harness/server-process.ts';
import { TestedServer } from '../harness/tested-server.ts';

// Clients that know nothing of it while regions come and go, and the write region moves: with regions in one
// process and in a process each, see vitest.config.ts.

const TIMEOUT_MS = 120_000;

interface Listed {
  readonly region: string;
  readonly status: string;
}

async function regionsOf(server: TestedServer): Promise<string[]> {
  const response = await fetch(`${server.management}/regions`);
  const rows = (await response.json()) as Listed[];
  return rows.filter(({ status }) => status === 'online').map(({ region }) => region);
}

/** As a person does it at the terminal. */
async function orrery(server: TestedServer, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand([...words, '--management', server.management]);
  expect(code, `${words.join(' ')}: ${stderr}`).toBe(0);
  return stdout;
}

/**
 * Between an application's requests: without it the clients take the time that the regions need to change.
 */
const PAUSE_MS = 10;

/** Writes and reads all the time, until told to stop. */
class Worker {
  readonly written: string[] = [];
  readonly errors: string[] = [];
  readonly #container: Container;
  readonly #name: string;
  #isOver = false;
  readonly #work: Promise<void>;

  constructor(container: Container, name: string) {
    this.#container = container;
    this.#name = name;
    this.#work = this.#run();
  }

  async #run(): Promise<void> {
    for (let n = 0; !this.#isOver; n++) {
      const id = `${this.#name}-${n}`;
      try {
        await this.#container.items.upsert({ id, pk: id, n });
        this.written.push(id);
        const { resource } = await this.#container.item(id, id).read<{ n: number }>();
        if (resource?.n !== n) this.errors.push(`${id} is ${JSON.stringify(resource)}`);
      } catch (error) {
        const { code, message } = error as { code?: unknown; message?: string };
        this.errors.push(`${id}: ${String(code)} ${message?.slice(0, 200)}`);
      }
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  }

  stop(): Promise<void> {
    this.#isOver = true;
    return this.#work;
  }

  /** Resolves when so many more items were written. */
  async goesOn(count = 20): Promise<void> {
    const target = this.written.length + count;
    while (this.written.length < target) await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

async function makeWorkers(sdk: Sdk, server: TestedServer) {
  const client = connect(sdk, { endpoint: server.endpoint, consistencyLevel: 'Session' });
  const container = await makeContainer(await makeDatabase(client));
  return { container, workers: ['a', 'b', 'c'].map((name) => new Worker(container, name)) };
}

/** Every region that there is now has every item that was acknowledged. */
async function expectEverywhere(
  sdk: Sdk,
  server: TestedServer,
  container: Container,
  ids: readonly string[],
) {
  await server.faults.quiesce();
  const client = connect(sdk, { endpoint: server.endpoint });
  const { resource } = await client.getDatabaseAccount();
  for (const { databaseAccountEndpoint } of resource?.readableLocations ?? []) {
    const pinned = connect(sdk, { endpoint: databaseAccountEndpoint, isPinned: true });
    const view = pinned.database(container.database.id).container(container.id);
    const { resources } = await view.items.query<string>('SELECT VALUE c.id FROM c').fetchAll();
    const found = new Set(resources);
    expect(ids.filter((id) => !found.has(id))).toEqual([]);
  }
}

describe('several write regions', () => {
  const server = TestedServer.during({ spareRegions: ['Japan East'] });

  test.each(SDKS)(
    'come and go under clients of version $version',
    { timeout: TIMEOUT_MS },
    async ({ sdk }) => {
      const { container, workers } = await makeWorkers(sdk, server);
      const everybody = () => Promise.all(workers.map((worker) => worker.goesOn()));
      await everybody();
      const before = await regionsOf(server);
      const [first = ''] = before;
      await orrery(server, 'regions', 'add', 'Japan East');
      await everybody();
      // The one that the clients have used so far.
      await orrery(server, 'regions', 'remove', first);
      await everybody();
      await orrery(server, 'regions', 'add', first);
      await orrery(server, 'regions', 'remove', 'Japan East');
      await everybody();
      await Promise.all(workers.map((worker) => worker.stop()));
      expect(workers.flatMap(({ errors }) => errors)).toEqual([]);
      expect((await regionsOf(server)).sort()).toEqual([...before].sort());
      await expectEverywhere(
        sdk,
        server,
        container,
        workers.flatMap(({ written }) => written),
      );
    },
  );
});

describe('the foremost region is taken offline and goes on running', () => {
  const server = TestedServer.during();

  test('a client that has used it turns to another', async () => {
    const [{ sdk }] = SDKS;
    const container = await makeContainer(await makeDatabase(connect(sdk, { endpoint: server.endpoint })));
    await container.items.create({ id: 'before', pk: 'p' });
    await server.faults.quiesce();
    const [first = ''] = await regionsOf(server);
    await orrery(server, 'regions', 'offline', first);
    // It asks the global endpoint where to go, over the connection that it has had from the start.
    expect((await container.items.create({ id: 'after', pk: 'p' })).statusCode).toBe(201);
    expect((await container.item('before', 'p').read()).statusCode).toBe(200);
  });
});

describe.each(['Session', 'Strong'])('one write region at level %s', (level) => {
  const server = TestedServer.during({ flags: ['--write', 'single', '--consistency', level] });

  test.each(SDKS)('moves under clients of version $version', { timeout: TIMEOUT_MS }, async ({ sdk }) => {
    const { container, workers } = await makeWorkers(sdk, server);
    const everybody = () => Promise.all(workers.map((worker) => worker.goesOn()));
    await everybody();
    for (const next of (await regionsOf(server)).slice(1)) {
      await orrery(server, 'failover', next);
      expect((await regionsOf(server))[0]).toBe(next);
      await everybody();
    }
    await Promise.all(workers.map((worker) => worker.stop()));
    expect(workers.flatMap(({ errors }) => errors)).toEqual([]);
    await expectEverywhere(
      sdk,
      server,
      container,
      workers.flatMap(({ written }) => written),
    );
  });
});

describe('a write region that is lost', () => {
  const server = TestedServer.during({ flags: ['--write', 'single', '--automatic-failover'] });

  test('is replaced by itself, and comes back to read', { timeout: TIMEOUT_MS }, async () => {
    const [{ sdk }] = SDKS;
    const { container, workers } = await makeWorkers(sdk, server);
    await Promise.all(workers.map((worker) => worker.goesOn()));
    const [lost = '', ...others] = await regionsOf(server);
    await server.faults.kill(lost);
    while ((await regionsOf(server)).includes(lost)) await new Promise((resolve) => setTimeout(resolve, 100));
    expect(await regionsOf(server)).toEqual(others);
    // What was under way when it was lost may have failed; from then on clients find the way by themselves.
    await Promise.all(workers.map((worker) => worker.goesOn(5)));
    await orrery(server, 'regions', 'online', lost);
    await Promise.all(workers.map((worker) => worker.goesOn(5)));
    await Promise.all(workers.map((worker) => worker.stop()));
    expect(await regionsOf(server)).toEqual([...others, lost]);
    await expectEverywhere(
      sdk,
      server,
      container,
      workers.flatMap(({ written }) => written),
    );
  });
});

describe('a write region that was given up while it still took writes', () => {
  const server = TestedServer.during({ flags: ['--write', 'single'] });

  test('loses nothing to those of the next one, nor they to it', { timeout: TIMEOUT_MS }, async () => {
    const [{ sdk }] = SDKS;
    const made = await makeContainer(await makeDatabase(connect(sdk, { endpoint: server.endpoint })));
    const [old, next] = (await server.viewsOf(sdk, made)) as [Container, Container];
    for (const id of ['x', 'y']) await old.items.create({ id, pk: 'p', by: 'old' });
    await server.faults.quiesce();
    const [{ name = '' } = {}] = server.regions;
    const heal = await server.faults.add({ kind: 'isolate', region: name });
    await old.item('x', 'p').delete();
    await old.item('y', 'p').replace({ id: 'y', pk: 'p', by: 'old, late' });
    await orrery(server, 'regions', 'offline', name);
    await next.item('x', 'p').replace({ id: 'x', pk: 'p', by: 'next' });
    await next.item('y', 'p').delete();
    await heal();
    await orrery(server, 'regions', 'online', name);
    await server.faults.quiesce();
    // Deletes win, and whoever looks finds what they ended.
    for (const id of ['x', 'y']) expect((await next.item(id, 'p').read()).statusCode).toBe(404);
    const { resources } = await next.conflicts.readAll().fetchAll();
    const lost = resources.map(({ content }) => (JSON.parse(String(content)) as { by: string }).by);
    expect(lost.sort()).toEqual(['next', 'old, late']);
  });
});
