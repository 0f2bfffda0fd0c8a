// Regions that are cut off update the same documents. After the cut, each document must be what mongod makes of
// those updates in some order that keeps each region's own.
import { BSON, MongoClient } from 'mongodb';
import { start } from '../../../dist/cli/library.js';
import { canonical, run } from '../../harness/mongo-servers.mjs';
import { below, list, modifier, randomDocument } from './random-commands.mjs';

const REGIONS = ['West US', 'East US', 'North Europe'];

/** Every order of the lists' elements that keeps each list's own order. */
function* interleavings(lists) {
  if (lists.every(({ length }) => length === 0)) yield [];
  for (const [at, [first, ...rest]] of lists.entries())
    if (first !== undefined) for (const tail of interleavings(lists.with(at, rest))) yield [first, ...tail];
}

const textsIn = async (db) => (await run(db, { find: 'items', sort: { _id: 1 } })).rows.map(withoutId);
const withoutId = ({ _id, ...fields }) => canonical(fields);

/** An index follows its element through concurrent updates, which no serial order of mongod reproduces. */
function unindexedModifier() {
  for (;;) {
    const update = modifier();
    if (!/\.\d+(\.[^"]*)?":|"\$position":[1-9]/.test(BSON.EJSON.stringify(update))) return update;
  }
}

/** Sends random updates to two or three regions in a random order. Returns those that each acknowledged. */
async function updateConcurrently(databases, _id) {
  const planned = databases.map((_, at) => list(unindexedModifier, at < 2 ? 1 : 0, 2 + (at === 0 ? 1 : 0)));
  const acknowledged = databases.map(() => []);
  while (planned.some(({ length }) => length > 0)) {
    const at = below(databases.length);
    const u = planned[at].shift();
    const answer = u && (await run(databases[at], { update: 'items', updates: [{ q: { _id }, u }] }));
    if (answer?.rows && answer.rows[0].writeErrors === undefined) acknowledged[at].push(u);
  }
  return acknowledged;
}

/** An update that fails in its turn is dropped. */
async function serialOutcomes(db, document, sequences) {
  const orders = [...interleavings(sequences)];
  await run(db, { delete: 'items', deletes: [{ q: {}, limit: 0 }] });
  await run(db, { insert: 'items', documents: orders.map((_, _id) => ({ ...document, _id })) });
  const updates = orders.flatMap((order, _id) => order.map((u) => ({ q: { _id }, u })));
  if (updates.length > 0) await run(db, { update: 'items', updates, ordered: false });
  return new Set(await textsIn(db));
}

/** Prints each of `count` documents that is no serial outcome, or that differs between regions. */
export async function compareSerialOrders(mongod, { count, workers }) {
  const orrery = await start({ regions: REGIONS, latency: 'none', workers });
  const clients = await Promise.all(orrery.regions.map(({ apis }) => MongoClient.connect(apis.mongo)));
  const databases = clients.map((client) => client.db('merges'));
  const documents = Array.from({ length: count }, (_, id) => randomDocument(id));
  await run(databases[0], { insert: 'items', documents });
  await orrery.quiesce();
  for (const region of REGIONS) await orrery.fault({ kind: 'isolate', region });
  const updates = [];
  for (const { _id } of documents) updates.push(await updateConcurrently(databases, _id));
  await orrery.quiesce();
  const shown = await Promise.all(databases.map(textsIn));
  const title = 'concurrent updates end as one of the serial outcomes';
  const totals = { title, documents: count, dependingOnOrder: 0, different: 0 };
  for (const [id, document] of documents.entries()) {
    const outcomes = await serialOutcomes(mongod.db('merges'), document, updates[id]);
    const ours = new Set(shown.map((texts) => texts[id]));
    if (outcomes.size > 1) totals.dependingOnOrder++;
    if (ours.size === 1 && outcomes.has(shown[0][id])) continue;
    totals.different++;
    console.log(`${BSON.EJSON.stringify(updates[id])}\n  stored: ${withoutId(document)}`);
    console.log(
      `  mongod: ${[...outcomes].join('\n      or: ')}\n  orrery: ${[...ours].join('\n     and: ')}`,
    );
  }
  await Promise.all(clients.map((client) => client.close()));
  await orrery.stop();
  return totals;
}
