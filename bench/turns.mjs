// The longest turns of the event loop by cause, under a mixed load: `node bench/turns.mjs [MINUTES] [CHECKOUT]`.
// The driver comes from `npm ci --prefix conformance`.
import { runLoad } from './lib/load.mjs';
import { settled } from './lib/process-figures.mjs';
import { number, printTable } from './lib/report.mjs';
import { startOrrery } from './lib/servers.mjs';
import { COLLECTION, LONG_MS } from './turns/causes.mjs';
import { MixedLoad } from './turns/mixed-load.mjs';

const [minutes = '10', checkout] = process.argv.slice(2);
const seconds = 60 * Number(minutes);
if (!(seconds > 0)) throw new Error(`MINUTES must be a positive number, not ${minutes}`);
const RATES = { read: 300, upsert: 50 };
const CAUSES_SHOWN = 25;

/**
 * Measures point operations for `length` seconds, while each of `steps` repeats. With `onEnd`, it runs that
 * and does not wait for the steps.
 */
async function measurePoints(load, steps, length, onEnd) {
  let goesOn = true;
  const repeat = async (step) => {
    for (let n = 0; goesOn; n++) await step(n);
  };
  const job = { ...load.points, warmupSeconds: 1, seconds: length, mayFail: true };
  const measure = async () => {
    const runs = Object.entries(RATES).map(([scenario, rate]) => runLoad({ ...job, scenario, rate }));
    const figures = await Promise.all(runs);
    goesOn = false;
    await onEnd?.();
    const failed = figures.flatMap(({ failures }) => Object.entries(failures));
    const latencies = figures.flatMap(({ p50Ms, p99Ms }) => [number(p50Ms), number(p99Ms)]);
    return [...latencies, failed.map(([status, count]) => `${count} with ${status}`).join(', ')];
  };
  const measured = measure();
  const all = Promise.all([measured, ...steps.map(repeat)]);
  await (onEnd ? Promise.race([measured, all]) : all);
  return measured;
}

function printTurns({ count, causes }) {
  const working = causes.filter(({ cause }) => cause !== COLLECTION);
  const sum = (field) => working.reduce((total, group) => total + group[field], 0);
  const rows = causes
    .toSorted((a, b) => b.totalMs - a.totalMs)
    // The table keeps a rare cause if one of its turns is among the longest.
    .filter(({ longestMs }, at) => {
      return at < CAUSES_SHOWN || causes.filter((other) => other.longestMs > longestMs).length < CAUSES_SHOWN;
    })
    .toSorted((a, b) => b.longestMs - a.longestMs)
    .map(({ cause, within, ownMs, count: turns, longestMs, totalMs }) => {
      return [number(longestMs, 1), number(ownMs, 1), turns, number(totalMs, 0), cause, within];
    });
  const title = `Turns above ${LONG_MS} ms of the main thread's CPU`;
  printTable(title, ['Longest ms', 'Own ms', 'Turns', 'Total ms', 'Cause', 'Mostly in'], rows);
  console.log(
    `\nGarbage collection aside, ${number(sum('count'), 0)} of ${number(count, 0)} turns took more than ` +
      `${LONG_MS} ms, and ${number(sum('totalMs') / 1_000, 1)} s in all.`,
  );
}

const probe = new URL('./turns/probe.mjs', import.meta.url).href;
const server = await startOrrery({ regions: 3, probe, checkout });
try {
  const load = await MixedLoad.start(server);
  const short = Math.min(30, seconds / 8);
  await measurePoints(load, load.scans, short / 3);
  await settled(server.pid, Math.min(7, short / 2));
  const rows = [['nothing', ...(await measurePoints(load, [], short))]];
  rows.push(['two scans', ...(await measurePoints(load, load.scans, short))]);
  load.done.clear();
  await server.ask('begin');
  const report = async () => printTurns(await server.ask('end'));
  rows.push(['the mixed load and the profiler', ...(await measurePoints(load, load.all, seconds, report))]);
  const title = `Latency in ms of ${RATES.read} reads and ${RATES.upsert} upserts a second`;
  printTable(title, ['Beside', 'Read P50', 'Read P99', 'Upsert P50', 'Upsert P99', 'Failed'], rows);
  const work = [...load.done].map(([name, done]) => [name, done.count, number(done.seconds / done.count)]);
  printTable('The mixed load', ['', 'Times', 'Mean seconds'], work);
} finally {
  await server.stop('SIGKILL');
}
process.exit(0);
