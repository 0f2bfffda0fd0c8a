/** Steps that order, slice and sample: all traversers, or with `local` the members of each value. */

import { isNumeric, sortInTurns, WORK_PER_UNIT } from '../../../base/index.ts';
import { fail } from '../errors.ts';
import { compare } from '../language/compare.ts';
import { isLocal, type Step, token } from '../language/syntax.ts';
import { typed } from '../language/typed-number.ts';
import { numberOf, Path, Token, unfold, type Value, ValueMap } from '../language/values.ts';
import { boundsOf, ReadAhead } from '../traversal/demand.ts';
import {
  type Batch,
  collect,
  type Flow,
  type Frame,
  Frontier,
  flatMapValues,
  hold,
  mapping,
  mapValues,
  type Operator,
  type Projection,
  paced,
  perBatch,
  projectRows,
  resultsOf,
  unbulk,
} from '../traversal/flow.ts';
import { mayBeLarge } from '../traversal/large-values.ts';
import { define, modulated, modulatorsOf, type StepDefinition, type StepTable } from '../traversal/step.ts';
import type { Traverser } from '../traversal/traverser.ts';

/** A barrier between hops collects about this many distinct traversers before it passes them on. */
export const MERGED_MAX = 5_000;

const numbersOf = (step: Step): number[] => step.args.filter(isNumeric).map((arg) => Math.trunc(Number(arg)));

/**
 * Puts `members` into a collection of the same kind as `original`. Any other `original` is returned as it is.
 */
function refold(original: Value, members: Value[]): Value {
  if (original instanceof ValueMap)
    return new ValueMap(members.flatMap((entry) => (entry as ValueMap).entries()));
  return Array.isArray(original) || original instanceof Path ? members : original;
}

/** With `local`, applies an operator to the members of each value. */
function scoped(step: Step, operator: Operator): Operator {
  if (!isLocal(step)) return operator;
  const child: Operator = (input, frame) =>
    operator(paced(flatMapValues(unfold)(input, frame), frame.run.budget), frame);
  return mapping(async (batch, frame) => {
    const results = await resultsOf(child, batch, frame);
    return batch.map(({ value }, at) =>
      refold(
        value,
        (results[at] ?? []).map((member) => member.value),
      ),
    );
  });
}

/** As in Azure and in TinkerPop before 3.8, a slice of width one gives the member, not a list. */
function localSlice(start: number, end: number, width: number): Operator {
  return mapValues((value) => {
    const slice = refold(value, unfold(value).slice(start, end));
    return width === 1 && Array.isArray(slice) ? slice[0] : slice;
  });
}

async function* takeRange(input: Flow, frame: Frame, [low, high]: [number, number], isLimit: boolean): Flow {
  const counts: number[] = [];
  let open = frame.origins.length;
  for await (const batch of input) {
    yield batch.flatMap((traverser) => {
      const before = counts[traverser.origin] ?? 0;
      const after = before + traverser.bulk;
      counts[traverser.origin] = after;
      if (before < high && after >= high) open--;
      if (isLimit && after >= high) frame.demand.meet(traverser.origin);
      const bulk = Math.min(after, high) - Math.max(before, low);
      return bulk > 0 ? traverser.copy(bulk) : [];
    });
    if (open === 0 || high === 0) return;
  }
}

/**
 * Keeps the traversers from `low` up to `high`. With `isLimit`, it stops the earlier steps through its
 * `Demand`.
 */
function slicing(low: number, high: number, isLimit = false): Operator {
  return (input, frame) => takeRange(input, frame, [low, high], isLimit);
}

function range(pattern: string): StepDefinition {
  return define(pattern, (step) => {
    const [low, given] = boundsOf(step) ?? [0, -1];
    const high = given === -1 ? Infinity : given;
    if (!(low >= 0 && low <= high)) fail('compile', `Not a legal range: [${low}, ${given}]`, step.position);
    return isLocal(step) ? localSlice(low, high, high - low) : slicing(low, high, true);
  });
}

const hasNext: Operator = async function* (input, frame) {
  const found = new Set<number>();
  for await (const batch of slicing(0, 1, true)(input, frame))
    for (const { origin } of batch) found.add(origin);
  yield frame.origins.map((start) => start.moveTo(found.has(start.origin)));
};

/** The time counts from the first traverser, and on through the iterations of a `repeat()`. */
const timeLimit = define('Number', ({ args }) => {
  const starts = new WeakMap<Frame['seen'], number>();
  return async function* (input, { run, seen }) {
    for await (const batch of input) {
      const nowMs = run.budget.elapsedMs;
      const startMs = starts.get(seen) ?? nowMs;
      starts.set(seen, startMs);
      if (nowMs - startMs >= Number(args[0])) return;
      yield batch;
    }
  };
});

const reversing: Operator = async function* (input, frame) {
  yield (await collect(input, frame.holding)).reverse();
};

const tail = define('Scope? Number?', (step) => {
  const [count = 1] = numbersOf(step);
  if (isLocal(step)) return localSlice(-count, count > 0 ? Infinity : 0, count);
  return (input, frame) => reversing(slicing(0, count)(reversing(input, frame), frame), frame);
});

const LARGE_KEYS_PER_TURN = 4;

interface SortRow {
  readonly traverser: Traverser;
  readonly keys: (Value | undefined)[];
}

/** A stable sort; a missing key sorts as null. Only the first `wanted` results need to be kept. */
function sorting(columns: Projection[], signs: number[], wanted = Infinity): Operator {
  const compareRows = (a: SortRow, b: SortRow): number => {
    let order = 0;
    for (let at = 0; order === 0 && at < signs.length; at++)
      order = (signs[at] ?? 1) * compare(a.keys[at] ?? null, b.keys[at] ?? null);
    return order;
  };
  return async function* (input, frame) {
    const { budget } = frame.run;
    const holding = budget.holding();
    let rows: SortRow[] = [];
    const keep = (row: SortRow): void => {
      hold(row.traverser, holding);
      for (const key of row.keys) holding.add(key ?? null);
      rows.push(row);
    };
    const sorted = () =>
      rows.some(({ keys }) => keys.some(mayBeLarge))
        ? sortInTurns(rows, compareRows, () => budget.turn(), LARGE_KEYS_PER_TURN)
        : sortInTurns(rows, compareRows, async () => budget.spend(WORK_PER_UNIT));
    try {
      for await (const batch of input) {
        for (const [at, keys] of (await projectRows(columns, batch, frame)).entries())
          keep({ traverser: batch[at] as Traverser, keys });
        if (frame.origins.length > 1 || rows.length < 2 * wanted) continue;
        const best = (await sorted()).slice(0, wanted);
        rows = [];
        holding.release();
        best.forEach(keep);
      }
      yield (await sorted()).map(({ traverser }) => traverser);
    } finally {
      holding.release();
    }
  };
}

function randomKeys(batch: Batch, { run }: Frame): number[] {
  return batch.map(() => run.context.runtime.random());
}

const order = modulated('Scope?', ['by'], (step, compiler, { following: [next] }) => {
  const criteria = step.modulators.length > 0 ? modulatorsOf(step, 'by') : [[]];
  const columns = criteria.map((args) =>
    args.includes(token('shuffle')) ? randomKeys : compiler.by(args[0]),
  );
  const signs = criteria.map((args) =>
    args.includes(token('desc')) || args.includes(token('decr')) ? -1 : 1,
  );
  const isLimited = (next?.name === 'limit' || next?.name === 'range') && !isLocal(next) && !isLocal(step);
  const wanted = isLimited ? (numbersOf(next).at(-1) ?? -1) : -1;
  return scoped(step, sorting(columns, signs, wanted < 0 ? Infinity : wanted));
});

/** Weighted sampling without replacement: the largest keys `random ** (1 / weight)` win. */
const sample = modulated('Scope? Number', ['by'], (step, compiler) => {
  const [count = 0] = numbersOf(step);
  const weightsOf = step.modulators.length > 0 ? compiler.ring(step)(0) : compiler.value(1);
  const keys: Projection = async (batch, frame) => {
    const weights = await weightsOf(batch, frame);
    return randomKeys(batch, frame).map((random, at) => random ** (1 / numberOf(weights[at] ?? 0)));
  };
  const single = perBatch((batch, frame) => unbulk(batch, frame.holding));
  const operators = [single, sorting([keys], [-1], count), slicing(0, count)];
  return scoped(step, (input, frame) => operators.reduce((flow, operator) => operator(flow, frame), input));
});

/** Merges equal traversers, holding about `size` of them at a time. */
export function lazyBarrier(size: number): Operator {
  return async function* (input, { run }) {
    const frontier = new Frontier(run);
    for await (const batch of input) {
      frontier.add(batch);
      if (frontier.size >= size) yield* frontier.drain();
    }
    yield* frontier.drain();
  };
}

/**
 * Like `lazyBarrier`, for when a limit follows: it collects only as many as the later steps are likely to
 * use.
 */
export const growingBarrier: Operator = async function* (input, { run, demand }) {
  const frontier = new Frontier(run);
  const ahead = new ReadAhead();
  let count = 0;
  try {
    for await (const batch of input) {
      frontier.add(batch);
      count += batch.length;
      if (count < ahead.count && frontier.size < MERGED_MAX) continue;
      const merged = frontier.traversers;
      yield merged;
      frontier.clear();
      ahead.note(merged, demand, count);
      count = 0;
    }
    yield frontier.traversers;
  } finally {
    frontier.clear();
  }
};

const normalizeSacks = perBatch((all) => {
  const totals: number[] = [];
  for (const { origin, sack, bulk } of all) totals[origin] = (totals[origin] ?? 0) + numberOf(sack) * bulk;
  return all.map((one) =>
    one.withSack(typed('Double', (numberOf(one.sack) * one.bulk) / (totals[one.origin] ?? 1))),
  );
});

export const ORDER_STEPS: StepTable = {
  order,
  sample,
  tail,
  range: range('Scope? Number Number'),
  skip: range('Scope? Number'),
  limit: range('Scope? Number'),
  next: range('Number?'),
  hasNext: define('', () => hasNext),
  timeLimit,
  barrier: define('(Number | Barrier)?', (step) => {
    const barrier = lazyBarrier(numbersOf(step)[0] ?? Infinity);
    return step.args[0] instanceof Token
      ? (input, frame) => normalizeSacks(barrier(input, frame), frame)
      : barrier;
  }),
};
