/** Evaluates key restrictions to partition keys, slices (ranges of row ids) and token ranges. */

import type { Json } from '../../../base/index.ts';
import { TOKEN_MIN } from '../../../resource/index.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import { afterPrefix, rowIdOf, type Slice } from '../rows/keys.ts';
import { positionOfToken, type RingRange, wholeRing } from '../rows/ring.ts';
import type { Table } from '../schema/table.ts';
import { collectionOf, compareText } from '../types/values.ts';
import { isLowerBound, type Restriction, requiredOperands } from './restriction.ts';

const COMBINATIONS_MAX = 10_000;

/** The distinct values of a restriction's columns, in ascending order. */
function tuplesOf(restriction: Restriction, request: Request): Json[][] {
  const operands = requiredOperands(restriction, request);
  const values =
    operands.length > 1
      ? collectionOf({ kind: 'set', parts: [restriction.operandType] }, operands)
      : operands;
  return restriction.form === 'tuple' ? (values as Json[][]) : values.map((value) => [value]);
}

/** The Cartesian product of `=` and IN restrictions on consecutive key columns. */
export function combinationsOf(restrictions: readonly Restriction[], request: Request): Json[][] {
  let combinations: Json[][] = [[]];
  for (const restriction of restrictions) {
    const tuples = tuplesOf(restriction, request);
    checkKeyCount(combinations.length * tuples.length);
    const longer: Json[][] = [];
    for (const prefix of combinations) for (const tuple of tuples) longer.push([...prefix, ...tuple]);
    combinations = longer;
  }
  return combinations;
}

export function checkKeyCount(count: number): void {
  if (count > COMBINATIONS_MAX) refuse(`IN restrictions may select at most ${COMBINATIONS_MAX} keys`);
}

function prefixSlice(table: Table, prefix: readonly Json[]): Slice {
  const from = rowIdOf(table, prefix);
  return { from, to: afterPrefix(from), isPoint: prefix.length === table.clustering.length };
}

/**
 * The slices that satisfy an inequality such as `(a, b) > (1, 2)`. There is one for each of its columns,
 * because some may be stored in ascending and others in descending order.
 */
function boundSlices(table: Table, prefix: Json[], bound: Restriction, request: Request): Slice[] {
  const [values = []] = tuplesOf(bound, request);
  return bound.columns.map(({ isDescending = false }, index) => {
    const outer = prefixSlice(table, [...prefix, ...values.slice(0, index)]);
    const equal = prefixSlice(table, [...prefix, ...values.slice(0, index + 1)]);
    const isInclusive = index === values.length - 1 && bound.operator.endsWith('=');
    return isLowerBound(bound) === isDescending
      ? { from: outer.from, to: isInclusive ? equal.to : equal.from }
      : { from: isInclusive ? equal.from : equal.to, to: outer.to };
  });
}

function intersect(a: Slice, b: Slice): Slice[] {
  const [from, to] = [a.from > b.from ? a.from : b.from, a.to < b.to ? a.to : b.to];
  return from < to ? [{ from, to }] : [];
}

/** The disjoint, ascending slices of rows that start with one of the prefixes and are within all bounds. */
export function slicesOf(
  table: Table,
  prefixes: Json[][],
  bounds: readonly Restriction[],
  request: Request,
): Slice[] {
  const all: Slice[] = [];
  for (const prefix of prefixes) {
    let slices = [prefixSlice(table, prefix)];
    for (const bound of bounds)
      slices = boundSlices(table, prefix, bound, request).flatMap((allowed) =>
        slices.flatMap((slice) => intersect(slice, allowed)),
      );
    all.push(...slices);
  }
  return all.sort((a, b) => compareText(a.from, b.from));
}

export function ringRangeOf(table: Table, tokens: readonly Restriction[], request: Request): RingRange {
  const range = { ...wholeRing(table) };
  for (const restriction of tokens) {
    const { operator } = restriction;
    const token = BigInt(requiredOperands(restriction, request)[0] as string);
    if (operator[0] !== '<') range.min = positionOfToken(table, operator === '>' ? token + 1n : token);
    // As an upper bound, the least token stands for the end of the ring.
    const isRingEnd = operator[0] === '<' && token === TOKEN_MIN;
    if (operator[0] !== '>' && !isRingEnd)
      range.max = positionOfToken(table, operator === '<' ? token : token + 1n);
  }
  return range;
}
