import { readFileSync } from 'node:fs';
import { beforeEach, expect, test } from 'vitest';
import { decodeDocument, parseExtendedJson, toTypedText } from '../../../../src/api/mongo/bson/index.ts';
import { connectMongo, messageOf } from '../../../kit/mongo-client.ts';
import { idsOf, openMongoRegions } from '../../../kit/mongo-regions.ts';
import { accumulator, answerOf, COMMANDS, call } from '../../../kit/mongo-script-cases.mjs';

/** The realms and the calls of all regions. */
const counts = { runs: 0, calls: 0 };
const runner = {
  run(script, host) {
    counts.runs++;
    return regions.runnerOf('A').run(script, (...request) => {
      counts.calls++;
      return host(...request);
    });
  },
};
const { regions, endpoint, run, start, find, aggregate, connect } = await openMongoRegions({
  merge: true,
  context: { runner },
});
beforeEach(() => void Object.assign(counts, { runs: 0, calls: 0 }));

const numbered = (length) => Array.from({ length }, (_, _id) => ({ _id, n: _id }));
const computed = async (r, more = {}) =>
  (await aggregate(1, [{ $documents: [{}] }, { $project: { r } }], more))[0].r;
const update = (q, u, more = {}) => ({ update: 'c', updates: [{ q, u }], ...more });
const INCREMENT = [{ $set: { n: call('function (n) { return n + 1 }', '$n') } }];

test('answers, types and error codes are those of mongod', async () => {
  const recorded = readFileSync(new URL('./javascript-answers.txt', import.meta.url), 'utf8').split('\n');
  expect(recorded).toHaveLength(COMMANDS.length + 1);
  const { connection } = await regions.until(connectMongo(endpoint('A')));
  const typed = (value) => JSON.parse(toTypedText(value));
  const differences = [];
  for (const [at, command] of COMMANDS.entries()) {
    const reply = typed(decodeDocument(await regions.until(connection.request(messageOf(command))), 21));
    const [ours, theirs] = [answerOf(command, reply), typed(parseExtendedJson(recorded[at]))].map((answer) =>
      JSON.stringify(answer),
    );
    if (ours !== theirs) differences.push([JSON.stringify(command), ours, reply.errmsg, theirs].join('\n'));
  }
  expect(differences).toEqual([]);
});

test('the calls of a command share a realm, which no other command sees', async () => {
  await run({ insert: 'c', documents: numbered(300) });
  const $where = 'Object.prototype.seen = globalThis.seen = true; this.n % 100 == 0';
  const looks = [{ $documents: [{}] }, { $project: { r: call('typeof seen + typeof obj') } }];
  const [found, other] = await regions.until(
    Promise.all([
      start({ find: 'c', filter: { $where } }),
      start({ aggregate: 1, pipeline: looks, cursor: {} }),
    ]),
  );
  expect(idsOf(found.cursor.firstBatch)).toEqual([0, 100, 200]);
  expect(other.cursor.firstBatch).toEqual([{ r: 'undefinedundefined' }]);
  expect(await computed(call('typeof seen + typeof getContext'))).toBe('undefinedundefined');
  expect(counts.runs).toBeLessThan(10);
});

test.each([
  ['for (;;);', 139, 'time'],
  ['const all = []; for (;;) all.push(new Uint8Array(1 << 22))', 139, 'memory'],
  ['Array.prototype.toJSON = () => ["objectId", "x"]; return []', 139, 'no BSON value'],
  [
    'Object.prototype.toJSON = function () { return this.body ? this : { code: 10107, message: "m" } }',
    139,
    'm',
  ],
])('%s fails, and the next command runs', async (body, code, text) => {
  await expect(computed(call(body))).rejects.toMatchObject({ code, message: expect.stringContaining(text) });
  expect(await computed(call('1 + 1'))).toBe(2);
});

test('an endless function uses up its time once for the documents that are written together', async () => {
  await run({ insert: 'c', documents: numbered(20) });
  const updates = [{ q: {}, u: [{ $set: { n: call('for (;;);') } }], multi: true }];
  await expect(run({ update: 'c', updates })).rejects.toMatchObject({ code: 139 });
  expect(counts.runs).toBeLessThan(4);
});

test('maxTimeMS ends a function', async () => {
  await expect(computed(call('for (;;);'), { maxTimeMS: 1000 })).rejects.toMatchObject({ code: 50 });
});

test("the profiler's filter runs no JavaScript", async () => {
  await expect(run({ profile: 1, filter: { $expr: call('true') } })).rejects.toMatchObject({ code: 115 });
});

test('an accumulator takes the inputs of a large group in parts, and in order', async () => {
  await run({ insert: 'c', documents: numbered(400).map((one) => ({ ...one, text: 'x'.repeat(1000) })) });
  const v = accumulator({
    accumulate: 'function (count, n) { return n == count ? count + 1 : -1 }',
    accumulateArgs: ['$n', '$text'],
  });
  expect(await aggregate('c', [{ $group: { _id: null, v } }])).toEqual([{ _id: null, v: 400 }]);
  expect(counts.calls).toBeGreaterThan(5);
  expect(counts.calls).toBeLessThan(40);
});

test('concurrent updates through a function lose nothing, also in a transaction', async () => {
  await run({ insert: 'c', documents: [{ _id: 1, n: 0 }] });
  const clients = await regions.until(Promise.all([0, 1, 2, 3].map(() => connectMongo(endpoint('A')))));
  const writes = clients.map(async (client, at) => {
    for (let round = 0; round < 3; round++)
      await client.run(update({ _id: 1, $where: 'this.n >= 0' }, at === 0 ? { $inc: { n: 1 } } : INCREMENT));
  });
  await regions.until(Promise.all(writes));
  const session = { lsid: { id: { $uuid: '01234567-89ab-4def-8123-456789abcdef' } }, autocommit: false };
  const txnNumber = { $numberLong: '1' };
  await run(update({ _id: 1 }, INCREMENT, { ...session, txnNumber, startTransaction: true }));
  await run({ commitTransaction: 1, $db: 'admin', ...session, txnNumber });
  expect(await find('c')).toEqual([{ _id: 1, n: 13 }]);
});

test('no region runs the function of an update again', async () => {
  await run({ insert: 'c', documents: numbered(2) });
  await regions.run(2000);
  const others = [await connect('B'), await connect('C')];
  regions.isolate('A');
  for (const _id of [0, 1]) await others[0].run(update({ _id }, { $inc: { n: 10 } }));
  await regions.run(500);
  const drawn = call('function (n) { return NumberInt(n < 1 ? 0 : 100 + 1e6 * Math.random()) }', '$n');
  for (const _id of [0, 1])
    expect((await run(update({ _id }, [{ $set: { n: drawn } }]))).nModified).toBe(_id);
  const written = await find('c', { filter: { _id: 1 } });
  regions.heal();
  await regions.run(10_000);
  expect(counts.calls).toBe(2);
  for (const client of [{ find }, ...others])
    expect(await client.find('c')).toEqual([{ _id: 0, n: 10 }, ...written]);
});
