/** Spares a scan from loading the items whose bytes show that they fail WHERE. */
import type { Sieve } from '../../base/index.ts';
import { type ItemNumber, loadPassed, type SourceItem, sieveOf } from '../../scan/index.ts';
import { leadingFilter } from '../planner/leading-filter.ts';
import type { Execution } from './execution.ts';

/** A page that has loaded fewer items is not worth a sieve. */
const SIFTED_AFTER = 32;
/** The cost of rejecting an item, in typical items. */
const SIFTED_WEIGHT = 1 / 16;

const sieves = new WeakMap<Execution, Sieve | undefined>();

/**
 * Like `execution.load`, for a caller that drops the items that fail WHERE: some of those are undefined. They
 * count as retrieved all the same. `isExact`: the indexes have proved that none fails.
 */
export function loadCandidates(
  execution: Execution,
  numbers: readonly ItemNumber[],
  isExact: boolean,
): Promise<(SourceItem | undefined)[]> {
  const sieve = isExact || execution.pacing.retrievedCount < SIFTED_AFTER ? undefined : sieveFor(execution);
  return sieve === undefined ? execution.load(numbers) : loadSifted(execution, numbers, sieve);
}

async function loadSifted(
  execution: Execution,
  numbers: readonly ItemNumber[],
  sieve: Sieve,
): Promise<(SourceItem | undefined)[]> {
  const { source, pacing } = execution;
  const rejected = source.sift?.(numbers, sieve) ?? [];
  await pacing.worked(rejected.length * SIFTED_WEIGHT);
  return loadPassed(numbers, rejected, execution, (_, bytes) => void pacing.noteRetrieved(1, bytes));
}

function sieveFor(execution: Execution): Sieve | undefined {
  if (!sieves.has(execution)) {
    const { compiled, frame, options } = execution;
    const { condition, callsFunctions } = compiled;
    // An explanation counts the rows of each operator.
    const isPlain = condition === undefined || callsFunctions || options.trace?.operators !== undefined;
    sieves.set(execution, isPlain ? undefined : sieveOf(leadingFilter(condition, frame)));
  }
  return sieves.get(execution);
}
