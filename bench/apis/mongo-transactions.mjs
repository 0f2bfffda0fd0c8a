// Attempts and server CPU per commit of contended MongoDB transactions, beside `mongod` from PATH.
import { MongoClient, startReplicaSet } from '../../conformance/harness/mongo-servers.mjs';
import { cpuSeconds, processTree } from '../../conformance/harness/process-figures.mjs';
import { number, printTable } from '../lib/report.mjs';
import { startOrrery } from '../lib/servers.mjs';

const CALLERS = 16;
const SHAPES = [
  { name: '2 accounts', accounts: 2 },
  { name: '10 accounts', accounts: 10 },
  { name: '100 accounts', accounts: 100 },
  { name: '100 accounts and a shared counter', accounts: 100, hasCounter: true },
];

async function measure({ client, pid }, { accounts, hasCounter }, count) {
  const items = client.db('bench').collection('accounts');
  await items.deleteMany({});
  await items.insertMany(Array.from({ length: accounts + 1 }, (_, _id) => ({ _id, n: 0 })));
  let [begun, attempts] = [0, 0];
  const call = async (session) => {
    while (begun < count) {
      const from = (begun * 7_919) % accounts;
      const to = (from + 1 + ((begun++ * 31) % (accounts - 1))) % accounts;
      const add = (_id, n) => items.updateOne({ _id }, { $inc: { n } }, { session });
      const transfer = async () => {
        attempts++;
        await add(from, -1);
        await add(to, 1);
        if (hasCounter) await add(accounts, 1);
      };
      await session.withTransaction(transfer, { writeConcern: { w: 1, j: true } });
    }
  };
  const pids = processTree(pid);
  const before = cpuSeconds(pids);
  await Promise.all(Array.from({ length: CALLERS }, () => client.withSession(call)));
  const cpuUs = (1e6 * (cpuSeconds(pids) - before)) / count;
  const total = (await items.find().toArray()).reduce((sum, { n }) => sum + n, 0);
  if (total !== (hasCounter ? count : 0)) throw new Error(`The balances add up to ${total}.`);
  return { attempts: attempts / count, cpuUs };
}

/** The server's CPU in milliseconds for each of `runs` transactions. */
async function measureRuns({ client, pid }, runs, body) {
  const pids = processTree(pid);
  const before = cpuSeconds(pids);
  for (let run = 0; run < runs; run++) await client.withSession((session) => session.withTransaction(body));
  return (1000 * (cpuSeconds(pids) - before)) / runs;
}

/** Each transaction upserts `count` new values of a unique field. */
async function measureUpserts(side, count, runs) {
  const items = side.client.db('bench').collection('upserted');
  await items.createIndex({ k: 1 }, { unique: true });
  let k = await items.estimatedDocumentCount();
  const upsert = () => ({ updateOne: { filter: { k: k++ }, update: { $set: { n: 1 } }, upsert: true } });
  return measureRuns(side, runs, (session) =>
    items.bulkWrite(Array.from({ length: count }, upsert), { session }),
  );
}

/** Each transaction changes all of `count` small documents. */
async function measureUpdateMany(side, count, runs) {
  const items = side.client.db('bench').collection('updated');
  if ((await items.estimatedDocumentCount()) === 0)
    await items.insertMany(Array.from({ length: count }, (_, n) => ({ n })));
  return measureRuns(side, runs, (session) => items.updateMany({}, { $inc: { n: 1 } }, { session }));
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureTransactions({ sized }) {
  const commits = sized(400, CALLERS);
  const [orrery, mongod] = [await startOrrery(), await startReplicaSet()];
  const sides = [
    { client: new MongoClient(orrery.apis.mongo), pid: orrery.pid },
    { client: mongod, pid: mongod.pid },
  ];
  for (const side of sides) await measure(side, { accounts: 1_000 }, 5 * commits);
  const rows = [];
  for (const shape of SHAPES) {
    const [ours, theirs] = [await measure(sides[0], shape, commits), await measure(sides[1], shape, commits)];
    const figures = [ours.attempts, theirs.attempts, ours.attempts / theirs.attempts];
    rows.push([
      shape.name,
      ...figures.map((one) => number(one)),
      number(ours.cpuUs, 0),
      number(theirs.cpuUs, 0),
    ]);
  }
  printTable(
    `${CALLERS} callers, ${commits} commits`,
    ['', 'attempts per commit', 'mongod', 'ratio', 'server CPU us per commit', 'mongod'],
    rows,
  );
  const [upserts, updates] = [sized(2_000, 1), sized(10_000, 1)];
  for (const [title, measureOne, count] of [
    [`${upserts} upserts`, measureUpserts, upserts],
    [`an updateMany of ${updates}`, measureUpdateMany, updates],
  ]) {
    const lines = [];
    for (const [name, runs] of Object.entries({ first: 1, 'next five': 5, 'next ten': 10 })) {
      const figures = await Promise.all(sides.map((side) => measureOne(side, count, runs)));
      lines.push([name, ...figures.map((ms) => number(ms, 0))]);
    }
    printTable(`Transactions of ${title}`, ['', 'server CPU ms', 'mongod'], lines);
  }
}
