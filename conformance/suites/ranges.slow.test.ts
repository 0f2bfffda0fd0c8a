import type { Container, CosmosClient, FeedOptions } from '@azure/cosmos';
import { beforeAll, describe, expect, test, vi } from 'vitest';
import { connect, makeContainer, makeDatabase, SDKS, type Sdk } from '../harness/sdks.ts';
import { runCommand, ServerProcess } from '../harness/server-process.ts';
import { TestedServer } from '../harness/tested-server.ts';

/** Splits the largest range, or merges the two smallest; whether that is done. */
async function change(kind: 'split' | 'merge', management: string, container: Container): Promise<boolean> {
  const response = await fetch(`${management}/${kind}`, {
    method: 'POST',
    body: JSON.stringify({ container: `${container.database.id}/${container.id}` }),
  });
  if (response.status !== 200) throw new Error(`${response.status}: ${await response.text()}`);
  return ((await response.json()) as { readonly isDone: boolean }).isDone;
}

async function provide(client: CosmosClient, container: Container, throughput: number): Promise<void> {
  const { resource: offer } = await container.readOffer();
  if (offer?.content === undefined) throw new Error('the container has an offer');
  offer.content.offerThroughput = throughput;
  await client.offer(offer.id).replace(offer);
}

async function rangesOf(container: Container): Promise<number> {
  const { resources } = await container.readPartitionKeyRanges().fetchAll();
  return resources.length;
}

const QUERIES = [
  'SELECT * FROM c',
  'SELECT c.id, c.n FROM c ORDER BY c.n',
  'SELECT c.id, c.n FROM c ORDER BY c.n DESC',
  'SELECT VALUE COUNT(1) FROM c',
  'SELECT DISTINCT VALUE c.g FROM c',
  'SELECT c.g, COUNT(1) AS count FROM c GROUP BY c.g',
  'SELECT c.id FROM c ORDER BY c.n OFFSET 7 LIMIT 60',
];

const server = TestedServer.during();

describe.each(SDKS)('clients of version $version while ranges are split and merged', ({ sdk, version }) => {
  let client: CosmosClient;

  beforeAll(() => {
    client = connect(sdk, { endpoint: server.endpoint, consistencyLevel: 'Session' });
  });

  test('write, read, count up, send batches and bulk, and meet no error', async () => {
    const container = await makeContainer(await makeDatabase(client));
    let isOver = false;
    const workers = Array.from({ length: 8 }, (_, worker) => work(container, `w${worker}`, () => isOver));
    for (const kind of ['split', 'split', 'split', 'merge', 'merge', 'split', 'split', 'merge'] as const)
      expect(await change(kind, server.management, container)).toBe(true);
    isOver = true;
    const counts = await Promise.all(workers);
    expect(await rangesOf(container)).toBe(3);
    await server.faults.quiesce();
    for (const view of await server.viewsOf(sdk, container)) {
      const { resources } = await view.items.query('SELECT VALUE COUNT(1) FROM c').fetchAll();
      expect(resources).toEqual([counts.reduce((sum, count) => sum + count, 0)]);
    }
  });

  test('read every row once of queries that they began before', async () => {
    const container = await makeContainer(await makeDatabase(client), { throughput: 12_000 });
    await fill(container, 120);
    for (const query of QUERIES) {
      const expected = await readAll(container, query);
      const found = await readAll(container, query, async (pages) => {
        if (pages === 1) await change('split', server.management, container);
      });
      expect(sorted(found), query).toEqual(sorted(expected));
    }
    await provide(client, container, 400);
    for (const query of QUERIES) {
      const expected = await readAll(container, query);
      const found = await readAll(container, query, async (pages) => {
        if (pages === 1) await change('merge', server.management, container);
      });
      expect(sorted(found), query).toEqual(sorted(expected));
    }
  });

  test('get the rest of an order from a token of query control after a split, or are refused', async () => {
    const made = await makeContainer(await makeDatabase(client), { throughput: 12_000 });
    await fill(made, 27);
    const iterate = (container: Container, more: FeedOptions = {}) =>
      container.items.query<string>('SELECT VALUE c.id FROM c ORDER BY c.g', {
        enableQueryControl: true,
        maxItemCount: 4,
        ...more,
      });
    const rows: string[] = [];
    const places: { readonly continuationToken: string; readonly given: number }[] = [];
    for (const iterator = iterate(made); iterator.hasMoreResults();) {
      const { resources = [], continuationToken } = await iterator.fetchNext();
      rows.push(...resources);
      if (continuationToken !== undefined) places.push({ continuationToken, given: rows.length });
    }
    for (let left = 2; left > 0; left--) await change('split', server.management, made);
    // One that knows of the split: others go on naming the old ranges, and are answered.
    const container = connect(sdk, { endpoint: server.endpoint })
      .database(made.database.id)
      .container(made.id);
    const outcomes = new Set<string>();
    for (const { continuationToken, given } of places) {
      const rest: string[] = [];
      try {
        for (const iterator = iterate(container, { continuationToken }); iterator.hasMoreResults();)
          rest.push(...((await iterator.fetchNext()).resources ?? []));
      } catch (error) {
        expect(error).toMatchObject({ code: 400 });
        outcomes.add('refused');
        continue;
      }
      expect(sorted(rest)).toEqual(sorted(rows.slice(given)));
      outcomes.add('answered');
    }
    expect(outcomes).toEqual(new Set(version === '4.9.3' ? ['answered', 'refused'] : ['answered']));
  });

  /** With a new iterator for each page, as a web application reads, or with one for all. */
  async function controlledPages(container: Container, query: string, from?: string, isRenewed = false) {
    const iterate = (continuationToken?: string) =>
      container.items.query<string>(query, { enableQueryControl: true, maxItemCount: 3, continuationToken });
    const pages = [];
    for (let iterator = iterate(from); iterator.hasMoreResults();) {
      const { resources = [], continuationToken } = await iterator.fetchNext();
      pages.push({ resources, continuationToken });
      if (!isRenewed) continue;
      if (continuationToken === undefined) break;
      iterator = iterate(continuationToken);
    }
    return pages;
  }
  const rowsOf = (pages) => pages.flatMap(({ resources }) => resources);

  test.each([
    ['ranges that never were one', 18_000, ['merge']],
    ['the children of one range', 400, ['split', 'split', 'merge', 'merge']],
  ] as const)(
    'get the rest of an order from a token of query control after a merge of %s',
    async (_, throughput, changes) => {
      const made = await makeContainer(await makeDatabase(client), { throughput });
      await Promise.all(
        Array.from({ length: 18 }, (_, n) => made.items.create({ id: `${n}`, pk: `${n}`, n, g: n % 2 })),
      );
      for (const kind of changes.filter((one) => one === 'split'))
        await change(kind, server.management, made);
      const anew = () =>
        connect(sdk, { endpoint: server.endpoint }).database(made.database.id).container(made.id);
      const queries = ['c.g', 'c.g DESC', 'c.n DESC'].map(
        (key) => `SELECT c.id, ${key.slice(0, 3)} AS k FROM c ORDER BY ${key}`,
      );
      const former = anew();
      const before = await Promise.all(queries.map((query) => controlledPages(former, query)));
      await provide(client, made, 400);
      for (const kind of changes.filter((one) => one === 'merge'))
        await change(kind, server.management, made);
      const newcomer = anew();
      const check = async (query, pages, place) => {
        const expected = rowsOf(pages.slice(place + 1));
        for (const [container, isRenewed] of [
          [former, false],
          [newcomer, false],
          [newcomer, true],
        ] as const) {
          const rest = rowsOf(
            await controlledPages(container, query, pages[place].continuationToken, isRenewed),
          );
          expect(
            rest.map(({ k }) => k),
            `${query}, page ${place}`,
          ).toEqual(expected.map(({ k }) => k));
          expect(sorted(rest), `${query}, page ${place}`).toEqual(sorted(expected));
        }
      };
      for (const [at, pages] of before.entries())
        await Promise.all(
          pages.map((page, place) => page.continuationToken && check(queries[at], pages, place)),
        );
    },
  );

  test('get the rest of an unsorted query after a merge, or 400', async () => {
    const made = await makeContainer(await makeDatabase(client), { throughput: 18_000 });
    await fill(made, 40);
    const query = 'SELECT VALUE c.id FROM c';
    const tokens = (await controlledPages(made, query)).flatMap((page) => page.continuationToken ?? []);
    const restOf = (container, token) =>
      controlledPages(container, query, token).then(rowsOf, ({ code }) => code);
    const before = await Promise.all(tokens.map((token) => restOf(made, token)));
    await provide(client, made, 400);
    for (let left = 2; left > 0; left--) await change('merge', server.management, made);
    const shownRanges = async () => {
      const { containers } = await (await fetch(`${server.management}/overview`)).json();
      return containers.find(({ database }) => database === made.database.id).ranges;
    };
    await expect.poll(shownRanges).toBe(1);
    const newcomer = connect(sdk, { endpoint: server.endpoint })
      .database(made.database.id)
      .container(made.id);
    for (const container of [made, newcomer]) {
      const after = await Promise.all(tokens.map((token) => restOf(container, token)));
      for (const [at, rest] of after.entries())
        if (rest !== 400 || version !== '4.9.3') expect(sorted(rest)).toEqual(sorted(before[at]));
    }
  });

  test('find the same in ranges that were made one as in those that they were', async () => {
    const made = await makeContainer(await makeDatabase(client), { throughput: 18_000 });
    await fill(made, 120);
    const expected = await Promise.all(QUERIES.map((query) => readAll(made, query)));
    await provide(client, made, 400);
    for (let left = 2; left > 0; left--) await change('merge', server.management, made);
    // A client caches the ranges, and another node of a cluster may hear of the merge a moment later.
    const container = await vi.waitFor(
      async () => {
        const newcomer = connect(sdk, { endpoint: server.endpoint });
        const seen = newcomer.database(made.database.id).container(made.id);
        expect(await seen.getFeedRanges()).toHaveLength(1);
        return seen;
      },
      { timeout: 10_000, interval: 200 },
    );
    for (const [place, query] of QUERIES.entries()) {
      const [found, before = []] = [await readAll(container, query), expected[place]];
      if (query.includes('ORDER BY')) expect(found, query).toEqual(before);
      else expect(sorted(found), query).toEqual(sorted(before));
    }
  });

  /** A reader of ten changes a page. `drain` reads to the end, and calls `afterPage` between the pages. */
  function follow(container: Container) {
    const changes = container.items.getChangeFeedIterator<{ id: string }[]>({
      maxItemCount: 10,
      changeFeedStartFrom: sdk.ChangeFeedStartFrom.Beginning(),
    });
    return async function drain(afterPage: (pages: number) => Promise<void> = async () => undefined) {
      const found: string[] = [];
      for (let pages = 1; ; pages++) {
        const page = await changes.readNext();
        if (page.statusCode === 304) return found.sort();
        found.push(...page.result.map(({ id }) => id));
        await afterPage(pages);
      }
    };
  }

  /** A region in its own process may learn of a change after the management API has answered. */
  async function changeTo(count: number, kind: 'split' | 'merge', container: Container): Promise<void> {
    await change(kind, server.management, container);
    await expect.poll(() => rangesOf(container)).toBe(count);
  }

  const idsUpTo = (count: number) => Array.from({ length: count }, (_, at) => `i${at}`).sort();

  test('get each change once while they read between the splits, and between the merges', async () => {
    const container = await makeContainer(await makeDatabase(client));
    const drain = follow(container);
    await fill(container, 90);
    const splitting = await drain(async (pages) => {
      if (pages <= 3) await changeTo(1 + pages, 'split', container);
    });
    expect(splitting).toEqual(idsUpTo(90));
    await Promise.all(splitting.map((id) => container.items.upsert({ id, pk: id })));
    const merging = await drain(async (pages) => {
      if (pages <= 3) await changeTo(4 - pages, 'merge', container);
    });
    expect(merging).toEqual(idsUpTo(90));
  });

  test('miss no change if they sleep through a split and the merge of its halves', async () => {
    const container = await makeContainer(await makeDatabase(client));
    await fill(container, 30);
    const found = await follow(container)(async (pages) => {
      if (pages > 1) return;
      await changeTo(2, 'split', container);
      await changeTo(1, 'merge', container);
    });
    // The reader's LSN could be that of either half, so the feed repeats its first page.
    expect([...new Set(found)]).toEqual(idsUpTo(30));
  });
});

/** Until told to stop; how many items it left. */
async function work(container: Container, name: string, isOver: () => boolean): Promise<number> {
  let count = 0;
  await container.items.create({ id: 'counter', pk: name, value: 0 });
  for (let n = 0; !isOver() || n < 5; n++) {
    const id = `${name}-${n}`;
    await container.items.create({ id, pk: id, n });
    const { resource } = await container.item(id, id).read();
    expect(resource).toMatchObject({ id, n });
    await container.item('counter', name).patch([{ op: 'incr', path: '/value', value: 1 }]);
    const counter = await container.item('counter', name).read<{ value: number }>();
    expect(counter.resource?.value).toBe(n + 1);
    const batch = await container.items.batch(
      [
        { operationType: 'Upsert', resourceBody: { id: 'one', pk: name, n } },
        { operationType: 'Upsert', resourceBody: { id: 'other', pk: name, n } },
      ],
      name,
    );
    expect(batch.result?.map(({ statusCode }) => statusCode)).toEqual(n === 0 ? [201, 201] : [200, 200]);
    const bulk = [1, 2, 3].map((place) => ({ id: `${id}-b${place}`, pk: `${id}-b${place}`, n }));
    const answers = await container.items.executeBulkOperations(
      bulk.map((resourceBody) => ({ operationType: 'Create', partitionKey: resourceBody.pk, resourceBody })),
    );
    expect(answers.map(({ response }) => response?.statusCode)).toEqual([201, 201, 201]);
    const { resources } = await container.items
      .query('SELECT * FROM c WHERE c.n = 1', { maxItemCount: 3 })
      .fetchAll();
    expect(new Set(resources.map((item) => item._rid as string)).size).toBe(resources.length);
    count += 4;
  }
  return count + 3;
}

async function fill(container: Container, count: number): Promise<void> {
  const items = Array.from({ length: count }, (_, at) => ({
    id: `i${at}`,
    pk: `i${at}`,
    n: (at * 37) % count,
    g: at % 9,
  }));
  await Promise.all(items.map((item) => container.items.create(item)));
}

async function readAll(
  container: Container,
  query: string,
  afterPage: (pages: number) => Promise<void> = async () => undefined,
): Promise<unknown[]> {
  const iterator = container.items.query(query, { maxItemCount: 10 });
  const rows: unknown[] = [];
  for (let pages = 1; iterator.hasMoreResults(); pages++) {
    const { resources } = await iterator.fetchNext();
    rows.push(...(resources ?? []));
    await afterPage(pages);
  }
  return rows;
}

function sorted(rows: readonly unknown[]): string[] {
  return rows.map((row) => JSON.stringify(row)).sort();
}

const [{ sdk: currentSdk }] = SDKS;

test('more throughput brings more ranges, by itself', async () => {
  const client = connect(currentSdk, { endpoint: server.endpoint });
  const container = await makeContainer(await makeDatabase(client));
  await fill(container, 50);
  await provide(client, container, 40_000);
  await expect.poll(() => rangesOf(container), { timeout: 30_000 }).toBe(4);
  const { resources } = await container.items.query('SELECT VALUE COUNT(1) FROM c').fetchAll();
  expect(resources).toEqual([50]);
});

test('orrery split and orrery merge tell what they did', async () => {
  const client = connect(currentSdk, { endpoint: server.endpoint });
  const container = await makeContainer(await makeDatabase(client));
  const path = `${container.database.id}/${container.id}`;
  const done = await runCommand(['split', path, '--management', server.management]);
  expect(done).toMatchObject({ code: 0, stdout: 'range 0 was split into 1 and 2' });
  const again = await runCommand(['split', path, '--range', '0', '--management', server.management]);
  expect(again.code).toBe(1);
  expect(again.stderr).toContain("range '0' does not exist");
  const merge = () => runCommand(['merge', path, '--management', server.management]);
  expect(await merge()).toMatchObject({ code: 0, stdout: 'ranges 1 and 2 were merged into 3' });
  expect(await merge()).toMatchObject({ code: 1, stderr: expect.stringContaining('one range only') });
});

test('a server that is killed in the middle of splits has everything', async () => {
  let process = await ServerProcess.start({});
  const written: string[] = [];
  let place: { database: string; container: string } | undefined;
  const open = (sdk: Sdk): Container => {
    const client = connect(sdk, { endpoint: process.endpoint });
    return client.database(place?.database ?? '').container(place?.container ?? '');
  };
  const made = await makeContainer(await makeDatabase(connect(currentSdk, { endpoint: process.endpoint })));
  place = { database: made.database.id, container: made.id };
  for (let round = 0; round < 4; round++) {
    const container = open(currentSdk);
    let isOver = false;
    const writers = Array.from({ length: 4 }, async (_, worker) => {
      for (let n = 0; !isOver; n++) {
        const id = `r${round}-w${worker}-${n}`;
        try {
          await container.items.create({ id, pk: id });
          written.push(id);
        } catch {
          // The server is gone: nobody knows whether this write happened.
          isOver = true;
        }
      }
    });
    const splitting = change('split', process.management, container).catch(() => undefined);
    // At another moment of the split each time.
    await new Promise((resolve) => setTimeout(resolve, 3 + round * 12));
    await process.kill();
    isOver = true;
    await Promise.all([...writers, splitting]);
    process = await ServerProcess.start({ data: process.data });
  }
  const { resources } = await open(currentSdk).items.query<string>('SELECT VALUE c.id FROM c').fetchAll();
  expect(new Set(resources).size).toBe(resources.length);
  expect(written.filter((id) => !resources.includes(id))).toEqual([]);
  await process.dispose();
});
