// Latencies of several servers at one rate, in alternating rounds.
import { ROUNDS, spreadOf } from './statistics.mjs';

/**
 * `run(side)` gives a turn's `{ p50Ms, p99Ms }`. Returns their spreads as `{ ours, control, baseline }`, for
 * the first of `servers`, the `control`, and the second of `servers` if there is one.
 */
export async function compareLatencies([server, ...earlier], control, run) {
  const sides = [server, control, ...earlier].map((target) => ({ target, rounds: [] }));
  for (let round = 0; round < ROUNDS; round++)
    for (const { target, rounds } of round % 2 === 0 ? sides : sides.toReversed())
      rounds.push(await run(target));
  const [ours, theirs, baseline] = sides.map(({ target, rounds }) => ({
    name: target.name,
    p50Ms: spreadOf(rounds.map(({ p50Ms }) => p50Ms)),
    p99Ms: spreadOf(rounds.map(({ p99Ms }) => p99Ms)),
  }));
  return { ours, control: theirs, baseline };
}
