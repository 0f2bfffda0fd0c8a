// Random transactions for differential.mjs: the same interleaving runs on mongod and on Orrery.

import { canonical, run } from '../../harness/mongo-servers.mjs';
import { below, pick, randomCommand, randomDocument } from './random-commands.mjs';

const DOCUMENTS = 12;
const STEPS = 14;
const COLLECTIONS = [
  ['first', 'items'],
  ['first', 'others'],
  ['second', 'items'],
];

/** The `_id`s and unique values of the transaction and of the other client differ: mongod would block it. */
const idOf = (isInside) => 2 * below(DOCUMENTS) + Number(isInside);

function randomWrite(name, isInside) {
  const _id = idOf(isInside);
  const update = (q, u, more) => ({ update: name, updates: [{ q, u, ...more }] });
  const own = { _id: { $mod: [2, Number(isInside)] } };
  return pick(
    () => ({ insert: name, documents: [{ ...randomDocument(_id + DOCUMENTS), v: below(5) }] }),
    () => update({ _id }, { $inc: { v: 1 } }, { upsert: true }),
    () => update({ _id }, { $set: { u: idOf(isInside) } }),
    () => update({ _id }, { v: below(5) }),
    () => update({ ...own, v: below(5) }, { $inc: { v: 2 } }, { multi: true }),
    () => ({ delete: name, deletes: [{ q: { _id }, limit: 1 }] }),
    () => ({
      findAndModify: name,
      query: own,
      sort: { v: -1, _id: 1 },
      update: { $inc: { v: -3 } },
      new: true,
    }),
  );
}

function randomRead(name) {
  const pipeline = (...stages) => ({ aggregate: name, pipeline: stages, cursor: {} });
  const $lookup = { from: 'others', localField: 'v', foreignField: 'v', as: 'same' };
  const { filter = {} } = randomCommand(DOCUMENTS);
  return pick(
    { find: name, filter, sort: { _id: 1 } },
    { find: name, filter: { _id: below(3 * DOCUMENTS) } },
    { find: name, filter: { v: { $gte: below(5) } }, sort: { v: -1, _id: 1 }, limit: 3 },
    { distinct: name, key: 'v' },
    pipeline({ $group: { _id: 1, n: { $sum: 1 } } }),
    pipeline({ $group: { _id: null, total: { $sum: '$v' } } }),
    pipeline({ $sort: { _id: 1 } }, { $lookup }, { $project: { same: { $sum: '$same._id' } } }),
  );
}

async function send(client, database, command, session) {
  const db = client.db(database);
  const inSession = {
    command: (body, options) => db.command(body, { ...options, session }),
    runCursorCommand: (body, options) => db.runCursorCommand(body, { ...options, session }),
  };
  const { rows, code } = await run(inSession, command);
  if (rows === undefined) return `error ${code}`;
  if (command.find || command.aggregate) return canonical(rows);
  const [{ n, nModified, value, values, writeErrors }] = rows;
  return writeErrors ? `error ${writeErrors[0].code}` : canonical([n, nModified, value, values]);
}

/** Plays one transaction beside another client's writes, and adds to `totals`. Prints the first difference. */
export async function compareTransaction(clients, totals) {
  const story = [];
  const onBoth = async (database, command, sessions = []) => {
    const answers = await Promise.all(
      clients.map((client, at) => send(client, database, command, sessions[at])),
    );
    story.push(`${sessions.length > 0 ? 'inside ' : 'outside'} ${database} ${canonical(command)}`);
    totals.commands++;
    if (answers[0] === answers[1]) return answers[0];
    totals.different++;
    console.log(`${story.slice(9).join('\n')}\n  mongod: ${answers[0]}\n  orrery: ${answers[1]}`);
    return 'error';
  };
  for (const [database, name] of COLLECTIONS) {
    const indexes = [
      { key: { v: 1 }, name: 'v' },
      { key: { u: 1 }, name: 'u', unique: true, sparse: true },
    ];
    const documents = Array.from({ length: DOCUMENTS }, (_, id) => ({ ...randomDocument(id), v: below(5) }));
    await onBoth(database, { createIndexes: name, indexes });
    await onBoth(database, { delete: name, deletes: [{ q: {}, limit: 0 }] });
    await onBoth(database, { insert: name, documents });
  }
  const sessions = clients.map((client) => client.startSession());
  for (const session of sessions) session.startTransaction({ readConcern: { level: 'snapshot' } });
  const isContended = below(2) === 0;
  let isAborted = below(6) === 0;
  for (let step = 0; step < STEPS; step++) {
    const [database, name] = pick(...COLLECTIONS);
    if (isContended && below(3) === 0) await onBoth(database, randomWrite(name, false));
    const answer = await onBoth(database, below(2) ? randomWrite(name, true) : randomRead(name), sessions);
    if (!answer.startsWith('error')) continue;
    isAborted = true;
    break;
  }
  for (const session of sessions)
    await (isAborted ? session.abortTransaction() : session.commitTransaction());
  totals[isAborted ? 'aborted' : 'committed']++;
  for (const session of sessions) await session.endSession();
  for (const [database, name] of COLLECTIONS) await onBoth(database, { find: name, sort: { _id: 1 } });
}
