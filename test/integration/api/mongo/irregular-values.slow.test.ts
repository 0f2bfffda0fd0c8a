import { expect, test } from 'vitest';
import { connectMongo, messageOf } from '../../../kit/mongo-client.ts';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';

const { regions, endpoint, run } = await openMongoRegions();
const clients = await regions.until(Promise.all(['A', 'B'].map((name) => connectMongo(endpoint(name)))));

/** Placeholders of equal length for what JSON cannot write: stray bytes, and a second field `a`. */
const SPELLINGS = Object.entries({ '<1>': '\xed\xa0\x80', '<2>': '\xff\xc3z', '\x02Z\0': '\x02a\0' });

/** The reply's bytes as Latin-1, with the placeholders in place of what they stand for. */
async function send(command: object, { connection } = clients[0]): Promise<string> {
  const message = messageOf(command).toString('latin1');
  const raw = SPELLINGS.reduce((text, [from, to]) => text.replaceAll(from, to), message);
  const reply = (await regions.until(connection.request(Buffer.from(raw, 'latin1')))).toString('latin1');
  return SPELLINGS.slice(0, 2).reduce((text, [to, from]) => text.replaceAll(from, to), reply);
}
const textsIn = (reply: string) => reply.match(/x<\d>/g);
const valuesOfA = (reply: string) => [...reply.matchAll(/a\0.\0{3}(v\d)/gs)].map(([, value]) => value);

test('strings that are not UTF-8 keep their bytes as ids, keys and operands, in every region', async () => {
  await run({ createIndexes: 'c', indexes: [{ key: { s: 1 }, name: 's', unique: true }] });
  await send({ insert: 'c', documents: ['x<1>', 'x<2>'].map((s) => ({ _id: s, s })) });
  await send({ update: 'c', updates: [{ q: { s: 'x<1>' }, u: { $push: { list: 'x<2>' } } }] });
  await regions.run(2000);
  for (const client of clients) {
    const texts = async (more: object) => textsIn(await send({ find: 'c', ...more }, client));
    expect(await texts({ filter: { _id: 'x<1>' } })).toEqual(['x<1>', 'x<1>', 'x<2>']);
    expect(await texts({ filter: { s: 'x<2>' }, projection: { _id: 0, s: 1 } })).toEqual(['x<2>']);
    expect(await texts({ filter: { $expr: { $ne: [{ $strLenBytes: '$s' }, 4] } } })).toBeNull();
  }
});

test('a document keeps its repeated fields, and queries and updates see the first', async () => {
  await send({ insert: 'c', documents: [{ _id: 1, a: 'v1', Z: 'v2', in: { a: 'v3', Z: 'v4' } }] });
  expect(valuesOfA(await send({ find: 'c', filter: { a: 'v2' } }))).toEqual([]);
  await send({ update: 'c', updates: [{ q: { a: 'v1' }, u: { $set: { a: 'v5' } } }] });
  expect(valuesOfA(await send({ find: 'c' }))).toEqual(['v5', 'v2', 'v3', 'v4']);
  await send({ update: 'c', updates: [{ q: {}, u: { a: 'v6', Z: 'v7' } }] });
  await regions.run(2000);
  expect(valuesOfA(await send({ find: 'c' }, clients[1]))).toEqual(['v6', 'v7']);
});
