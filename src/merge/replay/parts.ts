/**
 * Puts the instructions of an item's steps into the order of replay (see history.ts). A single update is one
 * *step part*. A run has a part for its latest assignments, and one for each stretch of its additions between
 * two writes that do not commute with them.
 */
import { addAmounts, type Instruction, negateAmount } from '../../resource/index.ts';
import type { BaseFilter, Filtered } from './base-filter.ts';
import { displacersOf } from './displacement.ts';
import { firstWhere } from './first-where.ts';
import { compareSteps, interferes, type Run, type Step, type UpdateRange } from './history.ts';
import { amountsOf, entriesOf, type TrailEntry } from './run-trail.ts';

export interface Part extends Pick<Step, 'turn' | 'dot'>, Pick<Filtered, 'dropped' | 'isLost' | 'base'> {
  readonly step: Step;
  readonly instructions: readonly Instruction[];
  readonly updates: UpdateRange;
  /** See `ReplayOptions`. */
  readonly isDisplaced: boolean;
}

/** Additions that run as one, at the turn of the first. */
interface Stretch extends Pick<TrailEntry, 'turn' | 'amounts'> {
  readonly updates: UpdateRange;
}

const adds = ({ effect }: Instruction): boolean => effect === 'add';

export function partsOf(steps: readonly Step[], filter: BaseFilter): Part[] {
  const displacers = displacersOf(steps);
  const parts: Part[] = [];
  const runs: Part[] = [];
  for (const step of steps) {
    const { dot, turn, run } = step;
    const { kept, dropped, isLost, base } = filter.apply(step);
    const isDisplaced = displacers.has(step) || filter.isConcurrent(step);
    const updates = { from: 0, to: run?.count ?? 1 };
    const part = { step, dot, turn, instructions: kept, dropped, isLost, base, updates, isDisplaced };
    if (run === undefined || run.count === 1) parts.push(part);
    else {
      runs.push(part);
      parts.push({ ...part, turn: run.lastTurn, instructions: kept.filter((one) => !adds(one)) });
    }
  }
  if (runs.length === 0) return parts;
  const rivals = byField(parts.sort(compareSteps));
  return [...runs.flatMap((run) => additionsOf(run, rivals, filter)), ...parts].sort(compareSteps);
}

type PartsByField = ReadonlyMap<string | undefined, readonly Part[]>;

/** The parts that do more than add, by each top-level field that they do it to. */
function byField(parts: readonly Part[]): PartsByField {
  const fields = new Map<string | undefined, Part[]>();
  for (const part of parts)
    for (const instruction of part.instructions)
      for (const [field] of adds(instruction) ? [] : instruction.paths) {
        const own = fields.get(field) ?? [];
        fields.set(field, own);
        if (own.at(-1) !== part) own.push(part);
      }
  return fields;
}

function additionsOf(whole: Part, rivals: PartsByField, filter: BaseFilter): Part[] {
  const { step, dropped } = whole;
  const additions = step.program.instructions.filter(adds);
  const included = filter.includedPrefixOf(step);
  const sums = minus(amountsOf(additions), included.amounts);
  // A run of cluster version 2 has no trail, and all its additions count as made at its first turn.
  const cuts = step.run?.trail === undefined ? [] : cutsOf(whole, rivals);
  const stretches =
    cuts.length === 0 ? [{ ...whole, amounts: sums }] : cachedStretches(step, cuts, included.n, sums);
  return stretches.map(({ turn, amounts, updates }) => {
    const instructions = additions.flatMap((one, at) => {
      if (dropped.includes(one)) return [];
      return one.amount === amounts[at] ? one : { ...one, amount: amounts[at] };
    });
    return { ...whole, turn, instructions, updates };
  });
}

/** The parts within the run that do not commute with its additions, in their order. */
function cutsOf({ step, instructions }: Part, rivals: PartsByField): Part[] {
  const end = { turn: (step.run as Run).lastTurn, dot: step.dot };
  const cuts = instructions.filter(adds).flatMap((addition) => {
    // Instructions on the whole item have no field.
    const within = [addition.paths[0]?.[0], undefined].flatMap((field) => {
      const parts = rivals.get(field) ?? [];
      const placeOf = (bound: typeof end) => firstWhere(parts, (part) => compareSteps(part, bound) >= 0);
      return parts.slice(placeOf(step), placeOf(end));
    });
    return within.filter((part) => part.instructions.some((other) => interferes(addition, other)));
  });
  return cuts.sort(compareSteps);
}

/** While a region is away, every replay would otherwise read the same long trails again. */
const stretchesOfRuns = new WeakMap<Run, { readonly key: string; readonly stretches: Stretch[] }>();

function cachedStretches(...inputs: Parameters<typeof stretchesOf>): Stretch[] {
  const [step, cuts, includedN, sums] = inputs;
  const key = [includedN, sums, cuts.map(({ turn, dot }) => [turn, dot.origin])].join();
  const known = stretchesOfRuns.get(step.run as Run);
  const stretches = known?.key === key ? known.stretches : stretchesOf(...inputs);
  stretchesOfRuns.set(step.run as Run, { key, stretches });
  return stretches;
}

/** `sums` are the run's amounts after the write `includedN`. The base includes those up to it. */
function stretchesOf(
  step: Step,
  cuts: readonly Part[],
  includedN: number,
  sums: readonly string[],
): Stretch[] {
  const { count, lastTurn } = step.run as Run;
  const entries = entriesOf(step);
  const stretches: Stretch[] = [];
  let lastPlace = -1;
  for (const [at, { n, turn, amounts }] of entries.entries()) {
    if (n <= includedN) continue;
    const place = firstWhere(cuts, (cut) => compareSteps(cut, { turn, dot: step.dot }) > 0);
    const open = place === lastPlace ? stretches.pop() : undefined;
    lastPlace = place;
    stretches.push({
      turn: open?.turn ?? turn,
      amounts: open?.amounts.map((sum, index) => addAmounts(sum, amounts[index] as string)) ?? amounts,
      updates: { from: open?.updates.from ?? at, to: at + 1 },
    });
  }
  if (entries.length === count) return stretches;
  // The tail counts as made at its last turn, so an increment that cannot be ordered against a reset stays.
  const amounts = stretches.reduce((rest, stretch) => minus(rest, stretch.amounts), sums);
  return [...stretches, { turn: lastTurn, amounts, updates: { from: entries.length, to: count } }];
}

function minus(amounts: readonly string[], others: readonly string[]): readonly string[] {
  return amounts.map((amount, at) => (others[at] ? addAmounts(amount, negateAmount(others[at])) : amount));
}
