import { afterEach, beforeEach, expect, test } from 'vitest';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

/** Both round to the same double. */
const [T, U] = ['638676324052177511', '638676324052177512'];
const MEMBERS = `"t":${T},"o":{"u":${U},"ids":[${T},${U}]},"max":9223372036854775807,"price":0.1234567890123456789`;
const ITEM = `{"id":"i","pk":"p","n":1,${MEMBERS}}`;
let deployment: EngineDeployment;
let a: ReturnType<typeof sqlClient>;
let b: typeof a;

const operation = (op, path, value) => `[{"op":"${op}","path":"${path}","value":${value}}]`;
const patch = async (client, ...parts) =>
  (await client.send(`PATCH ${DOCS}/i`, operation(...parts), KEY_P)).text;
const read = async (client) => (await client.send(`GET ${DOCS}/i`, '', KEY_P)).text;

async function replicate() {
  await deployment.region(0).pull(deployment.region(1));
  await deployment.region(1).pull(deployment.region(0));
}

beforeEach(async () => {
  deployment = await EngineDeployment.open();
  await deployment.makeContainer();
  [a, b] = [0, 1].map((region) => sqlClient(deployment, { region }));
  await a.send(`POST ${DOCS}`, ITEM, KEY_P);
  await replicate();
});
afterEach(() => deployment.close());

test.each([
  ['set', '/n', '2', `"n":2,${MEMBERS}`],
  ['set', '/n', `{"x":[-${U},2.0]}`, `"n":{"x":[-${U},2.0]}`],
  ['add', '/o/ids/0', U, `"ids":[${U},${T},${U}]`],
  ['incr', '/t', '1', `"t":${U}`],
  ['incr', '/n', T, `"n":${U}`],
  ['incr', '/n', '9007199254740992', '"n":9007199254740993'],
  ['incr', '/t', `-${U}`, '"t":-1,'],
  ['incr', '/max', '-1.0', '"max":9223372036854775806'],
  ['incr', '/o/ids/0', '1', `"ids":[${U},${U}]`],
  ['set', '/t/text', '1', 'does not exist'],
])('patch: %s %s %s', async (op, path, value, expected) => {
  expect(await patch(a, op, path, value)).toContain(expected);
});

test.each(['True', 'False'])('a patch in a batch keeps digits, atomic: %s', async (atomic) => {
  const body = `[{"operationType":"Patch","id":"i","resourceBody":{"operations":${operation('incr', '/n', T)}}}]`;
  const headers = { 'x-ms-cosmos-is-batch-request': 'True', 'x-ms-cosmos-batch-atomic': atomic, ...KEY_P };
  expect((await a.send(`POST ${DOCS}`, body, headers)).text).toContain(`"n":${U},${MEMBERS}`);
});

test('concurrent patches merge without rounding', async () => {
  await patch(a, 'incr', '/t', 5);
  await patch(b, 'incr', '/t', -5);
  await patch(a, 'incr', '/n', T);
  await patch(b, 'incr', '/n', T);
  await patch(a, 'set', '/x', T);
  await patch(a, 'incr', '/x', 1);
  await patch(b, 'set', '/y', `[${T}]`);
  await replicate();
  const merged = await read(a);
  expect(await read(b)).toBe(merged);
  for (const part of [`"n":${2n * BigInt(T) + 1n},${MEMBERS}`, `"x":${U}`, `"y":[${T}]`])
    expect(merged).toContain(part);
});

test('scripts keep the digits of the numbers that they do not change', async () => {
  const link = JSON.stringify(`${DOCS}/i`);
  const procedure = `function () { __.readDocument(${link}, (_, d) => { d.n++; __.replaceDocument(${link}, d); }); }`;
  await a.send('POST /dbs/d/colls/c/sprocs', { id: 's', body: procedure });
  await a.send('POST /dbs/d/colls/c/sprocs/s', [], KEY_P);
  expect(await read(a)).toContain(`"n":2,${MEMBERS}`);

  const body = 'function () { const d = __.request.getBody(); d.n = 3; __.request.setBody(d); }';
  await a.send('POST /dbs/d/colls/c/triggers', {
    id: 't',
    body,
    triggerType: 'Pre',
    triggerOperation: 'All',
  });
  for (const t of [U, String(Number(T))]) {
    await a.send(`PUT ${DOCS}/i`, ITEM.replace(T, t), {
      ...KEY_P,
      'x-ms-documentdb-pre-trigger-include': 't',
    });
    expect(await read(a)).toContain(`"n":3,${MEMBERS.replace(T, t)}`);
  }
});

test.each([
  ['SELECT c.t, c.o.u, c.max FROM c', `{"t":${T},"u":${U},"max":9223372036854775807}`],
  ['SELECT DISTINCT VALUE c.t FROM c', T],
  ['SELECT VALUE {a: [c.o, c.o.ids[1]]} FROM c ORDER BY c.t', `{"a":[{"u":${U},"ids":[${T},${U}]},${U}]}`],
  ['SELECT VALUE [ToString(c.t), ToString(c.id), IntMod(c.o.u, 100)] FROM c', `["${T}","i",12]`],
  ['SELECT VALUE x FROM c JOIN x IN c.o.ids', `${T},${U}`],
  ['SELECT VALUE c.nope ?? (SELECT VALUE c.max) FROM c', '9223372036854775807'],
  ["SELECT TOP 1 VALUE c.t FROM c ORDER BY RANK FullTextScore(c.id, 'x')", T],
])('%s', async (query, rows) => {
  expect((await a.query(query, query.includes('RANK') ? KEY_P : {})).text).toContain(`"Documents":[${rows}]`);
});

test('a script keeps the digits of the long integers that it moves', async () => {
  const link = JSON.stringify(`${DOCS}/i`);
  const [first, second] = ['9007199254740993', '-9223372036854775807'];
  await a.send(`PUT ${DOCS}/i`, ITEM.replace('{', `{"queue":[${first},{"job":${second}}],`), KEY_P);
  const change = `d.queue = [d.queue.pop(), d.queue.pop(), 2 ** 60]; __.replaceDocument(${link}, d);`;
  const body = `function () { __.readDocument(${link}, (_, d) => { ${change} }); }`;
  await a.send('POST /dbs/d/colls/c/sprocs', { id: 'move', body });
  await a.send('POST /dbs/d/colls/c/sprocs/move', [], KEY_P);
  expect(await read(a)).toContain(`"queue":[{"job":${second}},${first},${2 ** 60}]`);
});

test.each(
  [
    ['c.t = @v', T, 'i'],
    ['c.t = @v', U, 'j'],
    ['c.t > @v', T, 'j'],
    ['ARRAY_CONTAINS(@v, c.t)', `[1, ${U}]`, 'j'],
    ['c.t = @v.t', `{"t": ${T}}`, 'i'],
    ['ARRAY_CONTAINS(@v, c.t)', `[${'1,'.repeat(40_000)}${U}]`, 'j'],
  ].map(([where, value, id]) => ({ where, value, id })),
)('a parameter keeps its digits: $where', async ({ where, value, id }) => {
  await a.send(`POST ${DOCS}`, `{"id":"j","pk":"p","t":${U}}`, KEY_P);
  const body = `{"query":"SELECT VALUE c.id FROM c WHERE ${where}","parameters":[{"name":"@v","value":${value}}]}`;
  const { text } = await a.send(`POST ${DOCS}`, body, { ...KEY_P, 'x-ms-documentdb-isquery': 'True' });
  expect(text).toContain(`"Documents":["${id}"]`);
});

test.each([
  [T, 200],
  [U, 412],
])('the condition of a patch compares with %s exactly', async (t, status) => {
  const body = `{"condition":"FROM c WHERE c.t = ${t}","operations":${operation('set', '/n', 2)}}`;
  expect((await a.send(`PATCH ${DOCS}/i`, body, KEY_P)).status).toBe(status);
});

async function containerWith(policies, options = {}) {
  await deployment.close();
  deployment = await EngineDeployment.open(options);
  await deployment.makeContainer(policies);
  [a, b] = [0, 1].map((region) => sqlClient(deployment, { region }));
}
const create = async (client, id, t) =>
  (await client.send(`POST ${DOCS}`, `{"id":"${id}","pk":"p","t":${t}}`, KEY_P)).status;

test('unique values that share a double differ, in one region and between two', async () => {
  await containerWith({ uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/t'] }] } });
  const [rid] = Object.keys(deployment.directory.state.containers);
  await deployment.directory.execute({ kind: 'setHome', rid, region: false });
  const rounded = String(Number(T));
  expect([await create(a, 'i', T), await create(a, 'j', rounded), await create(b, 'k', U)]).toEqual([
    201, 201, 201,
  ]);
  await replicate();
  for (const client of [a, b]) {
    expect((await client.query('SELECT VALUE c.t FROM c ORDER BY c.t')).text).toContain(
      `[${rounded},${T},${U}]`,
    );
    for (const t of [T, U, rounded]) expect(await create(client, 'other', t)).toBe(409);
  }
  await a.send(`DELETE ${DOCS}/i`, '', KEY_P);
  expect([await create(a, 'l', T), await create(a, 'm', U)]).toEqual([201, 409]);
});

test.each([
  [T, U],
  [U, T],
])(
  'of concurrent writes with %s and %s at the conflict resolution path, the greater wins',
  async (first, second) => {
    await containerWith({
      conflictResolutionPolicy: { mode: 'LastWriterWins', conflictResolutionPath: '/t' },
    });
    await create(a, 'i', first);
    await create(b, 'i', second);
    await replicate();
    for (const client of [a, b]) expect(await read(client)).toContain(`"t":${U}`);
    await patch(a, 'set', '/t', `${first}0`);
    await patch(b, 'set', '/t', `${second}0`);
    await replicate();
    for (const client of [a, b]) expect(await read(client)).toContain(`"t":${U}0`);
  },
);
