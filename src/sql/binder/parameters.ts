/** Validates and measures parameter values. Most are short, but some are lists of 100,000 elements. */
import { finish, finishInTurns, isNested, type Json, type JsonObject, type Steps } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { plainParts } from '../eval/long-values.ts';
import type { QuerySpec } from '../query-spec.ts';

type Parameters = QuerySpec['parameters'];

/** The sizes of the arrays and objects that have been measured. */
const sizes = new WeakMap<object, number>();

/**
 * Measures large values ahead of `parameterSize`, and awaits `turn` between steps. Returns undefined if no
 * step was needed. Throws or rejects with the errors of `parameterSize`.
 */
export function prepareParameters(
  parameters: Parameters,
  turn: () => Promise<void>,
): Promise<void> | undefined {
  const steps = allSteps(parameters);
  return steps.next().done === true ? undefined : finishInTurns(steps, turn);
}

function* allSteps(parameters: Parameters): Steps<void> {
  for (const { name, value } of parameters)
    if (isNested(value) && !sizes.has(value)) yield* sizeSteps(name, value);
}

/** A value's approximate size as text, in bytes. @throws DatabaseError `BadRequest` for an invalid value. */
export function parameterSize({ name, value }: Parameters[number]): number {
  if (!isNested(value)) return plainSize(name, value);
  return sizes.get(value) ?? finish(sizeSteps(name, value));
}

function* sizeSteps(name: string, value: Json[] | JsonObject): Steps<number> {
  let size = 0;
  const isWhole = yield* plainParts(value, (part) => {
    size += plainSize(name, part);
  });
  if (!isWhole) throw fault(name, 'is nested too deeply');
  sizes.set(value, size);
  return size;
}

/** The size of a scalar, including the comma after it. */
function plainSize(name: string, value: Json): number {
  if (typeof value === 'string') return value.length + 1;
  if (typeof value === 'number' && !Number.isFinite(value))
    throw fault(name, 'holds a number that is out of range');
  return 9;
}

function fault(name: string, problem: string): DatabaseError {
  return new DatabaseError('BadRequest', `The value of the parameter '${name}' ${problem}.`);
}
