/** What `--strict` refuses because Azure Cosmos DB does. */
import { fail } from '../errors.ts';
import { Predicate } from '../language/predicate.ts';
import { type Call, cannotBind, Traversal, token, unknownMethod } from '../language/syntax.ts';
import { Token } from '../language/values.ts';

const MISSING_STEPS = new Set([
  ...['match', 'elementMap', 'fail', 'withSideEffect', 'skip', 'none', 'discard', 'filter'],
  ...['mergeV', 'mergeE', 'element', 'asString', 'toLower', 'toUpper', 'trim', 'length'],
  ...['concat', 'format', 'lTrim', 'rTrim', 'replace', 'split', 'substring', 'reverse'],
  ...['all', 'any', 'combine', 'conjoin', 'difference', 'disjunct', 'intersect', 'merge', 'product'],
  ...['asDate', 'dateAdd', 'dateDiff', 'hasNext', 'timeLimit'],
]);

export function checkServiceSupport(call: Call): void {
  const { name, args, position } = call;
  const [first] = args;
  if (MISSING_STEPS.has(name)) unknownMethod(call);
  if (first === token('none'))
    fail('compile', "Unable to resolve symbol 'none' in the current context.", position);
  if (name === 'aggregate' && first instanceof Token) cannotBind(call);
  if (name === 'hasKey' && first instanceof Predicate && first.name !== 'eq') cannotBind(call);
  if (name === 'constant' && first === null)
    fail('syntax', 'Valid supported values for Constant() are: list, array, number, string or boolean.');
  if (name !== 'property') return;
  if (first === token('set') || args.includes(null)) cannotBind(call);
  if (args.some((arg) => arg instanceof Traversal))
    fail('runtime', 'Cannot create ValueField on non-primitive type GraphTraversal.');
}
