// The change events of random updates.

import { run } from '../../harness/mongo-servers.mjs';
import { condition, list, modifier, pick, randomDocument, reshape, value } from './random-commands.mjs';

const EXACT_TYPES = { promoteValues: false, bsonRegExp: true };

const randomUpdate = () =>
  pick(
    () => ({ u: Object.assign({}, ...list(modifier, 1, 3)) }),
    () => ({ u: modifier() }),
    () => ({ u: [reshape()] }),
    () => ({ u: [{ $set: { [pick('l', 'o', 'o.a')]: pick(value, () => list(value)) } }] }),
    () => ({ u: { [pick('$set', '$max', '$unset')]: { 'l.0': value(), [pick('l.2', 'l.6')]: value() } } }),
    () => ({
      u: {
        [pick('$set', '$max', '$push', '$addToSet')]: { [pick('o.$[x].a', 'o.$[x].l', 'o.1.l')]: value() },
      },
      arrayFilters: [{ 'x.a': condition() }],
    }),
    () => ({ u: { $max: { 'o.$[].l.$[]': pick(0, 1, 2) } } }),
    () => ({ u: { [pick('$push', '$addToSet')]: { [pick('l', 'o.0.l')]: { $each: list(value) } } } }),
  );

/** Updates each of `count` new documents once on both servers, and gives the events, mongod's first. */
export async function* eventRound(clients, count) {
  const documents = Array.from({ length: count }, (_, id) => ({
    ...randomDocument(id),
    o: list(() => ({ a: value(), l: list(() => pick(0, 1, 2)) })),
    filler: 'x'.repeat(pick(0, 30, 300)),
  }));
  const updates = documents.map(({ _id }) => ({ q: { _id }, ...randomUpdate() }));
  const eventsOn = async (client) => {
    const db = client.db('events');
    await run(db, { delete: 'items', deletes: [{ q: {}, limit: 0 }] });
    await run(db, { insert: 'items', documents });
    const stream = db.collection('items').watch([], { ...EXACT_TYPES, maxAwaitTimeMS: 20 });
    await stream.tryNext();
    await run(db, { update: 'items', updates, ordered: false });
    await run(db, { insert: 'items', documents: [{ _id: count }] });
    const events = new Map();
    for await (const { operationType, documentKey, updateDescription } of stream) {
      if (Number(documentKey._id) === count && operationType === 'insert') break;
      if (operationType !== 'insert')
        events.set(Number(documentKey._id), { _id: documentKey._id, operationType, updateDescription });
    }
    return events;
  };
  const events = await Promise.all(clients.map(eventsOn));
  for (const [id, update] of updates.entries())
    yield {
      command: { update: 'items', updates: [update] },
      answers: events.map((ofServer) => ({ rows: ofServer.has(id) ? [ofServer.get(id)] : [] })),
      documents,
    };
}
