import type { Value } from '../../scan/index.ts';
import { type FunctionFamily, isWholeNumber, pure, takingLongs } from './built-in-function.ts';

function choose(index: Value, ...values: Value[]): Value {
  return isWholeNumber(index) ? values[index - 1] : undefined;
}

/** Functions that return one of their arguments, of any type. */
export const CONDITIONAL_FUNCTIONS: FunctionFamily = {
  title: 'Conditional',
  functions: [
    pure('CHOOSE(index, value, ...)', 'the value at `index`, counted from 1', choose),
    pure(
      'IIF(condition, then, otherwise)',
      '`then` when the condition is exactly true, else `otherwise`',
      (condition, whenTrue, otherwise) => (condition === true ? whenTrue : otherwise),
    ),
  ].map(takingLongs),
};
