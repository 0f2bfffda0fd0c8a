import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { EngineDeployment, type EngineRegion } from '../../../test/kit/engine-deployment.ts';
import type { JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { ItemResult, ItemTarget, ItemWrite } from '../messages.ts';
import { ResultError } from '../requests/result-error.ts';

const PATH = { database: 'd', container: 'c' };

let deployment: EngineDeployment;
let a: EngineRegion;
let b: EngineRegion;

async function open(options: Parameters<typeof EngineDeployment.open>[0] = {}): Promise<void> {
  deployment = await EngineDeployment.open(options);
  a = deployment.region(0);
  b = deployment.region(1);
  await deployment.makeContainer();
}

beforeEach(() => open());
afterEach(() => deployment.close());

function writing(item: JsonObject, more: Partial<ItemWrite> = {}): ItemWrite {
  return { path: PATH, partitionKey: ['p'], body: Buffer.from(JSON.stringify(item)), ...more };
}

function target(id: string, more: Partial<ItemTarget> = {}): ItemTarget {
  return { path: PATH, id, partitionKey: ['p'], ...more };
}

async function read(region: EngineRegion, id: string, more: Partial<ItemTarget> = {}): Promise<ItemResult> {
  return region.items.read(target(id, more));
}

function json(answer: ItemResult): JsonObject {
  return JSON.parse(answer.body?.toString() ?? '{}');
}

/** The error code, with `*` when the answer carries a position. */
async function refusal(answer: Promise<unknown>): Promise<string> {
  const error = await answer.then(
    () => 'no refusal',
    (reason: unknown) => reason,
  );
  if (!(error instanceof DatabaseError)) throw error;
  return error instanceof ResultError ? `${error.code}*` : error.code;
}

describe('an item', () => {
  test('is created, read, replaced, deleted', async () => {
    const made = await a.items.create(writing({ id: 'i', pk: 'p', v: 1 }));
    expect(made).toMatchObject({ status: 201, containerPath: 'dbs/d/colls/c', rangeId: '0', charge: 6.28 });
    expect(made.sessionToken).toBe('0:300000001#1#1=1#2=0');
    const item = json(made);
    expect(Object.keys(item)).toEqual(['id', 'pk', 'v', '_rid', '_self', '_etag', '_attachments', '_ts']);
    expect(item._etag).toBe(made.etag);

    const got = await read(a, 'i');
    expect([got.status, got.charge, got.body?.toString()]).toEqual([200, 1, made.body?.toString()]);
    // Reading moves no position.
    expect(got.sessionToken).toBe(made.sessionToken);

    const replaced = await a.items.replace(target('i'), Buffer.from('{"id":"i","pk":"p","v":2}'));
    expect(replaced).toMatchObject({ status: 200, charge: 10.66 });
    expect(json(replaced)).toMatchObject({ v: 2, _rid: item._rid });
    expect(replaced.etag).not.toBe(made.etag);

    const gone = await a.items.delete(target('i'));
    expect(gone).toMatchObject({ status: 204, body: undefined, etag: undefined });
    expect(await refusal(read(a, 'i'))).toBe('NotFound*');
  });

  test('exists once in its logical partition, and again in another', async () => {
    await a.items.create(writing({ id: 'i', pk: 'p' }));
    expect(await refusal(a.items.create(writing({ id: 'i', pk: 'p' })))).toBe('Conflict*');
    const other = await a.items.create(writing({ id: 'i', pk: 'q' }, { partitionKey: ['q'] }));
    expect(other.status).toBe(201);
  });

  test('of many concurrent creates one succeeds', async () => {
    const tries = Array.from({ length: 20 }, () => a.items.create(writing({ id: 'i', pk: 'p' })));
    const outcomes = await Promise.all(tries.map((attempt) => attempt.then((won) => won.status, refusalOf)));
    expect(outcomes.sort()).toEqual([201, ...Array.from({ length: 19 }, () => 'Conflict')]);
  });

  test('that was deleted can be created again, with another rid', async () => {
    const first = json(await a.items.create(writing({ id: 'i', pk: 'p' })));
    await a.items.delete(target('i'));
    const second = json(await a.items.create(writing({ id: 'i', pk: 'p' })));
    expect(second._rid).not.toBe(first._rid);
  });

  test('upsert creates or replaces', async () => {
    expect((await a.items.upsert(writing({ id: 'i', pk: 'p' }))).status).toBe(201);
    expect((await a.items.upsert(writing({ id: 'i', pk: 'p' }))).status).toBe(200);
  });
});

function refusalOf(error: unknown): string {
  return error instanceof DatabaseError ? error.code : String(error);
}

describe('invalid requests', () => {
  test.each<[string, () => Promise<unknown>, string]>([
    [
      'missing to replace',
      () => a.items.replace(target('x'), Buffer.from('{"id":"x","pk":"p"}')),
      'NotFound*',
    ],
    [
      'missing to patch',
      () => a.items.patch(target('x'), Buffer.from('[{"op":"set","path":"/v","value":1}]')),
      'NotFound*',
    ],
    ['missing to delete', () => a.items.delete(target('x')), 'NotFound*'],
    ['another key in the body', () => a.items.create(writing({ id: 'i', pk: 'q' })), 'PartitionKeyMismatch'],
    [
      'too many key components',
      () => a.items.create(writing({ id: 'i', pk: 'p' }, { partitionKey: ['p', 'q'] })),
      'PartitionKeyMismatch',
    ],
    [
      'no key to delete by',
      () => a.items.delete(target('x', { partitionKey: undefined })),
      'PartitionKeyMismatch',
    ],
    [
      'no such container',
      () => a.items.create(writing({ id: 'i' }, { path: { database: 'd', container: 'x' } })),
      'OwnerNotFound',
    ],
    [
      'no such database',
      () => a.items.create(writing({ id: 'i' }, { path: { database: 'x', container: 'c' } })),
      'OwnerNotFound',
    ],
    [
      'a stronger level',
      () => a.items.create(writing({ id: 'i', pk: 'p' }, { consistency: 'Strong' })),
      'BadRequest',
    ],
    [
      'another container meant',
      () => a.items.create(writing({ id: 'i', pk: 'p' }, { intendedContainerRid: 'x' })),
      'IntendedContainerMismatch',
    ],
    [
      'a malformed token',
      () => a.items.create(writing({ id: 'i', pk: 'p' }, { sessionToken: '0:x' })),
      'BadRequest',
    ],
    [
      'no JSON',
      () => a.items.create({ path: PATH, partitionKey: ['p'], body: Buffer.from('{') }),
      'BadRequest',
    ],
    ['no id', () => a.items.create(writing({ pk: 'p' })), 'BadRequest'],
  ])('%s', async (_, attempt, code) => {
    expect(await refusal(attempt())).toBe(code);
  });

  test('an invalid read throws synchronously', async () => {
    expect(() => a.items.read(target('x', { consistency: 'BoundedStaleness' }))).toThrow(/not stronger/);
    expect(() => a.items.read(target('x', { partitionKey: undefined }))).toThrow(/must be supplied/);
  });
});

describe('preconditions', () => {
  test('If-Match guards replace, upsert, patch and delete', async () => {
    const { etag } = await a.items.create(writing({ id: 'i', pk: 'p' }));
    const body = Buffer.from('{"id":"i","pk":"p"}');
    const stale = { ifMatch: '"stale"' };
    expect(await refusal(a.items.replace(target('i', stale), body))).toBe('PreconditionFailed*');
    expect(await refusal(a.items.upsert(writing({ id: 'i', pk: 'p' }, stale)))).toBe('PreconditionFailed*');
    const patch = Buffer.from('[{"op":"set","path":"/v","value":1}]');
    expect(await refusal(a.items.patch(target('i', stale), patch))).toBe('PreconditionFailed*');
    expect(await refusal(a.items.delete(target('i', stale)))).toBe('PreconditionFailed*');

    const ifMatch = etag ?? '';
    expect((await a.items.replace(target('i', { ifMatch }), body)).status).toBe(200);
    expect(await refusal(a.items.delete(target('i', { ifMatch })))).toBe('PreconditionFailed*');
    expect((await a.items.delete(target('i', { ifMatch: '*' }))).status).toBe(204);
    // An upsert of something new has nothing to match.
    expect((await a.items.upsert(writing({ id: 'i', pk: 'p' }, stale))).status).toBe(201);
  });

  test('If-None-Match answers 304', async () => {
    const { etag } = await a.items.create(writing({ id: 'i', pk: 'p' }));
    expect(await read(a, 'i', { ifNoneMatch: etag ?? '' })).toMatchObject({
      status: 304,
      body: undefined,
      etag,
    });
    expect((await read(a, 'i', { ifNoneMatch: '*' })).status).toBe(304);
    expect((await read(a, 'i', { ifNoneMatch: '"other"' })).status).toBe(200);
  });

  test('a patch applies only if its condition holds', async () => {
    await a.items.create(writing({ id: 'i', pk: 'p', v: 1 }));
    const patch = (condition: string) =>
      a.items.patch(
        target('i'),
        Buffer.from(JSON.stringify({ condition, operations: [{ op: 'incr', path: '/v', value: 1 }] })),
      );
    expect(await refusal(patch('from c where c.v = 2'))).toBe('PreconditionFailed*');
    expect(await refusal(patch('from c where c.missing = 2'))).toBe('PreconditionFailed*');
    expect(await refusal(patch('from c where where'))).toBe('BadRequest*');
    expect(json(await patch('from c where c.v = 1'))).toMatchObject({ v: 2 });
  });

  describe('a condition that takes long', () => {
    const list = Array.from({ length: 60 }, (_, i) => i);
    const none =
      'NOT EXISTS(SELECT VALUE 1 FROM x IN c.list JOIN y IN c.list JOIN z IN c.list WHERE x + y + z < 0)';
    const patch = () => {
      const operations = [{ op: 'incr', path: '/v', value: 1 }];
      const body = Buffer.from(JSON.stringify({ condition: `FROM c WHERE c.v = 1 AND ${none}`, operations }));
      return a.items.patch(target('i'), body);
    };
    beforeEach(() => a.items.create(writing({ id: 'i', pk: 'p', v: 1, list })));

    test('lets others write meanwhile', async () => {
      const ended: string[] = [];
      const patching = patch().then((answer) => {
        ended.push('patch');
        expect(json(answer)).toMatchObject({ v: 2 });
      });
      await a.items.create(writing({ id: 'other', pk: 'p' })).then(() => ended.push('other'));
      await patching;
      expect(ended).toEqual(['other', 'patch']);
    });

    test('must hold for the version that is patched', async () => {
      const patching = refusal(patch());
      await a.items.replace(target('i'), Buffer.from(JSON.stringify({ id: 'i', pk: 'p', v: 5, list })));
      expect(await patching).toBe('PreconditionFailed*');
      expect(json(await read(a, 'i'))).toMatchObject({ v: 5 });
    });
  });
});

describe('session tokens', () => {
  test('a region that is behind waits', async () => {
    const { sessionToken } = await a.items.create(writing({ id: 'i', pk: 'p' }));
    await a.deafen();
    const reading = read(b, 'i', { sessionToken });
    await b.pull(a);
    expect((await reading).status).toBe(200);
  });

  test('a region that is still behind after the wait forwards the read', async () => {
    const { sessionToken } = await a.items.create(writing({ id: 'i', pk: 'p', v: 1 }));
    const answer = await read(b, 'i', { sessionToken });
    expect(json(answer)).toMatchObject({ v: 1 });
    expect(answer.sessionToken).toBe(sessionToken);
    expect(await refusal(read(b, 'other', { sessionToken }))).toBe('NotFound*');
  });

  test('a region that is behind answers 404/1002 when no other region can answer', async () => {
    const { sessionToken } = await a.items.create(writing({ id: 'i', pk: 'p' }));
    await a.deafen();
    expect(await refusal(read(b, 'i', { sessionToken }))).toBe('ReadSessionNotAvailable*');
    // B reaches A over a new channel once A listens again.
    await a.listen();
    expect((await read(b, 'i', { sessionToken })).status).toBe(200);
  });

  test('a region that stops listening ends the channels it had', async () => {
    const { sessionToken } = await a.items.create(writing({ id: 'i', pk: 'p' }));
    expect((await read(b, 'i', { sessionToken })).status).toBe(200);
    await a.deafen();
    expect(await refusal(read(b, 'i', { sessionToken }))).toBe('ReadSessionNotAvailable*');
  });

  test.each([
    { level: 'Session', consistency: 'Eventual' },
    { level: 'Session', consistency: 'ConsistentPrefix' },
    { level: 'Eventual' },
    { level: 'ConsistentPrefix' },
  ] as const)('reads below Session show what the region has, at once: %j', async ({ level, ...asked }) => {
    const consistency = { ...deployment.directory.state.consistency, level };
    await deployment.directory.execute({ kind: 'changeConsistency', consistency });
    const { sessionToken } = await a.items.create(writing({ id: 'i', pk: 'p' }));
    // With a range that this region has not heard of.
    const context = { ...asked, sessionToken: `${sessionToken},7:1#1#1=1#2=0` };
    expect(() => b.items.read(target('i', context))).toThrow('does not exist');
    const scope = { path: PATH, ...context };
    expect((await b.items.list(scope)).rows).toEqual([]);
    const spec = { query: 'SELECT * FROM c', parameters: [] };
    expect((await b.items.query({ ...scope, spec })).rows).toEqual([]);
    expect((await b.items.changes({ ...scope, mode: 'latest', start: { kind: 'beginning' } })).rows).toEqual(
      [],
    );
    const write = b.items.create(writing({ id: 'j', pk: 'p' }, context));
    expect(await refusal(write), 'writes follow their token at any level').toBe('ReadSessionNotAvailable*');
  });

  test('a position that no region has is not available', async () => {
    expect(await refusal(read(b, 'i', { sessionToken: '0:1#9#1=9#2=0' }))).toBe('ReadSessionNotAvailable*');
  });

  test('tokens of unknown ranges and simple tokens set no minimum position', async () => {
    expect(await refusal(read(b, 'i', { sessionToken: '7:1#9#1=9,0:5' }))).toBe('NotFound*');
  });

  test('deleting a partition key also deletes what the session wrote in another region', async () => {
    const { sessionToken } = await a.items.create(writing({ id: 'i', pk: 'p' }));
    const scope = { path: PATH, partitionKey: ['p'], sessionToken };
    expect(await refusal(b.items.deletePartitionKey(scope))).toBe('ReadSessionNotAvailable*');
    const deleting = b.items.deletePartitionKey(scope);
    await b.pull(a);
    expect((await deleting).sessionToken).toBe('0:300000001#2#1=1#2=1');
    expect(await refusal(read(b, 'i'))).toBe('NotFound*');
  });

  test('a write in a multi-write account waits for its token too', async () => {
    const { sessionToken } = await a.items.create(writing({ id: 'i', pk: 'p' }));
    expect(await refusal(b.items.create(writing({ id: 'j', pk: 'p' }, { sessionToken })))).toBe(
      'ReadSessionNotAvailable*',
    );
    await b.pull(a);
    const made = await b.items.create(writing({ id: 'j', pk: 'p' }, { sessionToken }));
    expect(made.sessionToken).toBe('0:300000001#2#1=1#2=1');
  });
});

describe('an item that is named by its _self', () => {
  async function made(): Promise<{ self: ItemTarget; sessionToken: string }> {
    const answer = await a.items.create(writing({ id: 'i', pk: 'p' }));
    const [, database = '', , container = '', , id = ''] = String(json(answer)._self).split('/');
    return { self: target(id, { path: { database, container } }), sessionToken: answer.sessionToken };
  }
  const body = Buffer.from('{"id":"i","pk":"p","v":2}');
  const patch = Buffer.from('[{"op":"set","path":"/v","value":2}]');
  const operations = [
    { name: 'read', status: 200, ask: async (self: ItemTarget) => b.items.read(self) },
    { name: 'replace', status: 200, ask: (self: ItemTarget) => b.items.replace(self, body) },
    { name: 'patch', status: 200, ask: (self: ItemTarget) => b.items.patch(self, patch) },
    { name: 'delete', status: 204, ask: (self: ItemTarget) => b.items.delete(self) },
  ];

  test.each(operations)('is found by a $name that waited for its token', async ({ ask, status }) => {
    const { self, sessionToken } = await made();
    await a.deafen();
    const asking = ask({ ...self, sessionToken });
    await b.pull(a);
    expect((await asking).status).toBe(status);
  });

  test.each(operations)('is not found by a $name once it is deleted', async ({ ask }) => {
    const { self } = await made();
    await a.items.delete(target('i'));
    await b.pull(a);
    expect(await refusal(ask(self))).toBe('NotFound*');
  });

  test.each(operations)('is not found by a $name under another partition key', async ({ ask }) => {
    const { self } = await made();
    await b.pull(a);
    expect(await refusal(ask({ ...self, partitionKey: ['q'] }))).toBe('NotFound*');
  });

  test('is not reported missing before its delete is durable', async () => {
    await deployment.close();
    await open({ syncMs: 20 });
    const { self } = await made();
    const deleting = a.items.delete(target('i'));
    // By now the delete is applied, but not durable.
    await new Promise<void>((resolve) => deployment.runtime.soon(resolve));
    const error = await (async () => a.items.read(self))().catch((reason: unknown) => reason);
    expect(error).toMatchObject({ code: 'NotFound', head: { basedOn: (await deleting).lsn } });
  });
});

describe('one write region', () => {
  beforeEach(async () => {
    await deployment.close();
    await open({ multipleWriteRegions: false });
  });

  test('the read regions refuse writes with 403/3', async () => {
    await a.items.create(writing({ id: 'i', pk: 'p' }));
    await b.pull(a);
    const body = Buffer.from('{"id":"i","pk":"p"}');
    expect(await refusal(b.items.create(writing({ id: 'j', pk: 'p' })))).toBe('WriteForbidden');
    expect(await refusal(b.items.upsert(writing({ id: 'i', pk: 'p' })))).toBe('WriteForbidden');
    expect(await refusal(b.items.replace(target('i'), body))).toBe('WriteForbidden');
    expect(await refusal(b.items.delete(target('i')))).toBe('WriteForbidden');
    const patch = Buffer.from('[{"op":"set","path":"/v","value":1}]');
    expect(await refusal(b.items.patch(target('i'), patch))).toBe('WriteForbidden');
    expect(await refusal(b.items.deletePartitionKey({ path: PATH, partitionKey: ['p'] }))).toBe(
      'WriteForbidden',
    );
    expect((await read(b, 'i')).status).toBe(200);
  });

  test('the read regions also refuse changes of metadata', async () => {
    const { resources } = b.engine;
    const container = resources.readContainer(PATH);
    expect(await refusal(resources.createDatabase({ id: 'new' }, undefined))).toBe('WriteForbidden');
    expect(
      await refusal(resources.createContainer(PATH.database, { ...container, id: 'new' }, undefined)),
    ).toBe('WriteForbidden');
    expect(await refusal(resources.replaceContainer(PATH, container))).toBe('WriteForbidden');
    expect(await refusal(resources.deleteContainer(PATH))).toBe('WriteForbidden');
    expect(await refusal(resources.deleteDatabase(PATH.database))).toBe('WriteForbidden');
    expect(a.engine.resources.listDatabases()).toHaveLength(1);
  });

  test('the write region ignores tokens: it has everything by definition', async () => {
    const made = await a.items.create(writing({ id: 'i', pk: 'p' }, { sessionToken: '0:1#9#1=9#2=0' }));
    expect(made.status).toBe(201);
  });
});

describe('a container that is deleted', () => {
  const rid = () => String(a.engine.resources.readContainer(PATH)._rid);

  test('takes no write from a request that found it before', async () => {
    const { sessionToken } = await b.items.create(writing({ id: 'i', pk: 'p' }));
    const numbers = [...a.host.numbers()];
    const late = a.items.create(writing({ id: 'j', pk: 'p' }, { sessionToken }));
    await deployment.directory.execute({ kind: 'deleteContainer', rid: rid(), ifMatch: undefined });
    const lateAnswer = refusal(late);
    const record = numbers.map((number) => a.host.get(number));
    expect(record).toEqual([undefined]);
    expect(['OwnerNotFound', 'ReadSessionNotAvailable*']).toContain(await lateAnswer);
    expect([...a.host.numbers()]).toEqual([]);
    expect(a.failures).toEqual([]);
  });

  test('is not reopened by a caller that still holds its record', async () => {
    const [record] = Object.values(deployment.directory.state.containers);
    if (record === undefined) throw new RangeError('there is a container');
    await deployment.directory.execute({ kind: 'deleteContainer', rid: record.rid, ifMatch: undefined });
    await a.parts.drop(record);
    await a.parts.open(record);
    expect([...a.host.numbers()]).toEqual([]);
  });

  test('shares no items with a new container of the same name', async () => {
    const before = await a.items.create(writing({ id: 'i', pk: 'p' }));
    await a.engine.resources.deleteContainer(PATH);
    expect(await refusal(a.items.create(writing({ id: 'i', pk: 'p' })))).toBe('OwnerNotFound');
    const body = { id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 } };
    await a.engine.resources.createContainer('d', body, undefined);
    expect(await refusal(read(a, 'i'))).toBe('NotFound*');
    const after = await a.items.create(writing({ id: 'i', pk: 'p' }));
    expect(after.containerRid).not.toBe(before.containerRid);
  });
});
