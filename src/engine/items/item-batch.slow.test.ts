import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { EngineDeployment, type EngineRegion } from '../../../test/kit/engine-deployment.ts';
import type { JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { BatchOperation, BatchResult, ItemResult } from '../messages.ts';

const PATH = { database: 'd', container: 'c' };

let deployment: EngineDeployment;
let a: EngineRegion;
let b: EngineRegion;

beforeEach(async () => {
  deployment = await EngineDeployment.open();
  a = deployment.region(0);
  b = deployment.region(1);
  await deployment.makeContainer();
});
afterEach(() => deployment.close());

const text = (item: JsonObject) => Buffer.from(JSON.stringify(item));

function run(...operations: BatchOperation[]): Promise<BatchResult> {
  return a.items.batch({ path: PATH, partitionKey: ['p'], operations });
}

function create(id: string, more: JsonObject = {}): BatchOperation {
  return { kind: 'create', body: text({ id, pk: 'p', ...more }) };
}

function statuses({ results }: BatchResult): unknown[] {
  return results.map((result) => {
    if (result === 'failed dependency') return 424;
    return 'error' in result ? result.error.code : result.status;
  });
}

async function read(region: EngineRegion, id: string): Promise<JsonObject | undefined> {
  try {
    const answer: ItemResult = await region.items.read({ path: PATH, id, partitionKey: ['p'] });
    return JSON.parse(answer.body?.toString() ?? '{}');
  } catch (error) {
    if (error instanceof DatabaseError && error.code === 'NotFound') return undefined;
    throw error;
  }
}

describe('a batch', () => {
  test('does all its operations, each seeing those before it, at one position', async () => {
    await run(create('old', { v: 1 }));
    const before = await read(a, 'old');
    const answer = await run(
      create('x', { n: 1 }),
      { kind: 'patch', id: 'x', body: text({ operations: [{ op: 'incr', path: '/n', value: 4 }] }) },
      { kind: 'read', id: 'x' },
      { kind: 'upsert', body: text({ id: 'y', pk: 'p' }) },
      {
        kind: 'replace',
        id: 'old',
        body: text({ id: 'old', pk: 'p', v: 2 }),
        ifMatch: String(before?._etag),
      },
      { kind: 'delete', id: 'y' },
      create('y', { again: true }),
      { kind: 'read', id: 'old', ifNoneMatch: '*' },
    );
    expect(statuses(answer)).toEqual([201, 200, 200, 201, 200, 204, 201, 304]);
    expect(answer).toMatchObject({ isCommitted: true, lsn: 2, sessionToken: '0:300000001#2#1=2#2=0' });
    expect(answer.charge).toBeGreaterThan(30);
    const seen = answer.results[2];
    expect(typeof seen === 'object' && 'body' in seen && JSON.parse(String(seen.body))).toMatchObject({
      n: 5,
    });
    expect(await read(a, 'y')).toMatchObject({ again: true });
    const stored = await read(a, 'x');
    expect(stored).toMatchObject({ n: 5 });
    expect(answer.results[1], 'the etag that was told is the one that is stored').toMatchObject({
      etag: stored?._etag,
    });
    expect(new Set(['x', 'y', 'old']).size).toBe(3);
    await b.pull(a);
    for (const id of ['x', 'y', 'old']) expect(await read(b, id), id).toEqual(await read(a, id));
  });

  test.each<[string, BatchOperation, string]>([
    ['a create of what is there', create('there'), 'Conflict'],
    ['a create of what it created', create('new'), 'Conflict'],
    ['a wrong etag', { kind: 'delete', id: 'there', ifMatch: '"x"' }, 'PreconditionFailed'],
    ['a replace of nothing', { kind: 'replace', id: 'no', body: text({ id: 'no', pk: 'p' }) }, 'NotFound'],
    ['a read of nothing', { kind: 'read', id: 'no' }, 'NotFound'],
    ['a read of what it deleted', { kind: 'read', id: 'gone' }, 'NotFound'],
    [
      'a patch that does not fit',
      { kind: 'patch', id: 'there', body: text({ operations: [] }) },
      'BadRequest',
    ],
    ['an item that is none', { kind: 'create', body: Buffer.from('{"pk":"p"}') }, 'BadRequest'],
  ])('with %s leaves nothing behind', async (_, operation, code) => {
    await run(create('there'), create('gone'));
    const answer = await run(create('new'), { kind: 'delete', id: 'gone' }, operation, create('later'));
    expect(answer.isCommitted).toBe(false);
    expect(statuses(answer)).toEqual([424, 424, code, 424]);
    expect(answer.lsn, 'no entry').toBe(1);
    expect(await read(a, 'new')).toBeUndefined();
    expect(await read(a, 'gone')).toBeDefined();
  });

  test('yields during a slow condition, also on an item that the batch wrote', async () => {
    const list = Array.from({ length: 60 }, (_, i) => i);
    const long =
      'EXISTS(SELECT VALUE 1 FROM x IN c.list JOIN y IN c.list JOIN z IN c.list WHERE x + y + z < 0)';
    const operations = [{ op: 'incr', path: '/v', value: 1 }];
    const patch = (id: string): BatchOperation => ({
      kind: 'patch',
      id,
      body: text({ condition: `FROM c WHERE NOT ${long}`, operations }),
    });
    await run(create('x', { v: 1, list }), create('y', { v: 1, list }));
    deployment.clockReadMs = 0.1;
    const ended: string[] = [];
    const batch = run(create('new'), patch('x'), patch('y')).finally(() => ended.push('batch'));
    await run(create('other')).finally(() => ended.push('other'));
    const answer = await batch;
    expect(ended).toEqual(['other', 'batch']);
    expect(statuses(answer)).toEqual([201, 200, 200]);
    expect(answer.results[1]).toMatchObject({ etag: (await read(a, 'x'))?._etag });
    const own = await run({ kind: 'upsert', body: text({ id: 'x', pk: 'p', v: 1, list }) }, patch('x'));
    expect(statuses(own)).toEqual([200, 200]);
  });

  test('checks a slow condition again after a merge, also with a write that has lost', async () => {
    const list = Array.from({ length: 60 }, (_, i) => i);
    const target = { path: PATH, partitionKey: ['p'], id: 'x' };
    const set = (path, value, more = {}) => text({ operations: [{ op: 'set', path, value }], ...more });
    await run(create('x', { seats: 1, list }));
    await b.pull(a);
    await b.items.patch(target, set('/seats', 0));
    await a.items.patch(target, set('/other', 1));
    await a.items.patch(target, set('/other', 2));
    deployment.clockReadMs = 0.1;
    const long =
      'EXISTS(SELECT VALUE 1 FROM x IN c.list JOIN y IN c.list JOIN z IN c.list WHERE x + y + z < 0)';
    const condition = `FROM c WHERE c.seats = 1 AND NOT ${long}`;
    const sale = a.items.patch(target, set('/sold', true, { condition })).catch((error) => error);
    await run(create('other'));
    await a.pull(b);
    expect(await read(a, 'x')).toMatchObject({ seats: 0, other: 2 });
    expect(await sale).toMatchObject({ code: 'PreconditionFailed' });
  });

  test('is refused if an item has another partition key', async () => {
    const other: BatchOperation = { kind: 'create', body: text({ id: 'x', pk: 'q' }) };
    expect((await run(create('y'), other)).results).toMatchObject([
      'failed dependency',
      { error: { code: 'PartitionKeyMismatch' } },
    ]);
    expect(await read(a, 'y')).toBeUndefined();
  });

  test('shows nothing older than its session token, even if the only writer lost those writes', async () => {
    await deployment.close();
    deployment = await EngineDeployment.open({ multipleWriteRegions: false });
    a = deployment.region(0);
    await deployment.makeContainer();
    const { sessionToken } = await run(create('x'));
    const batch = { path: PATH, partitionKey: ['p'], operations: [create('y')] };
    const lost = a.items.batch({ ...batch, sessionToken: '0:1#9#1=9#2=0' });
    await expect(lost).rejects.toMatchObject({ code: 'ReadSessionNotAvailable' });
    expect((await a.items.batch({ ...batch, sessionToken })).isCommitted).toBe(true);
    const body = text({ id: 'z', pk: 'p' });
    const alone = a.items.create({ path: PATH, partitionKey: ['p'], body, sessionToken: '0:1#9#1=9#2=0' });
    expect((await alone).status, 'a write shows nothing').toBe(201);
  });

  test('is never seen in part: not by a query, not in another region, not before it is durable', async () => {
    await run(...['1', '2', '3'].map((id) => create(id, { round: 0 })));
    await b.pull(a);
    const rounds = async (region: EngineRegion) => {
      const spec = { query: 'SELECT VALUE c.round FROM c', parameters: [] };
      const { rows } = await region.items.query({ path: PATH, partitionKey: ['p'], spec });
      return new Set(rows.map(String));
    };
    let isBusy = true;
    const writer = (async () => {
      for (let round = 1; round <= 30; round++) {
        await run(
          ...['1', '2', '3'].map((id): BatchOperation => {
            return { kind: 'upsert', body: text({ id, pk: 'p', round }) };
          }),
        );
        await b.pull(a);
      }
      isBusy = false;
    })();
    let looks = 0;
    while (isBusy) {
      expect((await rounds(a)).size).toBe(1);
      expect((await rounds(b)).size).toBe(1);
      looks++;
      await new Promise(deployment.runtime.soon);
    }
    await writer;
    expect(looks).toBeGreaterThan(3);
    expect(await rounds(b)).toEqual(new Set(['30']));
  });
});

test('the answer to a batch has room for 4 MiB of items read, and as much of items patched', async () => {
  await run(create('x', { text: 'x'.repeat(1_500_000) }));
  const reading: BatchOperation = { kind: 'read', id: 'x' };
  const refused = await run(create('y'), reading, reading, reading);
  expect(statuses(refused)).toEqual([424, 424, 424, 'ResponseTooLarge']);
  expect(await read(a, 'y')).toBeUndefined();
  const operations = [{ op: 'incr', path: '/n', value: 1 }];
  const patch: BatchOperation = { kind: 'patch', id: 'x', body: text({ operations }) };
  const { results } = await run(patch, patch, patch, reading);
  const shown = results.map((result) => (result as ItemResult).body !== undefined);
  expect(shown).toEqual([true, true, false, true]);
  expect((await read(a, 'x'))?.n).toBe(3);
});

test('a batch fails at the patch whose edits make it exceed one log entry', async () => {
  await run(create('x', { at0: { text: 'x'.repeat(2_000_000) } }));
  // Each leaves an edit that holds the text, and that no later one overwrites.
  const patches = Array.from({ length: 12 }, (_, i): BatchOperation => {
    const operations = [
      { op: 'set', path: '/next', value: {} },
      { op: 'move', from: `/at${i}/text`, path: '/next/text' },
      { op: 'move', from: '/next', path: `/at${i + 1}` },
    ];
    return { kind: 'patch', id: 'x', body: text({ operations }) };
  });
  expect(statuses(await run(...patches)).indexOf('RequestEntityTooLarge')).toBe(8);
  const there = { op: 'move', from: '/at0', path: '/other' };
  const back = { op: 'move', from: '/other', path: '/at0' };
  const toAndFro: BatchOperation = { kind: 'patch', id: 'x', body: text({ operations: [there, back] }) };
  const { isCommitted } = await run(...patches.map(() => toAndFro));
  expect(isCommitted, 'edits that were overwritten do not count').toBe(true);
});

describe('a batch that patches a large item again and again', () => {
  const counting = text({ operations: [{ op: 'incr', path: '/n', value: 1 }] });
  const patch: BatchOperation = { kind: 'patch', id: 'x', body: counting };
  const patches: BatchOperation[] = Array(11).fill(patch);
  /** Runs `work` as soon as the batch yields. */
  const meanwhile = <T>(work: () => Promise<T>) => new Promise(deployment.runtime.soon).then(work);

  beforeEach(async () => {
    await run(create('x', { text: 'x'.repeat(2_000_000), n: 0 }), create('old'));
    await a.host.drain();
    deployment.clockReadMs = 1;
  });

  test('lets others write, and answers with the versions that the log has', async () => {
    const reading = (id: string): BatchOperation => ({ kind: 'read', id });
    const [answer] = await Promise.all([
      run(create('y'), reading('y'), reading('old'), ...patches),
      meanwhile(() => {
        deployment.skewMs += 2_000;
        return run(create('between'));
      }),
    ]);
    const [x, y, old, between] = await Promise.all(['x', 'y', 'old', 'between'].map((id) => read(a, id)));
    expect(x?.n).toBe(11);
    expect(x?._ts, 'it came after the other').toBeGreaterThanOrEqual(Number(between?._ts));
    const results = answer.results as unknown as ItemResult[];
    expect(results.slice(0, 3).map(({ body }) => JSON.parse(String(body)))).toEqual([y, y, old]);
    expect(results.map(({ etag }) => etag)).toEqual(
      [y, y, old, ...patches.map(() => x)].map((one) => one?._etag),
    );
  });

  test("first lets the item merge another region's writes that have arrived", async () => {
    await b.pull(a);
    for (const _ of [1, 2, 3]) await b.items.batch({ path: PATH, partitionKey: ['p'], operations: [patch] });
    const pulling = a.pull(b);
    while (a.host.numbers().every((number) => a.host.get(number).arrivals.size === 0))
      await new Promise(deployment.runtime.soon);
    const [{ results }] = await Promise.all([run(patch), pulling]);
    expect(JSON.parse(results[0].body).n).toBe(4);
  });

  test('is retried when another write changes an item that it read', async () => {
    const upsert: BatchOperation = { kind: 'upsert', body: text({ id: 'x', pk: 'p', n: 100 }) };
    await Promise.all([run(...patches), meanwhile(() => run(upsert))]);
    expect((await read(a, 'x'))?.n).toBe(111);
  });

  test('makes another patch of that item wait', async () => {
    const [, other] = await Promise.all([run(...patches), meanwhile(() => run(patch))]);
    expect(JSON.parse(String((other.results[0] as ItemResult).body)).n).toBe(12);
  });

  test('does not fail on an inconsistent mix of reads from before and after another write', async () => {
    const [answer] = await Promise.all([
      run({ kind: 'read', id: 'old' }, ...patches, create('new')),
      meanwhile(() => run({ kind: 'delete', id: 'old' }, create('new'))),
    ]);
    expect(statuses(answer)[0]).toBe('NotFound');
  });

  test('times out without writing anything', async () => {
    const late = meanwhile(async () => {
      deployment.stoodStillMs += 6_000;
    });
    await expect(run(...patches)).rejects.toMatchObject({ code: 'RequestTimeout' });
    await late;
    expect((await read(a, 'x'))?.n).toBe(0);
  });

  test('counts its timeout from the request, including any wait before it runs', async () => {
    const running = run(...patches);
    deployment.stoodStillMs += 6_000;
    await expect(running).rejects.toMatchObject({ code: 'RequestTimeout' });
    expect((await read(a, 'x'))?.n).toBe(0);
  });
});

test('an id with a lone surrogate matches no item, not even its UTF-8 replacement', async () => {
  await run(create('\ufffd'));
  await a.host.drain();
  const id = '\ud800';
  const patched = await run({
    kind: 'patch',
    id,
    body: text({ operations: [{ op: 'remove', path: '/x' }] }),
  });
  const deleted = await run({ kind: 'delete', id });
  // Otherwise other regions would have to apply a write to an item that its origin had deleted.
  await run({ kind: 'upsert', body: text({ id: '\ufffd', pk: 'p', v: 2 }) });
  await b.pull(a);
  expect([patched, deleted].flatMap(statuses)).toEqual(['NotFound', 'NotFound']);
  expect(await read(b, '\ufffd')).toMatchObject({ v: 2 });
});

test('the items of one batch share a version, but not their index terms', async () => {
  await run(create('x', { v: 1 }), create('y', { v: 2 }));
  await a.host.drain();
  await run({ kind: 'upsert', body: text({ id: 'x', pk: 'p', v: 2 }) });
  await a.host.drain();
  const idsWith = async (v: number) => {
    const spec = { query: `SELECT VALUE c.id FROM c WHERE c.v = ${v}`, parameters: [] };
    const { rows } = await a.items.query({ path: PATH, partitionKey: ['p'], spec });
    return rows.map((row) => JSON.parse(String(row))).sort();
  };
  expect([await idsWith(1), await idsWith(2)]).toEqual([[], ['x', 'y']]);
});
