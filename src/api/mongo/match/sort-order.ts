import {
  compareValues,
  type Doc,
  fail,
  isDoc,
  type MaybeValue,
  toNumber,
  UNDEFINED,
  type Value,
} from '../bson/index.ts';
import { type Context, childOf, compileExpression, fieldPath, needNumber } from '../expression/index.ts';

/** A compiled sort: make each document's key once, then compare keys. */
export interface SortOrder {
  keyOf(root: Doc): Value[];
  compare(a: Value[], b: Value[]): number;
}

const SORT_KEYS_MAX = 32;
const SORTED_METADATA: readonly unknown[] = [
  'textScore',
  'searchScore',
  'vectorSearchScore',
  'randVal',
  'geoNearDistance',
];

/**
 * One sort field's progress along its path in a document: the value reached, and the parts still to follow.
 */
interface Descent {
  readonly value: MaybeValue;
  readonly rest: readonly string[];
  /** Whether an array reached at the end of the path is an element, and so stays whole. */
  readonly isElement: boolean;
}

/** Descends until the path ends or fans out. */
function descend(start: MaybeValue, parts: readonly string[]): Descent {
  let [value, at, isElement] = [start, 0, true];
  for (; at < parts.length; at++) {
    const child = childOf(value, parts[at] as string);
    if (child === undefined && Array.isArray(value)) break;
    isElement = Array.isArray(value);
    value = child;
  }
  return { value, rest: parts.slice(at), isElement };
}

const fansOut = ({ value, rest, isElement }: Descent): boolean =>
  Array.isArray(value) && (rest.length > 0 || !isElement);

/** The key that sorts first. Fields that pass through one array take their values from the same element. */
function firstKey(fields: Descent[], compare: SortOrder['compare']): Value[] {
  const array = fields.find(fansOut)?.value as Value[] | undefined;
  if (array === undefined) return fields.map(({ value }) => value ?? null);
  if (fields.some((field) => fansOut(field) && field.value !== array))
    fail('BadValue', 'cannot sort with keys that are parallel arrays');
  const into = (element: Value, field: Descent): Descent =>
    descend(field.rest.length === 0 || isDoc(element) ? element : null, field.rest);
  return (array.length === 0 ? [UNDEFINED] : array)
    .map((element) =>
      firstKey(
        fields.map((field) => (fansOut(field) ? into(element, field) : field)),
        compare,
      ),
    )
    .reduce((best, key) => (compare(key, best) < 0 ? key : best));
}

/** Compiles a sort specification. */
export function compileSort(spec: Doc, context: Context): SortOrder {
  if (spec.size > SORT_KEYS_MAX) fail(13103, `A sort can have at most ${SORT_KEYS_MAX} keys`);
  const signs = [...spec.values()].map((direction) => {
    const meta = isDoc(direction) ? direction.get('$meta') : undefined;
    if (meta !== undefined) return SORTED_METADATA.includes(meta) ? -1 : fail(31138, 'Illegal $meta sort');
    const sign = Math.trunc(toNumber(needNumber(direction, '$sort', 15974)));
    return Math.abs(sign) === 1
      ? sign
      : fail(15975, '$sort key ordering must be 1 (for ascending) or -1 (for descending)');
  });
  const readers = [...spec].map(([path, direction]): ((root: Doc) => Descent) => {
    const parts = fieldPath(path);
    // When `_id` is the only sort key, MongoDB treats it as a single value, even if a pipeline has made it an
    // array.
    if (path === '_id' && spec.size === 1 && !isDoc(direction)) return (root) => descend(root.get(path), []);
    const score = isDoc(direction) && compileExpression(direction, context);
    return (root) => (score ? descend(score(root), []) : descend(root, parts));
  });
  const compare = (a: Value[], b: Value[]): number => {
    for (let at = 0; at < signs.length; at++) {
      const order = compareValues(a[at], b[at], context.collation);
      if (order !== 0) return order * (signs[at] as number);
    }
    return 0;
  };
  return {
    keyOf: (root) =>
      firstKey(
        readers.map((read) => read(root)),
        compare,
      ),
    compare,
  };
}
