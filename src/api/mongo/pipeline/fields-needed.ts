/** Finds the top-level fields that a pipeline reads, so that a query need not decode the others. */
import { type Doc, isDoc, type Value } from '../bson/index.ts';
import { stageParts } from '../projection/index.ts';
import { isExcluding } from './field-origins.ts';

/** Operators that read the document without naming a path. */
const OPAQUE = new Set(['$text', '$jsonSchema', '$getField']);
/** Stages after which no field of the input is left. */
const CLOSING = new Set([
  '$group',
  '$count',
  '$sortByCount',
  '$bucket',
  '$bucketAuto',
  '$replaceRoot',
  '$replaceWith',
]);
const PASSING = new Set([
  '$match',
  '$sort',
  '$limit',
  '$skip',
  '$unwind',
  '$addFields',
  '$set',
  '$project',
  '$unset',
  '$sample',
  '$lookup',
  '$graphLookup',
  '$unionWith',
  '$setWindowFields',
]);

/**
 * Adds to `names` every name in `spec` that could be a field. Returns false if `spec` may read the whole
 * document.
 */
function noteNames(spec: Value, names: Set<string>): boolean {
  if (Array.isArray(spec)) return spec.every((element) => noteNames(element, names));
  if (isDoc(spec))
    return [...spec].every(
      ([name, value]) => !OPAQUE.has(name) && noteNames([name, withoutConstants(name, value)], names),
    );
  if (typeof spec !== 'string') return true;
  const [first = ''] = spec.split('.', 1);
  names.add(first).add(first.replace(/^\$/, ''));
  return first !== '$$ROOT' && first !== '$$CURRENT';
}

/** The plain strings of an `$in` name no field, and may be very many. */
function withoutConstants(name: string, operand: Value): Value {
  if ((name !== '$in' && name !== '$nin') || !Array.isArray(operand)) return operand;
  return operand.filter((one) => typeof one === 'object' || (typeof one === 'string' && one[0] === '$'));
}

const isInclusion = (spec: Doc): boolean =>
  [...spec].some(([name, rule]) => name !== '_id' && !isExcluding(rule));

/** A superset of the top-level fields that a pipeline reads; undefined if it may need them all. */
export function fieldsNeeded(stages: readonly Value[]): Set<string> | undefined {
  const names = new Set<string>();
  for (const [name, spec] of stages.map(stageParts)) {
    if (!noteNames(name === '$group' && isDoc(spec) ? [...spec.values()] : spec, names)) break;
    if (CLOSING.has(name)) return names;
    if (name === '$project' && isInclusion(spec as Doc)) return names.add('_id');
    if (!PASSING.has(name)) break;
  }
  return undefined;
}
