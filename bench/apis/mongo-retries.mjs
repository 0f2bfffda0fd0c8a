// What retry records add to the server's CPU for a MongoDB update: `node bench/apis/mongo-retries.mjs [ROUNDS]`.
// The driver comes from `npm ci --prefix conformance`.
import { startOrrery } from '../../conformance/mongo-judges/servers.mjs';
import { cpuSeconds, processTree } from '../lib/process-figures.mjs';
import { median, percentile } from '../lib/statistics.mjs';

const rounds = Number(process.argv[2] ?? 25);
const WARMUP_ROUNDS = 4;
const UPDATES_PER_ROUND = 2_000;
const DOCUMENTS = 2_000;
const CALLERS = 32;

const server = await startOrrery();
const MongoClient = server.constructor;
const sides = [false, true].map((retryWrites) => ({
  items: new MongoClient(server.uri, { retryWrites }).db('bench').collection('items'),
  cpuUs: [],
}));
const documentOf = (_, n) => ({ _id: n, price: n + 0.5, text: `${n}`.padEnd(970, ' filler') });
await sides[0].items.insertMany(Array.from({ length: DOCUMENTS }, documentOf));

/** Server CPU per update, in microseconds. */
async function runRound(items) {
  const pids = processTree(server.pid);
  const before = cpuSeconds(pids);
  let sent = 0;
  const call = async () => {
    while (sent < UPDATES_PER_ROUND)
      await items.updateOne({ _id: (sent++ * 7919) % DOCUMENTS }, { $inc: { price: 1 } });
  };
  await Promise.all(Array.from({ length: CALLERS }, call));
  return (1e6 * (cpuSeconds(pids) - before)) / UPDATES_PER_ROUND;
}

for (let round = -WARMUP_ROUNDS; round < rounds; round++) {
  // The order alternates too, so that neither side always inherits the other's flush.
  for (const { items, cpuUs } of round % 2 === 0 ? sides : sides.toReversed()) {
    const us = await runRound(items);
    if (round >= 0) cpuUs.push(us);
  }
}
const [plain, retryable] = sides.map(({ cpuUs }) => cpuUs);
const added = retryable.map((us, round) => 100 * (us / plain[round] - 1));
const [low, middle, high] = [0.25, 0.5, 0.75].map((share) => percentile(added, share).toFixed(0));
console.log(`retryWrites=false: ${median(plain).toFixed(0)} µs of server CPU per update`);
console.log(`retryWrites=true:  ${median(retryable).toFixed(0)} µs`);
console.log(`added: ${middle} % (median of ${rounds} pairs of rounds; quartiles ${low} to ${high} %)`);
process.exit(0);
