/** The values of parameters. Most are short, but some are lists of a hundred thousand. */
import { finish, finishInTurns, type Json, type Steps } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { plainParts } from '../eval/long-values.ts';
import type { QuerySpec } from '../query-spec.ts';

type Parameters = QuerySpec['parameters'];

/** Of lists and objects that were looked at. */
const sizes = new WeakMap<object, number>();

/**
 * Has long values looked at while others have their turn, so that `parameterSize` knows them; undefined when
 * there is nothing to wait for. Throws and rejects as that does.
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

/** About how many bytes a value takes as text. @throws DatabaseError `BadRequest` when it can be no value. */
export function parameterSize({ name, value }: Parameters[number]): number {
  if (!isNested(value)) return plainSize(name, value);
  return sizes.get(value) ?? finish(sizeSteps(name, value));
}

function* sizeSteps(name: string, value: Json & object): Steps<number> {
  let size = 0;
  const isWhole = yield* plainParts(value, (part) => {
    size += plainSize(name, part);
  });
  if (!isWhole) throw fault(name, 'is nested too deeply');
  sizes.set(value, size);
  return size;
}

function isNested(value: Json): value is Json & object {
  return typeof value === 'object' && value !== null;
}

/** With the comma behind it. */
function plainSize(name: string, value: Json): number {
  if (typeof value === 'string') return value.length + 1;
  if (typeof value === 'number' && !Number.isFinite(value))
    throw fault(name, 'holds a number that is out of range');
  return 9;
}

function fault(name: string, problem: string): DatabaseError {
  return new DatabaseError('BadRequest', `The value of the parameter '${name}' ${problem}.`);
}
