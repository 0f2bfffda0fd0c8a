import { listShape } from '../../protocol/index.ts';
import { Predicate } from './predicate.ts';
import { type Argument, type Call, Traversal } from './syntax.ts';
import { Token } from './values.ts';

/** Steps whose string arguments are all property keys. */
const KEY_STEPS = new Set(['values', 'properties', 'valueMap', 'elementMap', 'propertyMap', 'hasNot', 'by']);

/**
 * A traversal as text for the log of slow operations, with `?` for each value and label. Property keys stay.
 */
export function traversalShape({ calls }: Traversal, source = 'g'): string {
  return [source, ...calls.map(callShape)].join('.');
}

function callShape(call: Call): string {
  const shapeOf = ([place, argument]: [number, Argument]) =>
    typeof argument === 'string' && isKey(call, place) ? `'${argument}'` : argumentShape(argument);
  return `${call.name}(${listShape(call.args.entries(), shapeOf)})`;
}

function isKey({ name, args }: Call, place: number): boolean {
  if (name === 'has') return place === (args.length === 3 ? 1 : 0);
  if (name !== 'property') return KEY_STEPS.has(name);
  const [first] = args;
  return place === (first instanceof Token && first.type === 'Cardinality' ? 1 : 0);
}

function argumentShape(argument: Argument): string {
  if (argument instanceof Traversal) return traversalShape(argument, '__');
  if (argument instanceof Token) return argument.name;
  if (!(argument instanceof Predicate)) return '?';
  return `${argument.name}(${listShape(argument.terms, argumentShape) || '?'})`;
}
