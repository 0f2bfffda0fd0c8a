// Runs one operation against several servers, and counts their CPU and calls in each round.
import { cpuMeter, settled } from '../../conformance/harness/process-figures.mjs';
import { ROUNDS } from './statistics.mjs';

/** The calls of a warm-up stop after so many turns' time. A slow call has loops, which V8 compiles sooner. */
const WARM_TURNS_MAX = { quick: 40, slow: 10 };
const QUICK_CALL_MS = 5;
/** The cost is flat once a turn is at most this much cheaper than every earlier one. */
const FLAT = { gain: 0.05, turnsMax: 20 };
/** In a wave of writes, each caller makes this many operations. */
const WAVE_OPERATIONS = 32;
/** A flush begins within this time after a write. */
const FLUSH_SECONDS = 3;
/** A checkpoint that writes have made due begins within this time. */
const CHECKPOINT_SECONDS = 10;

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
 * One server runs at a time, in alternating order. Returns the calls of each.
 * @param {object[]} sides @param {{ callers: number, round: number }} options @param {Function} goesOn
 */
async function inTurns(sides, { callers, round }, goesOn) {
  const counts = new Map();
  for (const side of round % 2 === 0 ? sides : sides.toReversed())
    counts.set(side, await runTurn(side.next, callers, (ms, count) => goesOn(ms, count, side)));
  return sides.map((side) => counts.get(side));
}

/**
 * All servers run at once, and wait for each other after each wave. So they hold the same data, and none gets a
 * long pause for its background work. Returns the calls of each.
 * @param {object[]} sides @param {{ callers: number, units: number }} options @param {Function} goesOn
 */
async function inWaves(sides, { callers, units }, goesOn) {
  const calls = callers * Math.ceil(WAVE_OPERATIONS / units);
  const wave = () =>
    Promise.all(sides.map(({ next }) => runTurn(next, callers, (_, count) => count + callers <= calls)));
  const waves = await runTurn(wave, 1, (ms, count) => goesOn(ms, count * calls, sides[0]));
  return sides.map(() => waves * calls);
}

/**
 * Returns for each target a list of `{ cpuUs, count, p99Ms }`. A read gets `seconds` over all rounds, and a write
 * `longSeconds`. A call counts as `units` operations. Orrery warms up with `countMin` calls. With `hasLatency`,
 * the clients leave their P99 in `lastP99Ms`, and writes take turns too.
 * @param {object[]} targets @param {(client: any, n: number) => Promise<unknown>} operation @param {object} settings
 */
export async function measureInRounds(targets, operation, settings) {
  const { seconds, longSeconds, callers, countMin = 0, units = 1, isWrite, meter = cpuMeter } = settings;
  const run = isWrite && !settings.hasLatency ? inWaves : inTurns;
  const sides = targets.map(({ pid, client, isBaseline }, at) => {
    let sent = 0;
    const warmCalls = at === 0 || isBaseline ? countMin : 0;
    return { client, warmCalls, next: () => operation(client, sent++), cpuUs: meter(pid), rounds: [] };
  });
  const warmMs = (seconds * 1_000) / ROUNDS;
  const msMax = (callMs) => warmMs * WARM_TURNS_MAX[callMs < QUICK_CALL_MS ? 'quick' : 'slow'];
  const isCold = (ms, count, { warmCalls }) =>
    ms < 2 * warmMs || (count < warmCalls && ms < msMax(ms / count));
  await run(sides, { callers, units, round: 0 }, isCold);
  if (!isWrite) for (const side of sides) if (side.warmCalls > 0) await warmUntilFlat(side, callers, warmMs);
  if (isWrite) await finishWrites(targets, Math.min(FLUSH_SECONDS, longSeconds));
  for (const side of sides) side.cpuUs();
  const roundMs = ((isWrite ? longSeconds : seconds) * 1_000) / ROUNDS;
  for (let round = 0; round < ROUNDS; round++) {
    const counts = await run(sides, { callers, units, round }, (ms) => ms < roundMs);
    // A server also pays for the background work that it does during another server's turn.
    for (const [at, { rounds, cpuUs, client }] of sides.entries())
      rounds.push({ cpuUs: cpuUs(), count: units * counts[at], p99Ms: client.lastP99Ms });
  }
  if (isWrite) {
    await finishWrites(targets, Math.min(CHECKPOINT_SECONDS, longSeconds));
    for (const { rounds, cpuUs } of sides) {
      const usPerOperation = cpuUs() / rounds.reduce((sum, { count }) => sum + count, 0);
      for (const round of rounds) round.cpuUs += usPerOperation * round.count;
    }
  }
  return sides.map(({ rounds }) => rounds);
}

/** @param {object} side @param {number} callers @param {number} turnMs */
async function warmUntilFlat({ next, cpuUs }, callers, turnMs) {
  let leastUs = Number.POSITIVE_INFINITY;
  cpuUs();
  for (let turn = 0; turn < FLAT.turnsMax; turn++) {
    const count = await runTurn(next, callers, (ms) => ms < turnMs);
    const costUs = cpuUs() / count;
    if (costUs >= (1 - FLAT.gain) * leastUs) return;
    leastUs = costUs;
  }
}

/** Waits for the background work that writes have left. A peer's `checkpoint` writes its dirty pages. */
function finishWrites(targets, quietSeconds) {
  const finish = async ({ pid, checkpoint }) => {
    await checkpoint?.();
    await settled(pid, quietSeconds);
  };
  return Promise.all(targets.map(finish));
}
