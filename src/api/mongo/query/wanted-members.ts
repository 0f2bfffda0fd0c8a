/** The members that the stored item of every match has, for the engine's sieve: see `ScanRequest.wanted`. */
import type { Filter } from '../../../resource/index.ts';
import { DateTime, type Doc, isDoc, isIndex, type Value } from '../bson/index.ts';
import { conjunctionOf } from './planning/conditions.ts';
import { allOf, lowerField } from './planning/lowering.ts';

/** The conditions that are looked at, and the values of one. */
const CONDITIONS_MAX = 16;
const VALUES_MAX = 32;

/** Undefined if the filter demands no member. */
export function wantedMembers(filter: Doc, isCollated: boolean): Filter | undefined {
  // An expression may fail on a document that does not match, and its work is charged.
  if (hasExpression(filter)) return undefined;
  const terms: Filter[] = [];
  for (const { field, name, operand } of conjunctionOf(filter).conditions.slice(0, CONDITIONS_MAX)) {
    const last = field.slice(field.lastIndexOf('.') + 1);
    // An item that the NoSQL API wrote may lack `_id`, and may spell a date in another way.
    const values = Array.isArray(operand) ? operand : [operand];
    if (field === '_id' || values.length > VALUES_MAX || values.some((one) => one instanceof DateTime))
      continue;
    const paths = { direct: [last], inArrays: [] };
    const term = isIndex(last) ? undefined : lowerField(paths, [[name, operand]], isCollated);
    if (term !== undefined) terms.push(term);
  }
  return terms.length === 0 ? undefined : allOf(terms);
}

function hasExpression(part: Value): boolean {
  if (Array.isArray(part)) return part.some(hasExpression);
  return (
    isDoc(part) &&
    (part.has('$expr') || ['$and', '$or', '$nor'].some((name) => hasExpression(part.get(name) ?? null)))
  );
}
