// `npm run bench -- --against CHECKOUT`: this build's CPU for an operation over another's. See ../README.md.
import { readFileSync } from 'node:fs';
import { quit, requireProgram } from '../../conformance/harness/requirements.mjs';
import { builtCheckout } from '../../scripts/built-checkout.js';
import { number, printTable } from '../lib/report.mjs';
import { CHECKOUT } from '../lib/servers.mjs';
import { measurePair } from './pair.mjs';
import { RATIO_MAX, verdictOf } from './verdict.mjs';
import { WORKLOADS } from './workloads.mjs';

/** One client process can keep this many pairs busy. */
const PAIRS_AT_ONCE = 2;
const REPEATS = { least: 2, usual: 4 };
/** Without `--repeats`, a third or fourth pair starts only if it should end by then. */
const SECONDS_MAX = 560;

/** @returns {number[]} */
function allowedCores() {
  const [, list] = /^Cpus_allowed_list:\s*(.*)/m.exec(readFileSync('/proc/self/status', 'latin1'));
  return list.split(',').flatMap((range) => {
    const [first, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, at) => first + at);
  });
}

/** The workloads with only the rows whose names contain `text`. @param {string} text */
function workloadsWith(text) {
  return WORKLOADS.map((workload) => ({
    ...workload,
    rows: workload.rows.filter(({ name }) => name?.includes(text) ?? true),
  })).filter(({ rows }) => rows.some(({ name }) => name));
}

/** @param {string} other @param {import('./workloads.mjs').Workload[]} workloads @param {number} [repeats] */
async function measure(other, workloads, repeats) {
  const names = workloads.flatMap(({ rows }) => rows.flatMap(({ name }) => name ?? []));
  const costs = new Map(names.map((name) => [name, []]));
  const rounds = [REPEATS.least, (repeats ?? REPEATS.usual) - REPEATS.least];
  const pairs = rounds.flatMap((count) => workloads.flatMap((workload) => Array(count).fill(workload)));
  const secondsOf = new Map();
  const queue = pairs.entries();
  const runOn = async (core) => {
    for (const [at, workload] of queue) {
      const start = process.uptime();
      const isOptional = repeats === undefined && at >= REPEATS.least * workloads.length;
      if (isOptional && start + (secondsOf.get(workload) ?? 0) > SECONDS_MAX) continue;
      process.stderr.write(`pair ${at + 1} of ${pairs.length}, after ${number(process.uptime(), 0)} s\n`);
      // Each build starts first in half of the pairs.
      const inOrder = (two) => (at % 2 === 0 ? two : two.toReversed());
      for (const [name, cpuUs] of await measurePair(inOrder([CHECKOUT, other]), workload, core))
        costs.get(name).push(inOrder(cpuUs));
      secondsOf.set(workload, process.uptime() - start);
    }
  };
  await Promise.all(allowedCores().slice(-PAIRS_AT_ONCE).map(runOn));
  return [...costs].map(([name, pairCosts]) => ({ name, ...verdictOf(pairCosts) }));
}

/**
 * Prints the comparison, and resolves with whether every row has passed.
 *
 * @param {{ against: string, repeats?: number, rows?: string }} flags
 */
export async function compare({ against, repeats, rows = '', ...others }) {
  for (const flag of Object.keys(others)) quit(`--${flag} does not go with --against`);
  if (repeats !== undefined && (!Number.isInteger(repeats) || repeats < REPEATS.least))
    quit(`--repeats must be 2 or more, not ${repeats}`);
  const workloads = workloadsWith(rows);
  if (workloads.length === 0) quit(`--rows: no row has "${rows}" in its name`);
  requireProgram('taskset', 'it is part of util-linux');
  const other = await builtCheckout(against).catch(({ message }) => quit(message));
  const verdicts = await measure(other, workloads, repeats);
  printTable(
    `Server CPU for an operation: this checkout over ${against}`,
    ['', 'this, µs', 'other, µs', 'ratio', 'noise', 'repeats', ''],
    verdicts.map(({ name, ownUs, otherUs, ratio, noise, ratios, isFailed, isClear }) => [
      name,
      number(ownUs, 0),
      number(otherUs, 0),
      number(ratio, 3),
      `±${number(100 * noise, 1)} %`,
      ratios.map((one) => number(one)).join(' '),
      [isFailed && 'FAILED', isClear && (ratio > 1 ? 'dearer' : 'cheaper')].filter(Boolean).join(', '),
    ]),
  );
  const failed = verdicts.filter(({ isFailed }) => isFailed).length;
  console.log(`\nRows above ${RATIO_MAX}: ${failed}. The run took ${number(process.uptime(), 0)} s.`);
  return failed === 0;
}
