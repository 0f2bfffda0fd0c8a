/** Finds out whether indexes hold all the fields that a count, `distinct` or grouping reads. */
import type { ColumnRequest } from '../../../engine/index.ts';
import type { Filter } from '../../../resource/index.ts';
import { type Doc, isDoc, isNumeric, isTruthy, type Value } from '../bson/index.ts';
import { fieldPaths } from '../catalog/field-paths.ts';
import { covers, type Index } from '../catalog/index-definition.ts';

/** With more fields, loading the documents is cheaper. */
const FIELDS_MAX = 8;
const GROUPING_STAGES = new Set(['$group', '$count', '$sortByCount', '$bucket']);
/**
 * Names that read the document other than through a `$path`, or whose result may differ for equal field
 * values.
 */
const UNCOVERED = new Set(['$getField', '$meta', '$rand', 'sortBy']);

/** Adds the dotted paths that an expression may read; false if it may read more. */
function noteExpression(spec: Value, fields: Set<string>): boolean {
  if (Array.isArray(spec)) return spec.every((element) => noteExpression(element, fields));
  if (isDoc(spec))
    return [...spec].every(([name, value]) => !UNCOVERED.has(name) && noteExpression(value, fields));
  if (typeof spec !== 'string' || !spec.startsWith('$')) return true;
  if (spec.startsWith('$$')) return !/^\$\$(ROOT|CURRENT)/.test(spec);
  fields.add(spec.slice(1));
  return true;
}

function noteFilter(filter: Value, fields: Set<string>): boolean {
  if (!isDoc(filter)) return false;
  return [...filter].every(([name, operand]) => {
    if (name === '$comment') return true;
    if (name === '$expr') return noteExpression(operand, fields);
    if (name === '$and' || name === '$or' || name === '$nor')
      return Array.isArray(operand) && operand.every((branch) => noteFilter(branch, fields));
    fields.add(name);
    return !name.startsWith('$');
  });
}

/**
 * The fields that a grouping stage reads. Undefined for any other stage, or if it may read the whole
 * document.
 */
export function groupedFields(stage: Doc | undefined): Set<string> | undefined {
  const fields = new Set<string>();
  const isGrouping = stage !== undefined && [...stage.keys()].every((name) => GROUPING_STAGES.has(name));
  return isGrouping && noteExpression(stage, fields) ? fields : undefined;
}

/** The `read` fields and those of the filter; undefined if the filter may read others. */
export function filterFields(filter: Doc, read: Iterable<string>): Set<string> | undefined {
  const fields = new Set(read);
  return noteFilter(filter, fields) ? fields : undefined;
}

/** The fields that a projection keeps, if it only names them. */
export function projectedFields(projection: Doc | undefined): string[] | undefined {
  const flags = [...(projection ?? [])];
  const isFlag = ([field, flag]: [string, Value]) =>
    !field.includes('$') && (typeof flag === 'boolean' || isNumeric(flag));
  const kept = flags.filter(([, flag]) => isTruthy(flag)).map(([field]) => field);
  const excludes = flags.some(([field, flag]) => field !== '_id' && !isTruthy(flag));
  if (kept.length === 0 || excludes || !flags.every(isFlag)) return undefined;
  return projection?.has('_id') ? kept : ['_id', ...kept];
}

/** The columns for the `read` fields and those of the filter; undefined unless `indexes` cover them all. */
export function columnsFor(
  read: Iterable<string>,
  filter: Doc,
  indexes: readonly Index[],
): ColumnRequest | undefined {
  const fields = filterFields(filter, read);
  if (indexes.length === 0 || fields === undefined || fields.size > FIELDS_MAX) return undefined;
  const paths: (readonly string[])[] = [];
  const whole: Filter[] = [];
  for (const field of fields) {
    const forms = fieldPaths(field);
    // Names with `$` would reach into the JSON form of a timestamp or a similar value.
    if (forms === undefined || field.includes('$') || !indexes.some((index) => covers(index, field)))
      return undefined;
    paths.push(forms.direct, forms.annotation);
    for (const path of forms.prefixes.slice(0, -1)) whole.push({ kind: 'type', path, type: 'array' });
    // An item that the NoSQL API wrote takes its `_id` from `id`.
    if (field === '_id') whole.push({ kind: 'missing', path: forms.direct });
  }
  return { paths, wholeIf: { kind: 'or', terms: whole } };
}
