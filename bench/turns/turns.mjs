// The longest turns of the event loop by cause, under a mixed load.

import { settled } from '../../conformance/harness/process-figures.mjs';
import { runLoad } from '../lib/load.mjs';
import { number, printTable } from '../lib/report.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { LONG_MS } from './causes.mjs';
import { MixedLoad } from './mixed-load.mjs';

const RATES = { read: 300, upsert: 50 };
const CAUSES_SHOWN = 25;

const LIMITS_MS = [LONG_MS, 2, 4, 8];

/** Repeats each of `steps`. `stop` lets each end, and `ended` settles when all have or one fails. */
function repeatAll(steps) {
  let goesOn = true;
  const ended = Promise.all(
    steps.map(async (step) => {
      for (let n = 0; goesOn; n++) await step(n);
    }),
  );
  const stop = () => {
    goesOn = false;
    return ended;
  };
  return { ended, stop };
}

/** Sends point operations for `length` seconds. `mode` tells the probe whether to take a profile. */
async function measure({ server, points }, name, length, mode = 'watch') {
  await server.ask(mode);
  const job = { ...points, warmupSeconds: 1, seconds: length, mayFail: true };
  const runs = Object.entries(RATES).map(([scenario, rate]) => runLoad({ ...job, scenario, rate }));
  const figures = await Promise.all(runs);
  const { count, lengthsMs, causes } = await server.ask('end');
  const failed = figures.flatMap(({ failures }) => Object.entries(failures));
  const above = LIMITS_MS.map((limit) => number(lengthsMs.filter((ms) => ms > limit).length, 0));
  const longestMs = lengthsMs.reduce((most, ms) => Math.max(most, ms), 0);
  return {
    causes,
    turns: [name, number(length, 0), number(count, 0), ...above, number(longestMs, 1)],
    latencies: [
      name,
      ...figures.flatMap(({ p50Ms, p99Ms }) => [number(p50Ms), number(p99Ms)]),
      failed.map(([status, times]) => `${times} with ${status}`).join(', '),
    ],
  };
}

function printCauses(causes) {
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
  const title = `Turns above ${LONG_MS} ms of the main thread's CPU, with the profiler`;
  printTable(title, ['Longest ms', 'Own ms', 'Turns', 'Total ms', 'Cause', 'Mostly in'], rows);
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureMixedTurns({ minutes = 10, checkout }) {
  const seconds = 60 * minutes;
  const probe = new URL('./probe.mjs', import.meta.url).href;
  const server = await startOrrery({ regions: 3, probe, checkout });
  try {
    const load = await MixedLoad.start(server);
    const short = Math.min(30, seconds / 8);
    const besideScans = async (length) => {
      const { stop } = repeatAll(load.scans);
      return measure(load, 'two scans', length).finally(stop);
    };
    await besideScans(short / 3);
    await settled(server.pid, Math.min(7, short / 2));
    const phases = [await measure(load, 'nothing', short), await besideScans(short)];
    load.done.clear();
    // The load is still running when the server is killed, and fails then.
    const failed = repeatAll(load.all).ended;
    const beside = (...phase) => Promise.race([measure(load, ...phase), failed]);
    // First calls load modules and run code that is not compiled yet, which is no long loop.
    phases.push(await beside('the mixed load, at first', seconds / 10));
    phases.push(await beside('the mixed load', 0.45 * seconds));
    phases.push(await beside('the mixed load and the profiler', 0.45 * seconds, 'profile'));
    printCauses(phases.at(-1).causes);
    const heads = ['Beside', 'Seconds', 'Turns', ...LIMITS_MS.map((ms) => `Above ${ms} ms`), 'Longest ms'];
    const [turns, rows] = [phases.map((phase) => phase.turns), phases.map((phase) => phase.latencies)];
    printTable("Turns by the main thread's CPU, without garbage collection", heads, turns);
    const title = `Latency in ms of ${RATES.read} reads and ${RATES.upsert} upserts a second`;
    printTable(title, ['Beside', 'Read P50', 'Read P99', 'Upsert P50', 'Upsert P99', 'Failed'], rows);
    const work = [...load.done].map(([name, done]) => [name, done.count, number(done.seconds / done.count)]);
    printTable('The mixed load', ['', 'Times', 'Mean seconds'], work);
  } finally {
    await server.stop('SIGKILL');
  }
}
