import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { EngineDeployment } from '../../../test/kit/engine-deployment.ts';
import type { Json, JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionKey, ScriptResourceKind } from '../../resource/index.ts';
import type { ItemTarget, ItemWrite, TriggerNames } from '../messages.ts';

const PATH = { database: 'd', container: 'c' };
const KEY: PartitionKey = ['k'];

let deployment: EngineDeployment;
/** Runs before each answer to a script. */
let beforeAnswer: () => Promise<void>;

beforeEach(async () => {
  beforeAnswer = async () => undefined;
  deployment = await EngineDeployment.open({ beforeAnswer: () => beforeAnswer() });
  const { resources } = deployment.region(0).engine;
  await resources.createDatabase({ id: 'd' }, undefined);
  await resources.createContainer('d', { id: 'c', partitionKey: { paths: ['/k'], kind: 'Hash' } }, undefined);
});

afterEach(() => deployment.close());

const engine = () => deployment.region(0).engine;
const script = (kind: ScriptResourceKind, id: string, body: string, more: JsonObject = {}) =>
  engine().scripts.create({ ...PATH, kind }, { id, body, ...more });

/** Stores `body` under a fresh name and runs it. */
async function run(body: string, args: readonly Json[] = [], key: PartitionKey | undefined = KEY) {
  const id = `p${Math.random()}`;
  await script('storedProcedure', id, body);
  const execution = { path: PATH, id, partitionKey: key, arguments: args, isLogging: true };
  const answer = await engine().scripts.execute(execution);
  return { ...answer, value: JSON.parse(answer.body.toString()) as Json };
}

const create = (item: JsonObject, triggers?: TriggerNames) => {
  const write: ItemWrite = { path: PATH, partitionKey: KEY, body: Buffer.from(JSON.stringify(item)) };
  return engine().items.create(triggers === undefined ? write : { ...write, triggers });
};
const target = (id: string): ItemTarget => ({ path: PATH, id, partitionKey: KEY });

async function read(id: string): Promise<JsonObject | undefined> {
  try {
    const answer = await engine().items.read(target(id));
    return JSON.parse(answer.body?.toString() ?? '') as JsonObject;
  } catch (error) {
    if (error instanceof DatabaseError && error.code === 'NotFound') return undefined;
    throw error;
  }
}

const refused = (code: string, text = '') =>
  expect.objectContaining({ code, message: expect.stringContaining(text) });

describe('stored procedures', () => {
  test('refuse arguments that are nested too deeply', async () => {
    const nested = (levels: number): Json => JSON.parse('['.repeat(levels) + ']'.repeat(levels)) as Json;
    const tell = 'function (a) { getContext().getResponse().setBody(JSON.stringify(a).length); }';
    expect((await run(tell, [nested(200)])).value).toBe(400);
    await expect(run(tell, [nested(100_000)])).rejects.toEqual(refused('BadRequest', 'nested too deeply'));
  });

  test('get large answers a few at a time, all of them and in order', async () => {
    await create({ id: 'big', k: 'k', text: 'x'.repeat(1 << 20) });
    let turns = 0;
    beforeAnswer = async () => void turns++;
    const { value } = await run(`function () {
      var seen = [];
      getContext().getResponse().setBody(seen);
      for (let n = 0; n < 6; n++) __.readDocument(__.getAltLink() + '/docs/big', () => seen.push(n));
    }`);
    expect(value).toEqual([0, 1, 2, 3, 4, 5]);
    expect(turns).toBeGreaterThan(1);
  });

  test('write several items at once, and see their own writes in reads and queries', async () => {
    await create({ id: 'old', k: 'k', n: 1 });
    const { value } = await run(`function () {
      var link = __.getSelfLink(), seen = {};
      __.createDocument(link, { id: 'a', k: 'k', n: 2 }, function (e, a) {
        __.replaceDocument(a._self, { id: 'a', k: 'k', n: 3 }, function (e, a) {
          __.deleteDocument(__.getAltLink() + '/docs/old', {}, function () {
            __.upsertDocument(link, { k: 'k', n: 4 }, function (e, made) {
              seen.madeId = typeof made.id;
              __.queryDocuments(link, { query: 'SELECT VALUE r.n FROM root r WHERE r.n > @n ORDER BY r.n',
                parameters: [{ name: '@n', value: 0 }] }, function (e, feed) {
                if (e) throw e;
                seen.numbers = feed;
                getContext().getResponse().setBody(seen);
              });
            });
          });
        });
      });
    }`);
    expect(value).toEqual({ madeId: 'string', numbers: [3, 4] });
    expect(await read('a')).toMatchObject({ n: 3 });
    expect(await read('old')).toBeUndefined();
  });

  test('a parameter of a query that is undefined equals nothing, and null equals null', async () => {
    await create({ id: 'a', k: 'k', none: null });
    const find = `function (value) {
      var parameters = [{ name: '@p', value: value }];
      var query = { query: 'SELECT VALUE c.id FROM c WHERE c.none = @p', parameters: parameters };
      __.queryDocuments(__.getSelfLink(), query, function (e, feed) {
        getContext().getResponse().setBody(feed);
      });
    }`;
    expect((await run(find, [])).value).toEqual([]);
    expect((await run(find, [null])).value).toEqual(['a']);
  });

  test('an exception rolls back all writes, and its message is reported', async () => {
    const body = `function () {
      __.createDocument(__.getSelfLink(), { id: 'a', k: 'k' }, function () {
        throw { number: 4711, body: 'not today' };
      });
    }`;
    const failure = await run(body).catch((error: unknown) => error);
    expect(failure).toEqual(refused('BadRequest', 'Exception = Error: not today'));
    expect(failure).toMatchObject({ substatus: 4711 });
    expect(await read('a')).toBeUndefined();
  });

  test('errors of the collection have numbers', async () => {
    await create({ id: 'a', k: 'k' });
    const { value } = await run(`function () {
      var link = __.getSelfLink(), seen = [];
      function note(e) { seen.push(e ? e.number : 0); getContext().getResponse().setBody(seen); }
      __.createDocument(link, { id: 'a', k: 'k' }, note);
      __.createDocument(link, { id: 'b', k: 'other' }, note);
      __.readDocument(__.getAltLink() + '/docs/none', note);
      __.replaceDocument(__.getAltLink() + '/docs/a', { id: 'a', k: 'k' }, { etag: 'x' }, note);
      __.queryDocuments(link, 'SELEC', note);
      __.readDocument('dbs/other/colls/c/docs/a', note);
      __.createDocument(link, { k: 'k' }, { disableAutomaticIdGeneration: true }, note);
    }`);
    expect(value).toEqual([409, 400, 404, 412, 400, 400, 400]);
  });

  test('stay in their logical partition', async () => {
    await create({ id: 'a', k: 'k' });
    const list = `function () {
      __.readDocuments(__.getSelfLink(), function (e, feed) {
        getContext().getResponse().setBody(feed.length);
      });
    }`;
    expect((await run(list)).value).toBe(1);
    expect((await run(list, [], ['other'])).value).toBe(0);
    const { _self } = (await read('a')) ?? {};
    const far = `function (link) {
      __.readDocument(link, function (e) { getContext().getResponse().setBody(e.number); });
    }`;
    expect((await run(far, [String(_self)], ['other'])).value).toBe(404);
  });

  test('resume a query from its continuation', async () => {
    for (let n = 0; n < 5; n++) await create({ id: `i${n}`, k: 'k', n });
    const { value } = await run(`function () {
      var all = [], pages = 0;
      function page(continuation) {
        var options = { pageSize: 2, continuation: continuation };
        __.queryDocuments(__.getSelfLink(), 'SELECT VALUE c.n FROM c', options,
          function (e, feed, info) {
            if (e) throw e;
            pages++;
            all = all.concat(feed);
            if (info.continuation) page(info.continuation);
            else getContext().getResponse().setBody([pages, all]);
          });
      }
      page();
    }`);
    expect(value).toEqual([3, [0, 1, 2, 3, 4]]);
  });

  test('take only continuations of the same query', async () => {
    for (const id of ['a', 'b']) await create({ id, k: 'k' });
    const ask = `function (query, continuation) {
      __.queryDocuments(__.getSelfLink(), query, { pageSize: 1, continuation: continuation },
        function (e, feed, info) {
          getContext().getResponse().setBody(e ? [e.number, e.message] : [feed, info.continuation]);
        });
    }`;
    const query = 'SELECT VALUE c.id FROM c';
    const { value } = await run(ask, [query]);
    const [, continuation = ''] = value as [unknown, string];
    expect((await run(ask, [query, continuation])).value).toEqual([['b'], expect.any(String)]);
    const refused = [400, expect.stringContaining('Invalid Continuation Token')];
    expect((await run(ask, [`${query} WHERE true`, continuation])).value).toEqual(refused);
    expect((await run(ask, [query, `${continuation}AAAA`])).value).toEqual(refused);
  });

  test('are run again after a concurrent write', async () => {
    await create({ id: 'count', k: 'k', n: 0 });
    await script(
      'storedProcedure',
      'add',
      `function () {
        __.readDocument(__.getAltLink() + '/docs/count', function (e, d) {
          d.n += 1;
          __.replaceDocument(d._self, d, function (e, d) { getContext().getResponse().setBody(d); });
        });
      }`,
    );
    const execution = { path: PATH, id: 'add', partitionKey: KEY, arguments: [], isLogging: false };
    const answers = await Promise.all(Array.from({ length: 4 }, () => engine().scripts.execute(execution)));
    const bodies = answers.map(({ body }) => JSON.parse(body.toString()) as JsonObject);
    expect(bodies.map(({ n }) => n).sort()).toEqual([1, 2, 3, 4]);
    const last = bodies.find(({ n }) => n === 4);
    expect(await read('count')).toEqual(last);
  });

  test('are run again when a concurrent write makes them throw', async () => {
    await create({ id: 'count', k: 'k', n: 0 });
    let answers = 0;
    beforeAnswer = async () => {
      answers += 1;
      if (answers === 2)
        await engine().items.upsert({
          path: PATH,
          partitionKey: KEY,
          body: Buffer.from('{"id":"count","k":"k","n":10}'),
        });
    };
    const { value } = await run(`function () {
      __.readDocument(__.getAltLink() + '/docs/count', function (e, read) {
        __.queryDocuments(__.getSelfLink(), 'SELECT VALUE c.n FROM c', function (e, found) {
          if (found[0] !== read.n) throw new Error('read ' + read.n + ', found ' + found[0]);
          getContext().getResponse().setBody(found);
        });
      });
    }`);
    expect(value).toEqual([10]);
    expect(answers).toBe(4);
  });

  test.each([
    ['a read', `__.readDocument(__.getAltLink() + '/docs/a', (e, d) => renew(d))`],
    ['a query', `__.queryDocuments(__.getSelfLink(), 'SELECT * FROM c', (e, feed) => renew(feed[0]))`],
  ])('do not revive an item that %s found and that has expired since', async (_, find) => {
    const container = { id: 'c', partitionKey: { paths: ['/k'], kind: 'Hash' }, defaultTtl: -1 };
    await engine().resources.replaceContainer(PATH, container);
    for (const record of Object.values(deployment.directory.state.containers))
      await deployment.region(0).parts.open(record);
    await create({ id: 'a', k: 'k', ttl: 100 });
    let answers = 0;
    beforeAnswer = async () => {
      if (++answers !== 2) return;
      deployment.skewMs += 100_000;
      expect(await read('a')).toBeUndefined();
    };
    await run(`function () {
      function renew(d) { if (d) __.upsertDocument(__.getSelfLink(), { id: d.id, k: d.k, ttl: 3600 }); }
      ${find};
    }`);
    expect(await read('a')).toBeUndefined();
  });

  test('return the _etag and _rid that readers see, despite concurrent writes', async () => {
    const id = 'make';
    await script(
      'storedProcedure',
      id,
      `function () {
        __.createDocument(__.getSelfLink(), { id: 'made', k: 'k' }, function (e, d) {
          __.readDocument(__.getAltLink() + '/docs/none', function () {
            getContext().getResponse().setBody(d);
          });
        });
      }`,
    );
    const execution = { path: PATH, id, partitionKey: KEY, arguments: [], isLogging: false };
    const running = engine().scripts.execute(execution);
    for (let n = 0; n < 20; n++) {
      await engine().items.create({
        path: PATH,
        partitionKey: ['x'],
        body: Buffer.from(JSON.stringify({ id: `x${n}`, k: 'x' })),
      });
    }
    const { _etag, _rid, _self } = JSON.parse((await running).body.toString()) as JsonObject;
    expect(await read('made')).toMatchObject({ _etag, _rid, _self });
  });

  test('keep valid links between the items that they create, despite concurrent creates', async () => {
    let others = 0;
    beforeAnswer = async () => void (await create({ id: `other${others++}`, k: 'k' }));
    await run(`function () {
      __.createDocument(__.getSelfLink(), { id: 'parent', k: 'k' }, function (e, parent) {
        __.createDocument(__.getSelfLink(), { id: 'child', k: 'k', link: parent._self, rid: parent._rid });
      });
    }`);
    const { _self, _rid } = (await read('parent')) ?? {};
    expect(await read('child')).toMatchObject({ link: _self, rid: _rid });
    const { rows } = await engine().items.list({ path: PATH });
    const rids = rows.map((row) => (JSON.parse(String(row)) as JsonObject)._rid);
    expect(new Set(rids).size, 'each has its own, and the script ran once').toBe(4);
  });

  test('see nothing older than the session token', async () => {
    await script('storedProcedure', 'p', 'function () { getContext().getResponse().setBody(1); }');
    const execute = (sessionToken: string) =>
      engine().scripts.execute({
        path: PATH,
        id: 'p',
        partitionKey: KEY,
        arguments: [],
        isLogging: false,
        sessionToken,
      });
    await expect(execute('0:1#9#1=9#2=0')).rejects.toEqual(refused('ReadSessionNotAvailable'));
    expect(String((await execute('0:1#0#1=0#2=0')).body)).toBe('1');
  });

  test('need a partition key, and a procedure', async () => {
    const execution = { path: PATH, id: 'none', partitionKey: KEY, arguments: [], isLogging: false };
    await expect(engine().scripts.execute(execution)).rejects.toEqual(refused('NotFound'));
    await script('storedProcedure', 'p', 'function () {}');
    const keyless = { ...execution, id: 'p', partitionKey: undefined };
    await expect(engine().scripts.execute(keyless)).rejects.toEqual(refused('PartitionKeyMismatch'));
  });

  test('of two upserts of a new script at once, one makes it and the other replaces it', async () => {
    const path = { ...PATH, kind: 'storedProcedure' } as const;
    const upserts = ['x', 'y'].map((body) => engine().scripts.upsert(path, { id: 'p', body }));
    expect(await Promise.all(upserts)).toMatchObject([{ isNew: true }, { isNew: false }]);
    expect(engine().scripts.read(path, 'p')).toMatchObject({ body: 'y' });
  });

  test('If-Match guards the upsert of a script that is there', async () => {
    const path = { ...PATH, kind: 'storedProcedure' } as const;
    const upsert = (body: string, etag: string) => engine().scripts.upsert(path, { id: 'p', body }, etag);
    // An upsert of a new script has no etag to match.
    const etag = String((await upsert('x', '"stale"')).script._etag);
    expect(await upsert('y', etag)).toMatchObject({ isNew: false });
    await expect(upsert('z', etag)).rejects.toEqual(refused('PreconditionFailed'));
    expect(engine().scripts.read(path, 'p')).toMatchObject({ body: 'y' });
  });

  test('scripts are listed by kind, and created, upserted, read and deleted by id', async () => {
    await script('storedProcedure', 'p', 'function () {}');
    expect(engine().scripts.list({ ...PATH, kind: 'trigger' })).toEqual([]);
    expect(engine().scripts.list({ ...PATH, kind: 'storedProcedure' })).toMatchObject([{ id: 'p' }]);
    await expect(script('storedProcedure', 'p', 'x')).rejects.toEqual(refused('Conflict'));
    const path = { ...PATH, kind: 'storedProcedure' } as const;
    expect(await engine().scripts.upsert(path, { id: 'p', body: 'y' })).toMatchObject({ isNew: false });
    expect(engine().scripts.read(path, 'p')).toMatchObject({ id: 'p', body: 'y' });
    await engine().scripts.delete(path, 'p');
    expect(() => engine().scripts.read(path, 'p')).toThrow(refused('NotFound'));
  });
});

describe('the timeout of a script', () => {
  test('ends an endless loop', async () => {
    deployment.clockReadMs = 5;
    await expect(run('function () { for (;;) {} }')).rejects.toEqual(refused('ScriptTimeout'));
  });

  test('ends its query too, and that cannot be caught', async () => {
    await create({ id: 'a', k: 'k', a: Array.from({ length: 1000 }, (_, n) => n) });
    const joins = ['w', 'x', 'y', 'z'].map((name) => `JOIN ${name} IN c.a`).join(' ');
    deployment.clockReadMs = 5;
    const running = run(
      `function (query) {
        __.queryDocuments(__.getSelfLink(), query, function () {});
        __.createDocument(__.getSelfLink(), { id: 'late', k: 'k' });
      }`,
      [`SELECT VALUE COUNT(1) FROM c ${joins} WHERE w + x + y + z < 0`],
    );
    await expect(running).rejects.toEqual(refused('ScriptTimeout'));
    expect(await read('late')).toBeUndefined();
  });
});

describe('triggers', () => {
  const pre = (id: string, body: string, triggerOperation = 'All') =>
    script('trigger', id, body, { triggerType: 'Pre', triggerOperation });
  const post = (id: string, body: string, triggerOperation = 'All') =>
    script('trigger', id, body, { triggerType: 'Post', triggerOperation });

  test('a pre-trigger changes what is written', async () => {
    await pre(
      'stamp',
      `function () { var r = getContext().getRequest(), b = r.getBody();
      b.by = r.getOperationType(); r.setBody(b); }`,
    );
    const answer = await create({ id: 'a', k: 'k' }, { pre: ['stamp'], post: [] });
    expect(answer.status).toBe(201);
    expect(JSON.parse(answer.body?.toString() ?? '')).toMatchObject({ id: 'a', by: 'Create' });
    expect(await read('a')).toMatchObject({ by: 'Create', _etag: answer.etag });
    const body = Buffer.from(JSON.stringify({ id: 'a', k: 'k' }));
    const triggers = { pre: ['stamp'], post: [] };
    expect((await engine().items.replace({ ...target('a'), triggers }, body)).status).toBe(200);
    expect(await read('a')).toMatchObject({ by: 'Replace' });
  });

  test('a pre-trigger that sets an id which is not a string causes 400', async () => {
    await pre('spoil', `function () { getContext().getRequest().setBody({ id: { toString: 1 }, k: 'k' }); }`);
    const creating = create({ id: 'a', k: 'k' }, { pre: ['spoil'], post: [] });
    await expect(creating).rejects.toEqual(refused('BadRequest'));
  });

  test('a post-trigger writes in the same transaction, and its exception rolls all back', async () => {
    await post(
      'audit',
      `function () { var d = getContext().getResponse().getBody();
      if (d.bad) throw new Error('bad');
      __.createDocument(__.getSelfLink(), { id: 'audit-' + d.id, k: 'k', rid: d._rid }); }`,
    );
    const triggers = { pre: [], post: ['audit'] };
    await create({ id: 'a', k: 'k' }, triggers);
    expect(await read('audit-a')).toMatchObject({ rid: (await read('a'))?._rid });
    await expect(create({ id: 'b', k: 'k', bad: true }, triggers)).rejects.toEqual(
      refused('BadRequest', 'bad'),
    );
    expect(await read('b')).toBeUndefined();
    expect(await read('audit-b')).toBeUndefined();
  });

  test('deletes have triggers too', async () => {
    await create({ id: 'a', k: 'k' });
    await post(
      'note',
      `function () { __.upsertDocument(__.getSelfLink(), { id: 'gone', k: 'k' }); }`,
      'Delete',
    );
    const answer = await engine().items.delete({ ...target('a'), triggers: { pre: [], post: ['note'] } });
    expect(answer).toMatchObject({ status: 204, body: undefined });
    expect(await read('a')).toBeUndefined();
    expect(await read('gone')).toMatchObject({ id: 'gone' });
  });

  test('replaces and deletes find an item by its _self', async () => {
    await pre('nothing', 'function () {}');
    await create({ id: 'a', k: 'k' });
    const [, database = '', , container = '', , id = ''] = String((await read('a'))?._self).split('/');
    const self = { ...target(id), path: { database, container }, triggers: { pre: ['nothing'], post: [] } };
    const body = Buffer.from('{"id":"a","k":"k","v":2}');
    expect((await engine().items.replace(self, body)).status).toBe(200);
    expect(await read('a')).toMatchObject({ v: 2 });
    await expect(engine().items.delete({ ...self, partitionKey: ['x'] })).rejects.toEqual(
      refused('NotFound'),
    );
    expect((await engine().items.delete(self)).status).toBe(204);
    await expect(engine().items.replace(self, body)).rejects.toEqual(refused('NotFound'));
  });

  test('a trigger of the wrong type or operation, or a missing one, is refused', async () => {
    await pre('onDelete', 'function () {}', 'Delete');
    for (const triggers of [
      { pre: ['onDelete'], post: [] },
      { pre: [], post: ['onDelete'] },
      { pre: ['none'], post: [] },
    ]) {
      await expect(create({ id: 'a', k: 'k' }, triggers)).rejects.toEqual(refused('BadRequest', 'trigger'));
    }
    expect(await read('a')).toBeUndefined();
  });

  test('a write with triggers still gets Conflict and PreconditionFailed', async () => {
    await pre('nothing', 'function () {}');
    await create({ id: 'a', k: 'k' });
    const triggers = { pre: ['nothing'], post: [] };
    await expect(create({ id: 'a', k: 'k' }, triggers)).rejects.toEqual(refused('Conflict'));
    const stale = { ...target('a'), ifMatch: '"x"', triggers };
    await expect(engine().items.delete(stale)).rejects.toEqual(refused('PreconditionFailed'));
  });
});

test('scripts write to the partition key -0, though its sign does not come through the sandbox', async () => {
  await script('trigger', 'pre', 'function () {}', { triggerType: 'Pre', triggerOperation: 'All' });
  const write = { path: PATH, partitionKey: [-0], body: Buffer.from('{"id":"i","k":-0}') };
  const created = await engine().items.create({ ...write, triggers: { pre: ['pre'], post: [] } });
  expect(String(created.body)).toContain('{"id":"i","k":-0,');
  const changing = `function (more) {
    __.readDocument(__.getAltLink() + '/docs/i', function (error, item) {
      __.replaceDocument(item._self, Object.assign(item, more));
    });
  }`;
  await run(changing, [{ n: 0 }], [-0]);
  const { body } = await engine().items.read({ ...target('i'), partitionKey: [-0] });
  expect(String(body)).toContain('{"id":"i","k":-0,"n":0,');
  await expect(run(changing, [{ k: 1 }], [-0])).rejects.toEqual(refused('BadRequest', "doesn't match"));
});
