import type { Value } from '../../scan/index.ts';
import type { BuiltInFunction } from '../functions/built-in-function.ts';
import type { CallNode } from '../syntax/syntax.ts';
import type { QueryFault } from '../syntax/syntax-error.ts';
import { isLiteral } from './literal.ts';

/**
 * The compile-time error in a call of a built-in function, if there is one. `optionsAt` gives the value of
 * the literal operand at an index.
 */
export function faultOfCall(
  node: CallNode,
  found: BuiltInFunction | undefined,
  optionsAt: (place: number) => Value,
): QueryFault | undefined {
  const { name, location, span, operands } = node;
  if (found === undefined && name.toUpperCase() === 'FULLTEXTSCORE') {
    const message = `The ${name} function is only allowed in the ORDER BY RANK clause.`;
    return { code: 'SC2240', message, location: span };
  }
  if (found === undefined) {
    return { code: 'SC2005', message: `'${name}' is not a recognized built-in function name.`, location };
  }
  if (!found.accepts(operands.length)) {
    const message = `The ${name} function requires ${found.arity} argument(s).`;
    return { code: 'SC2050', message, location: span };
  }
  if (found.volatility === 'immutable' || found.options === undefined) return undefined;
  const { place, problemOf, code } = found.options;
  const options = operands[place];
  if (options === undefined || !isLiteral(options)) return undefined;
  const message = problemOf(optionsAt(place));
  if (message === undefined) return undefined;
  return { code, message, location: options.kind === 'object' ? options.span : span };
}
