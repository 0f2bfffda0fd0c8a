/**
 * A write is decided in one synchronous step. If the expressions of its filter, update or validator take
 * long, the step writes nothing, and is repeated once they are evaluated.
 */
import { WORK_PER_UNIT } from '../../../base/index.ts';
import { type Doc, isIdentical } from '../bson/index.ts';
import { Deferred, type Evaluator, type Journal, SLICE_WORK } from '../expression/index.ts';

/**
 * A write that has lost to another may work this much longer without yielding, so that it does not starve.
 */
const GROWTH = 4;
const WORK_MAX = 512 * WORK_PER_UNIT;

type Decide<T> = (current: Doc | undefined) => T;

/** Runs `write`, which calls the given function on the current document, until no expression is deferred. */
export async function decidedInSlices<T, Result>(
  evaluator: Evaluator,
  decide: Decide<T>,
  write: (decide: Decide<T>) => Promise<Result>,
): Promise<Result> {
  let journal: Journal = [];
  let seen: Doc | undefined;
  let workMax = SLICE_WORK;
  const attempt: Decide<T> = (current) => {
    if (journal.length > 0 && !isIdentical(seen, current)) {
      journal = [];
      workMax = Math.min(WORK_MAX, GROWTH * workMax);
    }
    seen = current;
    return evaluator.attempt(decide, current, journal, workMax);
  };
  for (;;) {
    try {
      return await write(attempt);
    } catch (error) {
      if (!(error instanceof Deferred)) throw error;
      await error.finish();
    }
  }
}

/** The result of a step; undefined if its expressions take about as long as a commit of its own would. */
export function ifQuick<Input, T>(
  evaluator: Evaluator,
  step: (input: Input) => T,
  input: Input,
): T | undefined {
  try {
    return evaluator.attempt(step, input, [], WORK_PER_UNIT);
  } catch (error) {
    if (error instanceof Deferred) return undefined;
    throw error;
  }
}
