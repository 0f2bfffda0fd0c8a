import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { makeProductDeployment } from '../environment/product-deployment.ts';
import { type SimulationResult, simulate, swarmOf } from '../environment/simulation.ts';
import { hardshipOf, SCALES, type ScaleName } from '../workloads/swarm.ts';
import { type Excerpt, formatExcerpt, parseExcerpt } from './excerpt.ts';
import { SeedJournal } from './seed-journal.ts';
import { SeedTally } from './seed-tally.ts';
import { programHash, type SeedRange, type SeedReport, SeedWorkers } from './seed-workers.ts';
import { shrink } from './shrinking.ts';

/*
 * Many seeds, on as many cores as one likes. Prints what was found, made as short as it gets, with the one
 * command that replays it, and what the seeds had in them: a fault that never struck proves nothing.
 */

const HELP = `npm run sim -- [options]
  --seeds N      how many seeds (default 100; with --time as many as there is time for)
  --time S       begins no more seeds after so many seconds
  --from K       the first one (default 0)
  --scale NAME   full (default): 5 regions, at least 2,000 requests and 20 faults a seed; small or brief
  --journal FILE with --seeds: keeps the tally there, and plays the seeds it lacks, the hardest first
  --jobs N       how many processes (default: one for each core)
  --twice        runs each seed twice and compares the stories
  --trace        prints every event of the first seed
  --story        prints what clients and faults did in the first seed
  --only ACTS    with one seed: only these requests and faults happen, as printed for a failing seed
  --no-shrink    prints the first failing seed as it is
`;

const { values } = parseArgs({
  options: {
    seeds: { type: 'string' },
    time: { type: 'string' },
    from: { type: 'string', default: '0' },
    scale: { type: 'string', default: 'full' },
    jobs: { type: 'string', default: String(availableParallelism()) },
    twice: { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    story: { type: 'boolean', default: false },
    journal: { type: 'string' },
    only: { type: 'string' },
    'no-shrink': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

const SECONDS_BETWEEN_LINES = 10;

const scaleName = Object.hasOwn(SCALES, values.scale) ? (values.scale as ScaleName) : 'full';
const seeds = Number(values.seeds ?? (values.time === undefined ? 100 : Number.POSITIVE_INFINITY));

interface PlayOptions {
  readonly scale: ScaleName;
  readonly excerpt?: Excerpt;
  readonly isTraced?: boolean;
}

function play(seed: number, options: PlayOptions): Promise<SimulationResult> {
  const { scale, excerpt = {}, isTraced } = options;
  const sink = isTraced ? { traceSink: (line: string) => console.log(line) } : {};
  return simulate({ seed, scale: SCALES[scale], excerpt, makeDeployment: makeProductDeployment, ...sink });
}

async function showShortest(seed: number, scale: ScaleName): Promise<void> {
  if (!values['no-shrink'])
    console.error(`shrinking seed ${seed}, which plays it many times; --no-shrink skips this`);
  const shrunk = values['no-shrink']
    ? undefined
    : await shrink({ play: (excerpt) => play(seed, { scale, excerpt }) });
  const result = shrunk?.result ?? (await play(seed, { scale }));
  const only = shrunk === undefined ? '' : ` --only ${formatExcerpt(shrunk.excerpt)}`;
  console.log(`\nreplay: npm run sim -- --seeds 1 --from ${seed} --scale ${scale} --story${only}`);
  if (shrunk !== undefined) {
    console.log(`after ${shrunk.runs} runs, ${shrunk.excerpt.acts?.size ?? 0} requests and faults are left:`);
  }
  console.log(result.story().join('\n'));
}

async function runOne(seed: number): Promise<number> {
  const excerpt = values.only === undefined ? {} : parseExcerpt(values.only);
  const result = await play(seed, { scale: scaleName, excerpt, isTraced: values.trace });
  if (values.story) console.log(result.story().join('\n'));
  show({ seed, violations: result.violations });
  console.log(`story ${result.digest}`);
  return result.violations.length === 0 ? 0 : 1;
}

function show({ seed, violations }: Pick<SeedReport, 'seed' | 'violations'>): void {
  if (violations.length > 0) console.log(`\nseed ${seed} fails:`);
  for (const { invariant, message, atMs } of violations)
    console.log(`  ${atMs.toFixed(0)} ms ${invariant}: ${message}`);
}

async function runAll(): Promise<number> {
  console.log(`program ${programHash()} on Node.js ${process.versions.node}`);
  const from = Number(values.from);
  const untilMs = performance.now() + 1_000 * Number(values.time ?? Number.POSITIVE_INFINITY);
  let isStopped = false;
  process.once('SIGINT', () => {
    isStopped = true;
  });
  const isOver = () => isStopped || performance.now() >= untilMs;
  const range = { from, seeds, scale: scaleName, isTwice: values.twice, isOver };
  const workers = new SeedWorkers(Number(values.jobs));
  try {
    return (await runRange(workers, range)) ? 0 : 1;
  } finally {
    workers.close();
  }
}

function* inOrder({ from, seeds }: SeedRange): Generator<number> {
  for (let seed = from; seed < from + seeds; seed++) yield seed;
}

/** After a mending all seeds are played anew: what fails had better fail in the first hour. */
function hardestFirst(range: SeedRange, played: SeedTally): Iterator<number> {
  return [...inOrder(range)]
    .filter((seed) => !played.has(seed))
    .map((seed) => ({ seed, hardship: hardshipOf(swarmOf(seed, SCALES[range.scale])) }))
    .sort((a, b) => b.hardship - a.hardship)
    .map(({ seed }) => seed)
    .values();
}

function openJournal({ from, seeds, scale }: SeedRange): SeedJournal | undefined {
  if (values.journal === undefined) return undefined;
  if (!Number.isFinite(seeds)) throw new Error('--journal needs --seeds');
  const subject = `program ${programHash()}, ${seeds} ${scale} seeds from ${from}`;
  return new SeedJournal(values.journal, values.twice ? `${subject}, twice` : subject);
}

/** Whether every promise was kept, and the worlds had in them what they should. */
async function runRange(workers: SeedWorkers, range: SeedRange): Promise<boolean> {
  const journal = openJournal(range);
  const tally = new SeedTally(range, journal?.earlier);
  const order = journal === undefined ? inOrder(range) : hardestFirst(range, tally);
  const progress = setInterval(() => console.error(tally.progress()), 1_000 * SECONDS_BETWEEN_LINES);
  try {
    await workers.play(order, range, (one) => {
      show(one);
      tally.add(one);
      journal?.keep(tally.state);
    });
  } finally {
    clearInterval(progress);
  }
  const [first] = tally.state.failed;
  if (first !== undefined) await showShortest(first, range.scale);
  console.log(`\n${tally.summary().join('\n')}`);
  const isUnfinished = journal !== undefined && tally.left > 0;
  if (isUnfinished) console.log(`unfinished: ${tally.left} seeds are left for the same command`);
  return tally.isGreen && !isUnfinished;
}

if (values.help) console.log(HELP);
else if (seeds === 1) process.exitCode = await runOne(Number(values.from));
else process.exitCode = await runAll();
