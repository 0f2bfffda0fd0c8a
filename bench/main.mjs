// What the server costs: `npm run bench` in the root measures the default parts; see README.md beside this file.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, loadavg, totalmem } from 'node:os';
import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { compare } from './against/compare.mjs';
import { printRatios, ratiosDocument } from './lib/ratios.mjs';
import { number } from './lib/report.mjs';
import { targets } from './lib/targets.mjs';
import { printTables } from './parts/tables.mjs';
import { PARTS, RATIOS, TRIALS } from './parts.mjs';

const LARGE = ['postgresQueries500000', 'mongo200000'];

/** The form of each flag's value, and its help. A switch has no value, and N is a positive number. */
const RUN_FLAGS = {
  parts: ['A,B', `only these, of: ${Object.keys(PARTS).join(', ')}; "ratios" stands for those of results.md`],
  quick: ['', 'two seconds for each measurement, fewer containers, no peer'],
  million: ['', 'also load a million items, query them, and start again on them'],
  out: ['PATH', 'where the figures go as JSON (bench/results/latest.local.json)'],
  with: ['PATH', 'JSON of an earlier run on this machine, for parts that are not measured now'],
  document: ['PATH', 'where the comparisons go as a page'],
  note: ['TEXT', 'a paragraph of that page about the conditions of the run'],
};
const FLAGS = {
  ...RUN_FLAGS,
  against: ['CHECKOUT', 'compare CPU with a built checkout or a commit, and fail if a row has become dearer'],
  repeats: ['N', 'fresh pairs of servers for each row of --against (4)'],
  rows: ['TEXT', 'only the rows with this text in their names; for parts, | separates several texts'],
  seconds: ['N', 'length of a measurement (5; 2 for the reads of "ratios")'],
  'long-seconds': ['N', 'length of a measurement of writes or latency in "ratios" (60)'],
  scale: ['N', 'multiplies the sizes; 0.01 makes a smoke test'],
  items: ['N', 'items and vectors that queries are measured over, instead of 50,000'],
  postgres: ['PATH', 'an installation of PostgreSQL with pgvector, instead of the one on PATH'],
  baseline: ['PATH', 'another built checkout, which runs in the same rounds'],
  checkout: ['PATH', 'another built checkout, which runs in place of this one'],
  folder: ['PATH', 'keeps the data, so that a later run can resume'],
  gb: ['N', 'gigabytes of items'],
  containers: ['N', 'the number of containers'],
  upserts: ['N', 'the number of upserts in "scale" (300,000)'],
  minutes: ['N', 'the length of a trial'],
  until: ['PHASE', 'the last phase of "large"'],
  vectors: ['PATH', 'the output of embed.py, for "embeddings"'],
  phases: ['A,B', 'the phases of "embeddings" (load,build,search)'],
  join: ['N', 'embeddings in each vector; above 1, recall is not measured'],
  short: ['', 'write each element of a vector as a whole number of thousandths'],
  help: ['', 'print this'],
};
const HELP = Object.entries(FLAGS)
  .map(([flag, [form, help]]) => `--${flag} ${form}`.padEnd(20) + help)
  .join('\n');

async function main() {
  const flags = parseFlags();
  if (flags.help) console.log(HELP);
  else if (flags.against === undefined) await measureParts(flags);
  else process.exitCode = (await compare(flags)) ? 0 : 1;
}

function parseFlags() {
  const options = Object.entries(FLAGS).map(([flag, [form]]) => [
    flag,
    { type: form ? 'string' : 'boolean' },
  ]);
  const { values } = parseArgs({ options: Object.fromEntries(options) });
  for (const [flag, text] of Object.entries(values)) {
    const [form] = FLAGS[flag];
    if (form === 'N') values[flag] = positive(flag, text);
    if (form === 'PATH') values[flag] = resolve(text);
  }
  return values;
}

/** @param {object} flags @param {string[]} used */
function warnOfUnused(flags, used) {
  for (const flag of Object.keys(flags))
    if (!used.includes(flag)) process.stderr.write(`--${flag} has no effect on this run\n`);
}

/** @param {object} flags */
async function measureParts(flags) {
  const parts = chooseParts(flags);
  warnOfUnused(flags, [...Object.keys(RUN_FLAGS), ...parts.flatMap((part) => PARTS[part].flags)]);
  // `builds` reads it in the process of each part.
  if (flags.baseline !== undefined) process.env.BENCH_BASELINE = flags.baseline;
  const earlier = flags.with === undefined ? {} : JSON.parse(readFileSync(flags.with, 'utf8'));
  const results = {
    ...earlier,
    version: JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')).version,
    note: flags.note ?? earlier.note,
    machine: describeMachine(),
    startedAt: new Date().toISOString(),
    measuredAt: { ...earlier.measuredAt },
  };
  if (results.machine.loadBefore > 0.5) {
    process.stderr.write(
      'the machine is busy with other work: figures below will be worse than the server is\n',
    );
  }
  const file = flags.out ?? fileURLToPath(new URL('./results/latest.local.json', import.meta.url));
  mkdirSync(dirname(file), { recursive: true });
  for (const part of parts) {
    await runPart(part, flags, (figures) => {
      results[part] = figures;
      results.measuredAt[part] = new Date().toISOString();
      writeFileSync(file, `${JSON.stringify({ ...results, targets: targets(results) }, null, 2)}\n`);
    });
  }
  printTables(results);
  printRatios(results, Object.keys(PARTS));
  if (flags.document !== undefined)
    writeFileSync(flags.document, ratiosDocument(results, Object.keys(RATIOS)));
}

/** @param {string} part @param {object} flags @param {(figures: object) => void} save */
async function runPart(part, flags, save) {
  process.stderr.write(`${part} …\n`);
  const startMs = performance.now();
  const own = JSON.stringify(flags, ['quick', ...PARTS[part].flags]);
  // JSON would turn the NaN of a missing figure into null.
  const child = fork(new URL('./part-process.mjs', import.meta.url), [part, own], {
    serialization: 'advanced',
  });
  const [code, signal] = await once(child.on('message', save), 'close');
  if (code !== 0) throw new Error(`${part} ended with ${code ?? signal}`);
  process.stderr.write(`${part} took ${number((performance.now() - startMs) / 1_000, 0)} s\n`);
}

function positive(flag, text) {
  if (!(Number(text) > 0)) throw new Error(`--${flag} must be a positive number, not ${text}`);
  return Number(text);
}

function chooseParts(flags) {
  if (flags.parts !== undefined) {
    const asked = flags.parts.split(',').flatMap((part) => (part === 'ratios' ? Object.keys(RATIOS) : part));
    const unknown = asked.filter((part) => !Object.hasOwn(PARTS, part));
    if (unknown.length > 0) throw new Error(`unknown part ${unknown.join(', ')}\n${HELP}`);
    return Object.keys(PARTS).filter((part) => asked.includes(part));
  }
  return Object.keys(PARTS)
    .filter((part) => !(part in TRIALS))
    .filter((part) => !part.toLowerCase().includes('million') || flags.million)
    .filter((part) => !(flags.quick && (part.startsWith('peer') || LARGE.includes(part))));
}

function describeMachine() {
  const [cpu] = cpus();
  return {
    node: process.version,
    cpus: cpus().length,
    cpu: cpu?.model,
    memoryGb: Math.round(totalmem() / 2 ** 30),
    loadBefore: loadavg()[0],
  };
}

await main();
