// Two ShareDB servers edit, query and rewind shared documents. See run.mjs.
import { hash } from 'node:crypto';
import { promisify } from 'node:util';
import { MongoClient } from 'mongodb';
import ShareDB from 'sharedb';
import shareDbMongo from 'sharedb-mongo';

const [database, uri] = process.argv.slice(2);
const range = (length) => [...Array(length).keys()];
const report = (step, answer = '') => console.log('=', step, hash('sha256', JSON.stringify(answer)));
const call = (target, method, ...values) => promisify(target[method]).call(target, ...values);

function startServer() {
  const mongo = (done) =>
    MongoClient.connect(uri.replace(/(:\d+)\/?(?=\?|$)/, `$1/${database}`)).then(
      (one) => done(null, one),
      done,
    );
  return new ShareDB({ db: shareDbMongo({ mongo, allowAggregateQueries: true }) });
}

const [first, second] = [startServer(), startServer()];
const padsOf = (connection) => range(200).map((n) => connection.get('pads', `p${n}`));
const [ours, theirs] = [padsOf(first.connect()), padsOf(second.connect())];
const fetchAll = (pads) => Promise.all(pads.map((pad) => call(pad, 'fetch')));
const query = (filter) =>
  new Promise((resolve, reject) => {
    const done = (error, pads, extra) => (error ? reject(error) : resolve(extra ?? pads.map(({ id }) => id)));
    first.connect().createFetchQuery('pads', filter, {}, done);
  });

const padOf = (n) => ({
  title: `Pad ${n}`,
  owner: `u${n % 10}`,
  count: 0,
  text: 'lorem ipsum '.repeat(200),
  cards: range(30).map((id) => ({ id, done: false, place: [id * 1.5, n / 7], tags: ['a'] })),
});
await Promise.all(ours.map((pad, n) => call(pad, 'create', padOf(n))));
report('create');

await fetchAll(theirs);
report(
  'fetch',
  theirs.map(({ data }) => data),
);

async function submit(pad, count, operationOf) {
  for (const n of range(count)) await call(pad, 'submitOp', operationOf(n));
}
const edit = (n) => [
  { p: ['cards', n, 'done'], od: false, oi: true },
  { p: ['text', n], si: 'x' },
];
await Promise.all(ours.map((pad) => submit(pad, 8, edit)));
report('edit');

const contested = [...ours.slice(0, 20), ...theirs.slice(0, 20)];
await Promise.all(contested.map((pad) => submit(pad, 15, () => [{ p: ['count'], na: 1 }])));
const reader = first.connect();
await fetchAll(padsOf(reader));
report(
  'race',
  padsOf(reader).map(({ version, data }) => [version, data]),
);

const answers = [];
for (const n of range(30))
  for (const filter of [
    { owner: `u${n % 10}`, $sort: { title: 1 }, $limit: 5 },
    { count: { $gt: 0 }, $count: true },
    { $distinct: { field: 'owner' } },
    { $aggregate: [{ $group: { _id: '$owner', n: { $sum: '$count' } } }, { $sort: { _id: 1 } }] },
  ])
    answers.push(await query(filter));
report('query', answers);

const earlier = [];
for (const n of range(100)) earlier.push((await call(reader, 'fetchSnapshot', 'pads', `p${n}`, 5)).data);
report('history', earlier);

await Promise.all(padsOf(reader).map((pad) => call(pad, 'del')));
report('delete', await query({ $count: true }));
process.exit();
