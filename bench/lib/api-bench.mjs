// Server CPU per operation of an API, beside a peer in the same run.
import { cpuMeter, memory, processTree, proportionalMemoryMb, settled } from './process-figures.mjs';
import { printComparison } from './ratios.mjs';
import { number } from './report.mjs';
import { ROUNDS } from './statistics.mjs';

/** V8 needs some thousand calls to compile the server's path. */
export const WARM_CALLS = 8_000;
/** The calls of a warm-up stop after so many turns' time. A slow call has loops, which V8 compiles sooner. */
const WARM_TURNS_MAX = { quick: 40, slow: 10 };
const QUICK_CALL_MS = 5;
/** Writes get longer turns, so that most rounds include a flush. */
const WRITE_TURNS = 2;
/** A flush begins within this time after a write. */
const FLUSH_SECONDS = 3;

/** Calls `next()` from several callers, each at least once, while `goesOn(ms, count)`. Returns the count. */
async function runTurn(next, callers, goesOn) {
  const startMs = performance.now();
  let count = 0;
  const call = async () => {
    do await next();
    while (goesOn(performance.now() - startMs, ++count));
  };
  await Promise.all(Array.from({ length: callers }, call));
  return count;
}

/**
 * Gives a `runTurn` for the turns of one round of writes, in which the second of Orrery's builds makes as many calls
 * as the first. Both then hold the same data, so that their checkpoints fall into the same operation.
 */
function pairedTurns(callers, isWrite) {
  let calls;
  return async ({ next, isOrrery }, goesOn) => {
    if (!isWrite || !isOrrery) return runTurn(next, callers, goesOn);
    calls = await runTurn(
      next,
      callers,
      calls === undefined ? goesOn : (_, count) => count + callers <= calls,
    );
    return calls;
  };
}

/** For each target, the CPU and the operations of each round. Turns are short, as a machine's speed drifts. */
async function measureInRounds(targets, operation, settings) {
  const { seconds, callers, countMin = 0, units = 1, isWrite, meter = cpuMeter } = settings;
  const turnMs = ((isWrite ? WRITE_TURNS : 1) * seconds * 1_000) / ROUNDS;
  const sides = targets.map(({ pid, client, isBaseline }, at) => {
    let sent = 0;
    return {
      pid,
      client,
      isOrrery: at === 0 || isBaseline,
      next: () => operation(client, sent++),
      cpuUs: meter(pid),
      rounds: [],
    };
  });
  const warm = pairedTurns(callers, isWrite);
  for (const side of sides) {
    const calls = side.isOrrery ? countMin : 0;
    const warmMs = (seconds * 1_000) / ROUNDS;
    const msMax = (callMs) => warmMs * WARM_TURNS_MAX[callMs < QUICK_CALL_MS ? 'quick' : 'slow'];
    const isCold = (ms, count) => ms < 2 * warmMs || (count < calls && ms < msMax(ms / count));
    await warm(side, isCold);
  }
  if (isWrite) await finishWrites(targets, FLUSH_SECONDS);
  for (const side of sides) side.cpuUs();
  for (let round = 0; round < ROUNDS; round++) {
    for (const side of sides) side.rounds.push({ cpuUs: 0, count: 0 });
    const turn = pairedTurns(callers, isWrite);
    for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
      side.rounds[round].count = units * (await turn(side, (ms) => ms < turnMs));
      side.rounds[round].p99Ms = side.client.lastP99Ms;
      // A server also pays for the flushes and compactions that it runs during another server's turn.
      for (const other of sides) {
        const cpuUs = other.cpuUs();
        if (other === side || other.pid !== side.pid) other.rounds[round].cpuUs += cpuUs;
      }
    }
  }
  if (isWrite) {
    await finishWrites(targets);
    for (const { rounds, cpuUs } of sides) {
      const usPerOperation = cpuUs() / rounds.reduce((sum, { count }) => sum + count, 0);
      for (const round of rounds) round.cpuUs += usPerOperation * round.count;
    }
  }
  return sides.map(({ rounds }) => rounds);
}

/** Waits for the background work that writes have left. A peer's `checkpoint` writes its dirty pages. */
function finishWrites(targets, quietSeconds) {
  const finish = async ({ pid, checkpoint }) => {
    await checkpoint?.();
    await settled(pid, quietSeconds);
  };
  return Promise.all(targets.map(finish));
}

async function tellParent(message) {
  if (process.send) await new Promise((resolve) => process.send(message, resolve));
}

/** The targets of a comparison: the first of `servers`, the `peers`, then the baseline. `clientOf` may load data. */
export async function targetsOf(servers, clientOf, ...peers) {
  const targets = [];
  for (const server of servers) {
    const { name, pid, isBaseline } = server;
    targets.push({ name, pid, isBaseline, client: await clientOf(server) });
  }
  return [targets[0], ...peers, ...targets.slice(1)];
}

/**
 * Measures each of `operations`, `{ name: (client, n) => promise }`, against Orrery, a peer, and perhaps a bare
 * server and a baseline, `[{ name, pid, client, isBaseline }]`. Each gets `seconds` over all rounds, or one call a
 * round if that is 0, and a call counts as `units` operations. A client that measures latency leaves it in `lastP99Ms`.
 * Prints the rows, returns them, and sends them to the parent of a forked script.
 */
export async function compareOperations(title, targets, operations, { callers = 32, ...settings }) {
  const rows = [];
  for (const [name, operation] of Object.entries(operations)) {
    const rounds = await measureInRounds(targets, operation, { callers, ...settings });
    const last = targets.at(-1);
    const baseline = last.isBaseline ? { name: last.name, rounds: rounds.pop() } : undefined;
    rows.push({ name, callers: settings.threads ?? callers, rounds, baseline });
  }
  printComparison(`${title}, beside ${targets[1].name}`, rows);
  await tellParent({ rows });
  return rows;
}

/** The memory of a comparison's servers. Printed, returned and sent like its rows. */
export async function reportMemory([ours, peer]) {
  const { peakMb, privateMb } = memory(ours.pid);
  const notes = [
    `Orrery's resident memory peaked at ${number(peakMb, 0)} MB, mapped files included, and ended with ` +
      `${number(privateMb, 0)} MB private.`,
  ];
  // The peaks of PostgreSQL's processes would each count the shared buffers.
  if (processTree(peer.pid).length > 1)
    notes.push(`${peer.name} ended with ${number(proportionalMemoryMb(peer.pid), 0)} MB.`);
  else if (peer.pid !== ours.pid)
    notes.push(`${peer.name} peaked at ${number(memory(peer.pid).peakMb, 0)} MB.`);
  const report = { peakMb, note: notes.join(' ') };
  console.log(report.note);
  await tellParent(report);
  return report;
}
