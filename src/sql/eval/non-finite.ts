/**
 * Infinity and NaN are numbers within a query, but JSON cannot represent them. Leaving one out would change
 * the answer, so a query fails where one leaves it, as it does in Azure.
 */
import { isNested } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Value } from '../../scan/index.ts';

const CODE = 4001;

/** @throws DatabaseError `BadRequest` if the value is or holds infinity or NaN. */
export function demandFinite(value: Value): void {
  if (isNested(value)) {
    for (const member of Object.values(value)) demandFinite(member);
  } else if (typeof value === 'number' && !Number.isFinite(value)) {
    const message =
      'The response content contains a numeric value that cannot be represented in JSON ' +
      '(e.g. Infinity and NaN). Filter it out with IS_FINITE_NUMBER.';
    const errors = [{ severity: 'Error', code: CODE, message }];
    throw new DatabaseError('BadRequest', JSON.stringify({ errors }), { substatus: CODE });
  }
}

/**
 * For a value that goes into JSON other than a row: a sort key, a group key or the operand of an aggregate,
 * which a continuation token may carry, or the argument of a user-defined function.
 */
export function finiteOnly<Frame>(evaluate: (frame: Frame) => Value): (frame: Frame) => Value {
  return (frame) => {
    const value = evaluate(frame);
    if (typeof value === 'number') demandFinite(value);
    return value;
  };
}
