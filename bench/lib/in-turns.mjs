// Servers under load, in turns. The speed of a shared machine drifts by a third within a minute, so two
// throughputs that were measured one after the other give no ratio to rely on.
import { runLoad } from './load.mjs';

const TURN_MS = 500;
const WARMUP_SECONDS = 5;

/**
 * Runs jobs of `runLoad`, whose servers (`serverPid`) get `seconds` each after the same time to warm up. The others
 * are stopped while one runs: what it does in the background takes its own time too. Gives for each job the
 * operations for each second in which its server ran, and the processor time of one.
 */
export async function runInTurns(jobs, seconds) {
  const pids = jobs.map(({ serverPid }) => serverPid);
  for (const pid of pids.slice(1)) process.kill(pid, 'SIGSTOP');
  const timer = setInterval(() => {
    process.kill(pids[0], 'SIGSTOP');
    pids.push(pids.shift());
    process.kill(pids[0], 'SIGCONT');
  }, TURN_MS);
  try {
    const length = { warmupSeconds: jobs.length * WARMUP_SECONDS, seconds: jobs.length * seconds };
    const results = await Promise.all(jobs.map((job) => runLoad({ ...job, ...length })));
    return results.map(({ operations, cpuUs }) => ({ perSecond: operations / seconds, cpuUs }));
  } finally {
    clearInterval(timer);
    for (const pid of pids) process.kill(pid, 'SIGCONT');
  }
}
