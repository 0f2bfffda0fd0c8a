/** Finds the dotted paths that a pipeline reads, so that a query need not decode the rest. */
import { type Doc, isDoc, type Value } from '../bson/index.ts';
import { stageParts } from '../projection/index.ts';
import { isExcluding } from './field-origins.ts';

/** Operators that read the document without naming a path. */
const OPAQUE = new Set(['$text', '$jsonSchema', '$getField']);
/** An operator or a variable. Only the fields of a DBRef may begin with a dollar sign. */
const NO_FIELD = /^\$(?!(ref|id|db)(\.|$))/;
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
 * Adds to `names` every text in `spec` that could be a path. Returns false if `spec` may read the whole
 * document.
 */
function noteNames(spec: Value, names: Set<string>): boolean {
  if (Array.isArray(spec)) return spec.every((element) => noteNames(element, names));
  if (isDoc(spec))
    return [...spec].every(([name, value]) => {
      if (!NO_FIELD.test(name)) names.add(name);
      return !OPAQUE.has(name) && noteNames(withoutConstants(name, value), names);
    });
  if (typeof spec !== 'string') return true;
  const [first = ''] = spec.split('.', 1);
  for (const path of [spec, spec.replace(/^\$/, '')]) if (!NO_FIELD.test(path)) names.add(path);
  return first !== '$$ROOT' && first !== '$$CURRENT';
}

/** The plain strings of an `$in` name no field, and may be very many. */
function withoutConstants(name: string, operand: Value): Value {
  if ((name !== '$in' && name !== '$nin') || !Array.isArray(operand)) return operand;
  return operand.filter((one) => typeof one === 'object' || (typeof one === 'string' && one[0] === '$'));
}

const isInclusion = (spec: Doc): boolean =>
  [...spec].some(([name, rule]) => name !== '_id' && !isExcluding(rule));

/** The parts of a stage's specification that name what it reads. */
function namingPartsOf(name: string, spec: Value): Value {
  if (name === '$group' && isDoc(spec)) return [...spec.values()];
  const path = isDoc(spec) ? spec.get('path') : spec;
  if (name !== '$unwind' || typeof path !== 'string') return spec;
  // The stage needs each element, but nothing inside it. A path to the empty name asks for no more than that.
  return [`${path}.`, (isDoc(spec) && spec.get('includeArrayIndex')) || null];
}

/** A superset of the dotted paths that a pipeline reads; undefined if it may need the whole document. */
export function fieldsNeeded(stages: readonly Value[]): Set<string> | undefined {
  const names = new Set<string>();
  for (const [name, spec] of stages.map(stageParts)) {
    if (!noteNames(namingPartsOf(name, spec), names)) break;
    if (CLOSING.has(name)) return names;
    if (name === '$project' && isInclusion(spec as Doc)) return names.add('_id');
    if (!PASSING.has(name)) break;
  }
  return undefined;
}
