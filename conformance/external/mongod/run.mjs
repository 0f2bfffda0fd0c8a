// Sends the same random filters, updates, pipelines, indexes, collations and transactions to Orrery and
// mongod, and compares the answers and change events. Updates that regions have merged are compared with
// mongod's serial outcomes. Takes `--seed`. With `--workers 3`, collections span three shards and transactions
// are left out. index-work.mjs renews the record of index-work.slow.test.ts, and javascript.mjs that of
// javascript.slow.test.ts.
// Needs: `mongod` 7.0.
import { parseArgs } from 'node:util';
import { BSON } from 'mongodb';
import { canonical, run, startOrrery, startReplicaSet } from '../../harness/mongo-servers.mjs';
import { randomCommand, randomDocument, setSeed } from './random-commands.mjs';
import { indexRound } from './random-indexes.mjs';
import { compareSerialOrders } from './serial-orders.mjs';
import { compareTransaction } from './transactions.mjs';
import { eventRound } from './update-events.mjs';

const DOCUMENTS = 12;
const COMMANDS_PER_ROUND = 50;

const { values: options } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    rounds: { type: 'string', default: '60' },
    workers: { type: 'string' },
  },
});
const clients = [
  await startReplicaSet(),
  await startOrrery({ regions: ['West US'], workers: options.workers }),
];
/** With `--workers`, the rounds on indexes use a collection that spans the shards. */
const isSharded = options.workers !== undefined;
const onBoth = (database, command) => Promise.all(clients.map((client) => run(client.db(database), command)));
const plain = (value) => BSON.EJSON.stringify(value);

/** mongod may give a field its old place when one stage removes it and a later stage sets it again. */
function hasLooseFieldOrder({ pipeline = [] }) {
  const removal = pipeline.findIndex(({ $set, $project }) => $set ?? $project);
  const sets = ({ $set, $unwind, $lookup, $setWindowFields }) =>
    $set ?? $unwind ?? $lookup ?? $setWindowFields;
  return removal >= 0 && pipeline.slice(removal + 1).some(sets);
}

function withSortedFields(row) {
  const sorted = (_name, value) =>
    value?.constructor === Object
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value;
  return JSON.stringify(JSON.parse(canonical(row), sorted));
}

function rowsOf(command, { rows }) {
  if (!rows) return ['an error'];
  if (command.findAndModify) return [canonical(rows[0].value)];
  const texts = rows.map(hasLooseFieldOrder(command) ? withSortedFields : canonical);
  return command.pipeline?.at(-1).$group ? texts.sort() : texts;
}

/** Prints the first row in which the answers differ; false if they agree. */
function report(command, answers, documents) {
  const [theirs, ours] = answers.map((answer) => rowsOf(command, answer));
  if (theirs.join() === ours.join()) return false;
  const at = [...theirs, undefined].findIndex((row, index) => row !== ours[index]);
  const ids = [theirs[at], ours[at]].map((row) => Number(/^\{"_id":\{"\$numberInt":"(\d+)/.exec(row)?.[1]));
  console.log(
    `${plain(command)}\n  mongod: ${answers[0].error ?? theirs[at]}\n  orrery: ${answers[1].error ?? ours[at]}`,
  );
  console.log(`  stored: ${plain(documents.filter(({ _id }) => ids.includes(_id)))}`);
  return true;
}

// Every other round runs with indexes on Orrery, which must change no answer.
await clients[1]
  .db('indexed')
  .collection('items')
  .createIndexes(['a', 'b', 'c.a'].map((path) => ({ key: { [path]: 1 } })));
setSeed(Number(options.seed));
const totals = { commands: 0, different: 0, refusedByBoth: 0, withOtherCode: 0 };
for (let round = 0; round < Number(options.rounds); round++) {
  const database = round % 2 ? 'indexed' : 'plain';
  const documents = Array.from({ length: DOCUMENTS }, (_, id) => randomDocument(id));
  const restore = async (q, originals) => {
    await onBoth(database, { delete: 'items', deletes: [{ q, limit: 0 }] });
    if (originals.length > 0) await onBoth(database, { insert: 'items', documents: originals });
  };
  await restore({}, documents);
  for (let step = 0; step < COMMANDS_PER_ROUND; step++) {
    const command = randomCommand(DOCUMENTS);
    const answers = await onBoth(database, command);
    totals.commands++;
    if (report(command, answers, documents)) totals.different++;
    else if (answers[0].error) {
      totals.refusedByBoth++;
      if (answers[0].code !== answers[1].code) totals.withOtherCode++;
    } else if (command.findAndModify) {
      const readBack = { find: 'items', filter: { _id: command.query._id } };
      if (report(readBack, await onBoth(database, readBack), documents)) totals.different++;
    }
    const _id = command.query?._id;
    if (_id !== undefined) await restore({ _id }, documents.slice(_id, _id + 1));
  }
}
const ask = (ours, theirs) =>
  Promise.all([theirs, ours].map((one, at) => run(clients[at].db('sorted'), one)));
for (let round = 0; round < Number(options.rounds) / 2; round++) {
  for await (const { command, answers, documents } of indexRound(ask, COMMANDS_PER_ROUND, isSharded)) {
    totals.commands++;
    if (report(command, answers, documents)) totals.different++;
  }
}
for (let round = 0; round < Number(options.rounds) / 2; round++) {
  for await (const { command, answers, documents } of eventRound(clients, COMMANDS_PER_ROUND)) {
    totals.commands++;
    if (report(command, answers, documents)) totals.different++;
  }
}
const transactions = { commands: 0, different: 0, committed: 0, aborted: 0 };
// These transactions write to two databases, which `--workers` places in different shards.
const transactionRounds = isSharded ? 0 : Number(options.rounds);
for (let round = 0; round < transactionRounds; round++) await compareTransaction(clients, transactions);
const merges = await compareSerialOrders(clients[0], {
  count: 5 * Number(options.rounds),
  workers: options.workers,
});
console.log(`seed ${options.seed}:`, totals, 'transactions:', transactions, 'merges:', merges);
process.exit(totals.different + transactions.different + merges.different > 0 ? 1 : 0);
