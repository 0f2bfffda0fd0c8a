/**
 * Infinity and NaN are numbers within a query, but JSON cannot represent them. A result treats them as
 * undefined. Under `--strict` such a result fails, as it does in Azure.
 */
import { isNested, type Json } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Value } from '../../scan/index.ts';
import type { QueryEnvironment } from './environment.ts';

interface InQuery {
  readonly environment: QueryEnvironment;
}

type Evaluator<Frame> = (frame: Frame) => Value;

export function isNonFinite(value: Value): boolean {
  return typeof value === 'number' && !Number.isFinite(value);
}

export function holdsNonFinite(value: Json): boolean {
  return isNested(value) ? Object.values(value).some(holdsNonFinite) : isNonFinite(value);
}

/** A copy without infinity and NaN. @throws DatabaseError `BadRequest` under `--strict`, if it has any. */
export function representable(value: Value, environment: QueryEnvironment): Value {
  if (Array.isArray(value))
    return value.map((element) => representable(element, environment)).filter((one) => one !== undefined);
  if (isNested(value)) {
    const members = Object.entries(value).map(([name, one]) => [name, representable(one, environment)]);
    return Object.fromEntries(members.filter(([, member]) => member !== undefined)) as Json;
  }
  if (!isNonFinite(value)) return value;
  if (!environment.isStrict) return undefined;
  const code = 4001;
  const message =
    'The response content contains a numeric value that cannot be represented in JSON ' +
    '(e.g. Infinity and NaN).';
  const errors = [{ severity: 'Error', code, message }];
  throw new DatabaseError('BadRequest', JSON.stringify({ errors }), { substatus: code });
}

/**
 * For a value from which a result is made: a group key, the operand of an aggregate or of `??`. Infinity and
 * NaN become undefined early, so that one of them does not cost the whole result. Under `--strict` they stay,
 * or fail at once if the result `isSpoiled` by them.
 */
export function towardsResult<Frame extends InQuery>(
  evaluate: Evaluator<Frame>,
  isSpoiled = false,
): Evaluator<Frame> {
  return (frame) => {
    const value = evaluate(frame);
    if (!isNonFinite(value) || (frame.environment.isStrict && !isSpoiled)) return value;
    return representable(value, frame.environment);
  };
}

/** For a value that leaves the query otherwise: a sort key, or the argument of a user-defined function. */
export function finiteOnly<Frame>(evaluate: Evaluator<Frame>): Evaluator<Frame> {
  return (frame) => {
    const value = evaluate(frame);
    return isNonFinite(value) ? undefined : value;
  };
}
