/** A bulk request shares log entries, and yet each of its operations behaves as it would alone. */
import * as fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { JointCommit } from '../../../../src/partition/index.ts';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { runs } from '../../../kit/properties.ts';
import { DOCS, sqlClient } from '../../../kit/sql-client.ts';

const UNIQUE_CODES = { uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/code'] }] } };
const FEED = { 'a-im': 'Incremental feed', 'x-ms-max-item-count': '1000' };

async function open(options = {}, container = {}, throughput = undefined) {
  const deployment = await EngineDeployment.open(options);
  await deployment.makeContainer(container, throughput);
  const client = sqlClient(deployment);
  const bulk = async (operations, goesOn = true) => {
    const headers = {
      'x-ms-cosmos-is-batch-request': 'true',
      'x-ms-cosmos-batch-continue-on-error': String(goesOn),
    };
    return (await client.send(`POST ${DOCS}`, operations, headers)).json;
  };
  return { deployment, client, bulk };
}

const own = (item) => item && Object.fromEntries(Object.entries(item).filter(([name]) => name[0] !== '_'));
const nameOf = ({ pk, id }) => `${pk} ${id}`;
const sorted = (items) => items.map(own).sort((a, b) => nameOf(a).localeCompare(nameOf(b)));
const statusesOf = (results) => results.map(({ statusCode }) => statusCode);

const creates = (count: number) =>
  Array.from({ length: count }, (_, n) => ({
    operationType: 'Create',
    partitionKey: `["p${n % 7}"]`,
    resourceBody: { id: `i${n}`, pk: `p${n % 7}` },
  }));

async function itemsIn(deployment: EngineDeployment, region: number) {
  return sorted((await sqlClient(deployment, { region }).send(`GET ${DOCS}`)).json.Documents);
}

const operation = fc
  .record({
    type: fc.constantFrom('Create', 'Upsert', 'Upsert', 'Replace', 'Patch', 'Delete', 'Read'),
    pk: fc.constantFrom('a', 'b', 'c'),
    id: fc.integer({ min: 0, max: 15 }).map(String),
    n: fc.nat(9),
    twist: fc.constantFrom(
      'etag',
      'key',
      'arity',
      'invalid',
      'condition',
      'id',
      'id',
      ...Array(25).fill('none'),
    ),
  })
  .map(({ type, pk, id, n, twist }) => {
    const item = {
      id: { invalid: `${id}/`, id: `${n}` }[twist] ?? id,
      pk: twist === 'key' ? 'other' : pk,
      n,
    };
    const patch = {
      operations: [{ op: twist === 'invalid' ? 'remove' : 'incr', path: n > 0 ? '/n' : '/m', value: 1 }],
      ...(twist === 'condition' && { condition: 'FROM c WHERE c.n > 4' }),
    };
    return {
      operationType: type,
      partitionKey: JSON.stringify(twist === 'arity' ? [pk, pk] : [pk]),
      ...(type !== 'Create' && type !== 'Upsert' && { id }),
      ...(type !== 'Read' && type !== 'Delete' && { resourceBody: type === 'Patch' ? patch : item }),
      ...(twist === 'etag' && { ifMatch: '"stale"' }),
    };
  });

test('results, items, replicas and metrics equal those of single operations', async () => {
  const requests = fc.array(
    fc.tuple(fc.array(operation, { minLength: 2, maxLength: 60, size: 'max' }), fc.boolean()),
    { minLength: 3, maxLength: 5 },
  );
  const shown = ({ statusCode, subStatusCode, requestCharge, resourceBody }) => [
    statusCode,
    subStatusCode,
    requestCharge,
    own(resourceBody),
  ];
  const check = fc.property(requests, async (all) => {
    const [together, alone] = [await open(), await open()];
    for (const [operations, goesOn] of all) {
      const expected = [];
      for (const one of operations) {
        const isSkipped = !goesOn && expected.some(({ statusCode }) => statusCode >= 400);
        expected.push(isSkipped ? { statusCode: 424, requestCharge: 0 } : (await alone.bulk([one]))[0]);
      }
      expect((await together.bulk(operations, goesOn)).map(shown)).toEqual(expected.map(shown));
    }
    await together.deployment.region(1).pull(together.deployment.region(0));
    const items = await itemsIn(alone.deployment, 0);
    for (const region of [0, 1]) expect(await itemsIn(together.deployment, region)).toEqual(items);
    await Promise.all([together.deployment.close(), alone.deployment.close()]);
  });
  await fc.assert(check, { numRuns: runs(80) });
});

test('a unique value goes to the first write of a block that asks for it', async () => {
  const { deployment, bulk } = await open({}, UNIQUE_CODES);
  onTestFinished(() => deployment.close());
  const operations = creates(14).map((one) => ({ ...one, resourceBody: { ...one.resourceBody, code: 1 } }));
  expect(statusesOf(await bulk(operations))).toEqual([...Array(7).fill(201), ...Array(7).fill(409)]);
});

test('at BoundedStaleness, each write of a request counts against K', async () => {
  const { deployment, bulk } = await open();
  onTestFinished(() => deployment.close());
  const { directory } = deployment;
  const consistency = { ...directory.state.consistency, level: 'BoundedStaleness' } as const;
  await directory.execute({ kind: 'changeConsistency', consistency });
  expect(statusesOf(await bulk(creates(40)))).toEqual(Array(40).fill(201));
  const { host, origin } = deployment.region(0);
  expect([...host.numbers()].map((number) => host.get(number).vector.get(origin))).toEqual([40]);
});

test('each conflict of a bulk request is deleted by its rid and partition key', async () => {
  const { deployment, bulk } = await open({}, { conflictResolutionPolicy: { mode: 'Custom' } });
  onTestFinished(() => deployment.close());
  const [here, there] = deployment.regions;
  const path = { database: 'd', container: 'c' };
  await bulk(creates(40));
  deployment.skewMs = 1_000;
  for (const { resourceBody } of creates(40))
    await there.items.create({ path, body: Buffer.from(JSON.stringify(resourceBody)) });
  await here.pull(there);
  const { conflicts } = here.engine;
  const listed = await conflicts.list(path);
  expect([listed.length, new Set(listed.map(({ conflict_lsn: lsn }) => lsn)).size]).toEqual([40, 6]);
  for (const { _rid, content } of listed) await conflicts.delete(path, _rid, [JSON.parse(content).pk]);
  expect(await conflicts.list(path)).toEqual([]);
});

test("a partition key's change feed has only its own items of a block", async () => {
  const { deployment, client, bulk } = await open();
  onTestFinished(() => deployment.close());
  await bulk(creates(70));
  const { json } = await client.send(`GET ${DOCS}`, '', {
    ...FEED,
    'x-ms-documentdb-partitionkey': '["p3"]',
  });
  expect(json.Documents.map(({ pk }) => pk)).toEqual(Array(10).fill('p3'));
});

test.each([true, false])(
  'a split between two blocks loses and repeats nothing (goes on: %s)',
  async (goesOn) => {
    const { deployment, bulk } = await open();
    onTestFinished(() => deployment.close());
    const { directory, regions } = deployment;
    const record = () => Object.values(directory.state.containers)[0];
    const range = { containerRid: record().rid, rangeId: '0' };
    await directory.execute({ kind: 'beginSplit', ...range });
    for (const region of regions) await region.parts.prepareSplits(record());
    const { host } = deployment.region(0);
    const split = async () => {
      await directory.execute({ kind: 'finishSplit', ...range });
      for (const region of regions) await region.parts.open(record());
    };
    // Each block first asks for backpressure, so the third waits here for the split.
    const commits = vi.spyOn(JointCommit.prototype, 'commit');
    let splitting: Promise<void> | undefined;
    let isSplit = false;
    vi.spyOn(host, 'backpressure').mockImplementation(() => {
      if (commits.mock.calls.length < 2 || isSplit) return undefined;
      splitting ??= split().then(() => {
        isSplit = true;
      });
      return splitting;
    });
    onTestFinished(() => void vi.restoreAllMocks());
    const operations = creates(100);
    expect(statusesOf(await bulk(operations, goesOn))).toEqual(Array(100).fill(201));
    expect(record().partitions).toHaveLength(2);
    await deployment.region(1).pull(deployment.region(0));
    const items = sorted(operations.map(({ resourceBody }) => resourceBody));
    const client = sqlClient(deployment);
    expect(sorted(await client.rows('SELECT * FROM c'))).toEqual(items);
  },
);

test.each([true, false])(
  'the rate limit refuses single writes of a request (goes on: %s)',
  async (goesOn) => {
    const { deployment, bulk } = await open({ settings: { rateLimit: true } }, {}, 400);
    onTestFinished(() => deployment.close());
    const statuses = statusesOf(await bulk(creates(100), goesOn));
    const written = statuses.indexOf(429);
    expect(written).toBeGreaterThan(16);
    expect(statuses.slice(written + 1)).toEqual(Array(99 - written).fill(goesOn ? 429 : 424));
    expect(
      await deployment.region(0).engine.resources.usage({ database: 'd', container: 'c' }),
    ).toMatchObject({
      itemCount: written,
    });
  },
);
