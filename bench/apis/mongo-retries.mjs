// What retry records add to the server's CPU for a MongoDB update: `node bench/apis/mongo-retries.mjs [ROUNDS]`.
// The driver comes from `npm ci --prefix conformance`.
import { MongoClient } from '../../conformance/harness/mongo-servers.mjs';
import { cpuSeconds, processTree } from '../lib/process-figures.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { median, percentile } from '../lib/statistics.mjs';

const rounds = Number(process.argv[2] ?? 9);
const WARMUP_ROUNDS = 2;
/** Turns are short, because the speed of a shared machine drifts. A round has enough for several flushes. */
const TURNS_PER_ROUND = 12;
const UPDATES_PER_TURN = 500;
const DOCUMENTS = 2_000;
const CALLERS = 32;

const server = await startOrrery();
const sides = [false, true].map((retryWrites) => ({
  items: new MongoClient(server.apis.mongo, { retryWrites }).db('bench').collection('items'),
  cpuUs: [],
}));
const documentOf = (_, n) => ({ _id: n, price: n + 0.5, text: `${n}`.padEnd(970, ' filler') });
await sides[0].items.insertMany(Array.from({ length: DOCUMENTS }, documentOf));

const pids = processTree(server.pid);

/** Server CPU per update, in microseconds. */
async function runTurn(items, first) {
  const before = cpuSeconds(pids);
  let sent = 0;
  const call = async () => {
    while (sent < UPDATES_PER_TURN)
      await items.updateOne({ _id: ((first + sent++) * 7919) % DOCUMENTS }, { $inc: { price: 1 } });
  };
  await Promise.all(Array.from({ length: CALLERS }, call));
  return (1e6 * (cpuSeconds(pids) - before)) / UPDATES_PER_TURN;
}

for (let round = -WARMUP_ROUNDS; round < rounds; round++) {
  const sums = [0, 0];
  for (let turn = 0; turn < TURNS_PER_ROUND; turn++) {
    for (const side of turn % 2 === 0 ? [0, 1] : [1, 0])
      sums[side] += await runTurn(sides[side].items, (2 * turn + side) * UPDATES_PER_TURN);
  }
  if (round >= 0) for (const [side, sum] of sums.entries()) sides[side].cpuUs.push(sum / TURNS_PER_ROUND);
}
const [plain, retryable] = sides.map(({ cpuUs }) => cpuUs);
const added = retryable.map((us, round) => 100 * (us / plain[round] - 1));
const [low, middle, high] = [0.25, 0.5, 0.75].map((share) => percentile(added, share).toFixed(0));
console.log(`retryWrites=false: ${median(plain).toFixed(0)} µs of server CPU per update`);
console.log(`retryWrites=true:  ${median(retryable).toFixed(0)} µs`);
console.log(`added: ${middle} % (median of ${rounds} rounds; quartiles ${low} to ${high} %)`);
process.exit(0);
