// Two servers under load, in turns. The speed of a shared machine drifts by a third within a minute, so two
// throughputs that were measured one after the other give no ratio to rely on.
import { runLoad } from './load.mjs';

const TURN_MS = 500;

/**
 * Runs two jobs of `runLoad`, whose servers (`serverPid`) get `seconds` each after the same time to warm up. One is
 * stopped while the other runs: what it does in the background takes its own time too. Gives for each job the
 * operations for each second in which its server ran, and the processor time of one.
 */
export async function runInTurns(jobs, seconds) {
  const pids = jobs.map(({ serverPid }) => serverPid);
  const timer = setInterval(() => {
    pids.reverse();
    process.kill(pids[0], 'SIGSTOP');
    process.kill(pids[1], 'SIGCONT');
  }, TURN_MS);
  try {
    const length = { warmupSeconds: 10, seconds: 2 * seconds };
    const results = await Promise.all(jobs.map((job) => runLoad({ ...job, ...length })));
    return results.map(({ operations, cpuUs }) => ({ perSecond: operations / seconds, cpuUs }));
  } finally {
    clearInterval(timer);
    process.kill(pids[0], 'SIGCONT');
  }
}
