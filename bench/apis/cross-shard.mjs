// Server CPU of a transfer within a shard, beside other built checkouts, and of one across two shards.
// Usage: node bench/apis/cross-shard.mjs [COMMITS] [ROUNDS] [CHECKOUT...]
// The driver comes from `npm ci --prefix conformance`.
import { MongoClient } from '../../conformance/harness/mongo-servers.mjs';
import { cpuSeconds, processTree } from '../lib/process-figures.mjs';
import { number, printTable } from '../lib/report.mjs';
import { startOrrery } from '../lib/servers.mjs';

const [commits, rounds] = [Number(process.argv[2] ?? 800), Number(process.argv[3] ?? 3)];
const others = process.argv.slice(4);
const CALLERS = 16;

async function open(checkout, workers) {
  const server = await startOrrery({ checkout, flags: ['--workers', `${workers}`] });
  const client = new MongoClient(server.apis.mongo);
  const [home, neighbour, other] = [
    client.db('one').collection('home'),
    client.db('one').collection('neighbour'),
    client.db('two').collection('other'),
  ];
  for (const collection of [home, other, neighbour])
    await collection.insertMany(Array.from({ length: CALLERS }, (_, _id) => ({ _id, n: 0 })));
  const name = `${checkout ?? 'this checkout'}, --workers ${workers}`;
  const within = { name: `${name}, one shard`, server, client, from: home, to: neighbour, samples: [] };
  if (workers === 1) return [within];
  const shards = await (await fetch(new URL('shards', server.management))).json();
  const shardOf = ({ namespace }) =>
    shards.findIndex((shard) => JSON.stringify(shard).includes(namespace.replace('.', '/')));
  if (shardOf(home) !== shardOf(neighbour) || shardOf(home) === shardOf(other))
    throw new Error(`The collections are not placed as expected: ${JSON.stringify(shards)}`);
  const across = { ...within, name: `${name}, two shards`, to: other, samples: [] };
  return checkout === undefined ? [within, across] : [within];
}

/** Each caller has accounts of its own, so no attempt fails. */
async function measure({ server, client, from, to }) {
  let begun = 0;
  const call = async (session, _id) => {
    while (begun++ < commits)
      await session.withTransaction(async () => {
        await from.updateOne({ _id }, { $inc: { n: -1 } }, { session });
        await to.updateOne({ _id }, { $inc: { n: 1 } }, { session });
      });
  };
  const pids = processTree(server.pid);
  const before = cpuSeconds(pids);
  await Promise.all(Array.from({ length: CALLERS }, (_, at) => client.withSession((one) => call(one, at))));
  return (1e6 * (cpuSeconds(pids) - before)) / commits;
}

const sides = [];
for (const workers of [1, 2])
  for (const checkout of [undefined, ...others]) sides.push(...(await open(checkout, workers)));
for (const side of sides) await measure(side);
for (let round = 0; round < rounds; round++) for (const side of sides) side.samples.push(await measure(side));
printTable(
  `Server CPU us per transfer, ${CALLERS} callers`,
  ['', ...Array.from({ length: rounds }, (_, at) => `round ${at + 1}`)],
  sides.map(({ name, samples }) => [name, ...samples.map((one) => number(one, 0))]),
);
process.exit(0);
