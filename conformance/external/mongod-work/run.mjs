// Compares joins, views, unions, windows, text and geometry with mongod's, at two sizes. It fails where an
// answer differs, or takes over ten times mongod's documents, and lists where CPU grows faster. Takes
// `--seed`, `--queries`, `--shapes` and `--warm-seconds`.
// Needs: `mongod` 7.0.
import { isDeepStrictEqual, parseArgs } from 'node:util';
import {
  aggregate,
  countOfCommon,
  FLATTENING,
  find,
  numbers,
  SHAPES,
  shopOf,
} from '../../../test/kit/mongo-shop.mjs';
import { MongoClient, startMongod } from '../../harness/mongo-servers.mjs';
import { cpuMeter, settled } from '../../harness/process-figures.mjs';
import { makeDataFolder, startServer } from '../../harness/program.mjs';
import { setSeed } from '../mongod/random-commands.mjs';
import { randomWork } from './random-work.mjs';

const SIZES = [1_000, 5_000];
const READ_FACTOR_MAX = 10;
const GROWTH_FACTOR_MAX = 2;
/** Less CPU than this says nothing about growth. */
const LISTED_MS_MIN = 5;

const { values: options } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    queries: { type: 'string', default: '200' },
    /** A pattern for the names of the fixed shapes to run. */
    shapes: { type: 'string', default: '' },
    /** Each fixed shape first runs this long: until V8 has compiled its path, it costs several times as much. */
    'warm-seconds': { type: 'string', default: '0' },
  },
});

const INDEX = { key: { total: 1 }, name: 'total' };
const multiples = (count) =>
  aggregate(
    'o',
    { $match: { _id: { $in: numbers(count, (n) => 3 * n) } } },
    { $group: { _id: null, n: { $sum: '$total' } } },
  );
/** Waits until Orrery has stored a loaded collection, so that the command is not charged for that. */
const SETTLE = Symbol('settle');
/** Each has a command, and those that prepare each of its runs. */
const COSTLY = {
  '$reduce with $concatArrays': [aggregate('o', ...FLATTENING)],
  '$filter with $in': [aggregate('o', { $limit: 1 }, { $project: { n: countOfCommon(3000) } })],
  '$in of 1,000': [multiples(1000)],
  '$in of 100,000': [multiples(100_000)],
  'an index build': [
    { createIndexes: 'fresh', indexes: [INDEX] },
    { drop: 'fresh' },
    aggregate('o', { $out: 'fresh' }),
    SETTLE,
  ],
  updateMany: [{ update: 'o', updates: [{ q: {}, u: { $inc: { n: 1 } }, multi: true }] }],
  'the first after deleteMany': [
    find('copy', {}, { limit: 1 }),
    aggregate('o', { $out: 'copy' }),
    SETTLE,
    { delete: 'copy', deletes: [{ q: { _id: { $ne: 999 } }, limit: 0 }] },
  ],
};

const mongod = await startMongod();
const orrery = startServer({ data: await makeDataFolder(), flags: ['--regions', 'West US'] });
const servers = [
  { client: mongod, cpuUs: cpuMeter(mongod.pid) },
  {
    client: await MongoClient.connect((await orrery.ready).regions[0].apis.mongo),
    cpuUs: cpuMeter(orrery.child.pid),
    settle: () => settled(orrery.child.pid, 2, 0.1),
  },
];
for (const { client } of servers)
  for (const size of SIZES)
    for (const command of shopOf(size)) await client.db(`shop${size}`).command(command);
// Orrery stores what it has loaded in the background.
await servers[1].settle();

/** Rows in any order, with their fields in any order. */
function answerOf({ cursor, n }) {
  const plain = (_, value) => {
    if (value?.constructor === Object) return Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
    return typeof value === 'number' ? value.toPrecision(12) : value;
  };
  return cursor?.firstBatch.map((row) => JSON.stringify(row, plain)).sort() ?? n;
}

/** The CPU is the least of some rounds, each of about `roundMs`. */
async function measure({ client, cpuUs, settle }, size, [command, ...preparations], { rounds, roundMs }) {
  const db = client.db(`shop${size}`);
  const prepare = async () => {
    for (const one of preparations) await (one === SETTLE ? settle?.() : db.command(one));
  };
  await prepare();
  await db.command({ profile: 2 });
  const answer = answerOf(await db.command(command));
  await db.command({ profile: 0 });
  const entries = await db
    .collection('system.profile')
    .find({ 'command.profile': null })
    .sort({ $natural: -1 })
    .limit(1)
    .toArray();
  const isRepeatable = preparations.length === 0 && !command.update;
  let ms = Infinity;
  for (let round = 0; round < rounds; round++) {
    await prepare();
    cpuUs();
    let runs = 0;
    for (
      const endMs = performance.now() + roundMs;
      runs === 0 || (isRepeatable && performance.now() < endMs);
      runs++
    )
      await db.command(command);
    ms = Math.min(ms, cpuUs() / 1000 / runs);
  }
  return { answer, read: entries[0].docsExamined ?? 0, ms };
}

const totals = { queries: 0, different: 0, readingMore: 0, growingFaster: 0 };

async function atBothSizes(commands, effort) {
  const pairs = [];
  for (const size of SIZES) {
    const [theirs, ours] = await Promise.all(
      servers.map((server) => measure(server, size, commands, effort)),
    );
    pairs.push({ theirs, ours, ratio: ours.ms / theirs.ms });
  }
  return pairs;
}

const growsFaster = ([small, large]) =>
  large.ours.ms > LISTED_MS_MIN && large.ratio > GROWTH_FACTOR_MAX * small.ratio;

/** Prints a line for a named shape, and for any other that has a finding. */
async function compare(commands, name) {
  const warmMs = name ? 1000 * Number(options['warm-seconds']) : 0;
  for (const endMs = performance.now() + warmMs; performance.now() < endMs;)
    await atBothSizes(commands, { rounds: 1, roundMs: 500 });
  let pairs = name ? undefined : await atBothSizes(commands, { rounds: 1, roundMs: 0 });
  if (name || growsFaster(pairs)) pairs = await atBothSizes(commands, { rounds: 3, roundMs: name ? 250 : 0 });
  const findings = Object.entries({
    different: pairs.some(({ ours, theirs }) => !isDeepStrictEqual(ours.answer, theirs.answer)),
    readingMore: pairs.some(({ ours, theirs }) => ours.read > READ_FACTOR_MAX * Math.max(1, theirs.read)),
    growingFaster: growsFaster(pairs),
  }).flatMap(([finding, holds]) => (holds ? [finding] : []));
  totals.queries++;
  for (const finding of findings) totals[finding]++;
  const figures = pairs.map(
    ({ ours, theirs, ratio }) =>
      `${ours.read} [${theirs.read}] read, ${ours.ms.toFixed(1)} [${theirs.ms.toFixed(1)}] ms, ${ratio.toFixed(1)}x`,
  );
  if (name || findings.length > 0)
    console.log([name ?? JSON.stringify(commands[0]), ...figures, ...findings].join(' | '));
}

console.log(`query | ${SIZES.map((size) => `Orrery [mongod] with ${size} orders`).join(' | ')}`);
setSeed(Number(options.seed));
for (let count = 0; count < Number(options.queries); count++) await compare([randomWork()]);
const fixed = [
  ...Object.entries(SHAPES).map(([name, [command]]) => [name, [command]]),
  ...Object.entries(COSTLY),
];
for (const [name, commands] of fixed)
  if (new RegExp(options.shapes).test(name)) await compare(commands, name);
console.log(`seed ${options.seed}:`, totals);
process.exit(totals.different + totals.readingMore > 0 ? 1 : 0);
