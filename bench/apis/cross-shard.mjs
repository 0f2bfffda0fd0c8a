// Server CPU of a transfer across two shards, beside one within a shard, under `--workers 2`.
// Usage: node bench/apis/cross-shard.mjs [COMMITS] [ROUNDS]. The driver comes from `npm ci --prefix conformance`.
import { MongoClient } from '../../conformance/harness/mongo-servers.mjs';
import { cpuSeconds, processTree } from '../lib/process-figures.mjs';
import { number, printTable } from '../lib/report.mjs';
import { startOrrery } from '../lib/servers.mjs';

const [commits, rounds] = [Number(process.argv[2] ?? 800), Number(process.argv[3] ?? 3)];
const CALLERS = 16;

const orrery = await startOrrery({ flags: ['--workers', '2'] });
const client = new MongoClient(orrery.apis.mongo);
const [home, neighbour, other] = [
  client.db('one').collection('home'),
  client.db('one').collection('neighbour'),
  client.db('two').collection('other'),
];
for (const collection of [home, other, neighbour])
  await collection.insertMany(Array.from({ length: CALLERS }, (_, _id) => ({ _id, n: 0 })));
const shards = await (await fetch(new URL('shards', orrery.management))).json();
const shardOf = ({ namespace }) =>
  shards.findIndex((shard) => JSON.stringify(shard).includes(namespace.replace('.', '/')));
if (shardOf(home) !== shardOf(neighbour) || shardOf(home) === shardOf(other))
  throw new Error(`The collections are not placed as expected: ${JSON.stringify(shards)}`);

/** Each caller has accounts of its own, so no attempt fails. */
async function measure(to) {
  let begun = 0;
  const call = async (session, _id) => {
    while (begun++ < commits)
      await session.withTransaction(async () => {
        await home.updateOne({ _id }, { $inc: { n: -1 } }, { session });
        await to.updateOne({ _id }, { $inc: { n: 1 } }, { session });
      });
  };
  const pids = processTree(orrery.pid);
  const before = cpuSeconds(pids);
  await Promise.all(Array.from({ length: CALLERS }, (_, at) => client.withSession((one) => call(one, at))));
  return (1e6 * (cpuSeconds(pids) - before)) / commits;
}

for (const to of [neighbour, other]) await measure(to);
const rows = [];
for (let round = 1; round <= rounds; round++) {
  const [within, across] = [await measure(neighbour), await measure(other)];
  rows.push([`${round}`, number(within, 0), number(across, 0), number(across / within)]);
}
printTable(
  `Server CPU us per transfer, ${CALLERS} callers`,
  ['round', 'one shard', 'two shards', 'ratio'],
  rows,
);
process.exit(0);
