/**
 * Which MongoDB writes have a condition, and why. One region decides those, and all others are local. Where
 * a collection merges all writes, the same answer marks the writes whose races are counted.
 *
 * A filter *names* documents if it is empty, or has only equalities or `$in` on `_id` and the shard key, or
 * on exactly one unique index. These functions see a command before it is checked, and accept any document.
 */
import {
  type Doc,
  firstName,
  isDoc,
  isTruthy,
  keyOf,
  type MaybeValue,
  Regex,
  type Value,
} from '../bson/index.ts';
import type { Schema } from '../catalog/collection.ts';
import type { Index } from '../catalog/index-definition.ts';

/** Undefined for a collection that the write is going to create. */
type Target = (Pick<Schema, 'indexes' | 'shardKey'> & { readonly name: string }) | undefined;

export const TRANSACTION = 'a transaction';
const FILTER = 'a filter that tests more than a name';
const UNIQUE = 'a write of a unique index';
const READS = 'an update by a pipeline or with arrayFilters';
const FIRST_ONLY = 'an upsert with only $setOnInsert';
const NO_NAME = 'an upsert that names no single document';
const RETURNS = 'a findAndModify that returns what it found or computed';

/** The operators whose result does not depend on the document. */
const ASSIGNMENTS = ['$set', '$unset', '$currentDate', '$setOnInsert'];
/** Stands for every field in a list of paths. */
const ANY = '';
const NO_FILTER: Doc = new Map();

/** What a filter tests. */
interface Tests {
  /** The fields with an equality or `$in`, each with its value if it has only one. */
  readonly equal: Map<string, MaybeValue>;
  /** The fields with any other test. */
  readonly other: string[];
  /** The branches of each `$or`. */
  readonly choices: Tests[][];
}

/** Undefined if the command is local. A bulk command is decided whole if any of its statements must be. */
export function reasonToDecide(command: Doc, target: Target): string | undefined {
  if (isChunks(target)) return undefined;
  const firstOf = (field: string, reasonOf: (statement: Doc, target: Target) => string | undefined) => {
    for (const statement of docsIn(command.get(field))) {
      const reason = reasonOf(statement, target);
      if (reason !== undefined) return reason;
    }
    return undefined;
  };
  switch (firstName(command)) {
    case 'insert':
      return claimsValues(target) ? firstOf('documents', reasonOfInsert) : undefined;
    case 'update':
      return firstOf('updates', reasonOfUpdate);
    case 'delete':
      return firstOf('deletes', reasonOfDelete);
    case 'findAndModify':
    case 'findandmodify':
      return reasonOfFindAndModify(command, target);
    case 'aggregate':
      return reasonOfMerge(docsIn(command.get('pipeline')).at(-1)?.get('$merge'), target);
    default:
      return undefined;
  }
}

/** Whether a write of whole documents may have to be decided. */
export function claimsValues(target: Target): boolean {
  return uniqueIndexesOf(target).length > 0 && !isChunks(target);
}

/** GridFS names each chunk by a file's new id, so no other region can claim its unique value. */
function isChunks(target: Target): boolean {
  return (
    target?.name.endsWith('.chunks') === true &&
    target.indexes.some(({ fields }) => `${fields}` === 'files_id,n')
  );
}

function reasonOfInsert(document: Doc, target: Target): string | undefined {
  const mayHaveValue = ({ isSparse, fields }: Index) =>
    !isSparse || fields.some((field) => document.has(field.split('.', 1)[0] as string));
  return uniqueIndexesOf(target).some(mayHaveValue) ? UNIQUE : undefined;
}

/** For a statement of `delete`. */
export function reasonOfDelete(statement: Doc, target: Target): string | undefined {
  return names(testsOf(statement.get('q')), target) ? undefined : FILTER;
}

/** For a statement of `update`. */
export function reasonOfUpdate(statement: Doc, target: Target): string | undefined {
  return reasonOfChange(statement, statement.get('q'), statement.get('u'), target);
}

export function reasonOfFindAndModify(command: Doc, target: Target): string | undefined {
  const update = command.get('update');
  const reason = reasonOfChange(command, command.get('query'), update, target);
  const assigns = isDoc(update) && operatorsOf(update).every((one) => ASSIGNMENTS.includes(one));
  const isPlain = assigns && isTruthy(command.get('new')) && !isTruthy(command.get('upsert'));
  return reason ?? (isPlain ? undefined : RETURNS);
}

function reasonOfMerge(stage: MaybeValue, target: Target): string | undefined {
  if (stage === undefined) return undefined;
  const whenMatched = isDoc(stage) ? stage.get('whenMatched') : undefined;
  if (Array.isArray(whenMatched)) return READS;
  if (whenMatched === 'keepExisting') return FIRST_ONLY;
  return claimsValues(target) ? UNIQUE : undefined;
}

function reasonOfChange(
  options: Doc,
  filter: MaybeValue,
  update: MaybeValue,
  target: Target,
): string | undefined {
  if (Array.isArray(update) || docsIn(options.get('arrayFilters')).length > 0) return READS;
  if (!isDoc(update)) return undefined;
  const isUpsert = isTruthy(options.get('upsert'));
  if (!isUpsert && isByIdAlone(filter) && !target?.indexes.some(isClaiming)) return undefined;
  const [tests, operators] = [testsOf(filter), operatorsOf(update)];
  if (isUpsert && onlyInserts(update, operators)) return FIRST_ONLY;
  const sort = options.get('sort');
  // A sort chooses among the matches, so it tests its fields.
  if (isDoc(sort) && !namesOne(tests, target)) tests.other.push(...sort.keys());
  const [isNamed, uniques] = [names(tests, target), uniqueIndexesOf(target)];
  if (isUpsert && isNamed && uniques.length === 0) return namesOne(tests, target) ? undefined : NO_NAME;
  if (isNamed && uniques.length === 0) return undefined;
  const changed = operators.length === 0 ? [ANY] : changedPaths(update, tests, isUpsert);
  if (!isNamed && (isUpsert || includesName(tests, target) || overlap(changed, testedPaths(tests))))
    return FILTER;
  if (uniques.some((index) => overlap(changed, pathsOf(index)))) return UNIQUE;
  if (!isUpsert) return undefined;
  if (!namesOne(tests, target)) return NO_NAME;
  // Regions combine two upserts that have searched for one value, as they do two upserts of one `_id`.
  const claimed = uniques.filter((index) => !index.isSparse || overlap(testedPaths(tests), index.fields));
  const isCombined = uniques.length === 1 && claimed.every((index) => isValueOf(index, tests));
  return claimed.length === 0 || isCombined ? undefined : UNIQUE;
}

/** The usual filter, which needs no analysis. */
function isByIdAlone(filter: MaybeValue): boolean {
  const id = isDoc(filter) && filter.size === 1 ? filter.get('_id') : undefined;
  return id !== undefined && !isDoc(id) && !(id instanceof Regex);
}

/** Mongoose adds its timestamps and its version to every upsert, so those do not count. */
function onlyInserts(update: Doc, operators: readonly string[]): boolean {
  const setsOthers = (operator: string, stamps: readonly string[]): boolean => {
    const fields = update.get(operator);
    return isDoc(fields) && [...fields.keys()].some((field) => !stamps.includes(field));
  };
  if (!operators.includes('$setOnInsert')) return false;
  if (operators.length === 1) return true;
  const isStamped =
    operators.length === 2 && operators.includes('$set') && !setsOthers('$set', ['updatedAt']);
  return isStamped && setsOthers('$setOnInsert', ['createdAt', '__v']);
}

/** Whether at most one document can match. Otherwise the upserts of two regions would insert two. */
function namesOne({ equal }: Tests, target: Target): boolean {
  const hasValue = (field: string): boolean => equal.get(field) !== undefined;
  return hasValue('_id') || uniqueIndexesOf(target).some(({ fields }) => fields.every(hasValue));
}

function isValueOf({ fields, partialFilter }: Index, { equal }: Tests): boolean {
  return !partialFilter && !equal.has('_id') && fields.every((field) => equal.get(field) !== undefined);
}

function testsOf(filter: MaybeValue, into: Tests = { equal: new Map(), other: [], choices: [] }): Tests {
  for (const [field, condition] of isDoc(filter) ? filter : NO_FILTER) {
    if (field === '$and') for (const term of docsIn(condition)) testsOf(term, into);
    else if (field === '$or') into.choices.push(docsIn(condition).map((branch) => testsOf(branch)));
    else if (field === '$nor')
      for (const one of docsIn(condition)) into.other.push(...testedPaths(testsOf(one)));
    else if (field === '$expr') into.other.push(...pathsIn(condition));
    else if (!field.startsWith('$')) addTest(into, field, condition);
    else if (field !== '$comment') into.other.push(ANY);
  }
  return into;
}

function addTest({ equal, other }: Tests, field: string, condition: Value): void {
  if (condition instanceof Regex) other.push(field);
  else if (!isDoc(condition) || condition.has('$ref') || !firstName(condition)?.startsWith('$'))
    equal.set(field, condition);
  else
    for (const [operator, operand] of condition) {
      const isList =
        operator === '$in' && Array.isArray(operand) && !operand.some((one) => one instanceof Regex);
      if (isList) equal.set(field, operand.length === 1 ? operand[0] : undefined);
      else if (operator === '$eq') equal.set(field, operand);
      else other.push(field);
    }
}

/** The fields that an aggregation expression may read. */
function pathsIn(expression: Value): string[] {
  if (isDoc(expression))
    return expression.has('$getField') ? [ANY] : [...expression.values()].flatMap(pathsIn);
  if (Array.isArray(expression)) return expression.flatMap(pathsIn);
  if (typeof expression !== 'string' || !expression.startsWith('$')) return [];
  if (expression.startsWith('$$')) return /^\$\$(ROOT|CURRENT)\b/.test(expression) ? [ANY] : [];
  return [expression.slice(1)];
}

function testedPaths({ equal, other, choices }: Tests): string[] {
  return [...equal.keys(), ...other, ...choices.flat().flatMap(testedPaths)];
}

function names({ equal, other, choices }: Tests, target: Target): boolean {
  if (other.length > 0) return false;
  const fields = [...equal.keys()].filter((field) => field !== target?.shardKey);
  if (choices.length > 0)
    return fields.length === 0 && choices.length === 1 && choices.flat().every((one) => names(one, target));
  if (fields.every((field) => field === '_id')) return true;
  return uniqueIndexesOf(target).some(
    (index) =>
      index.fields.every((one) => equal.has(one)) && fields.every((one) => index.fields.includes(one)),
  );
}

/** The shard key alone is no name here: it stands for any number of documents. */
function includesName({ equal, choices }: Tests, target: Target): boolean {
  if (equal.has('_id') || choices.flat().some((branch) => includesName(branch, target))) return true;
  return uniqueIndexesOf(target).some(({ fields }) => fields.every((field) => equal.has(field)));
}

/** Leaves out the operators without a field, as Mongoose sends them. A replacement has none. */
function operatorsOf(update: Doc): string[] {
  if (!firstName(update)?.startsWith('$')) return [];
  const operators = [...update].flatMap(([name, fields]) => (isDoc(fields) && fields.size === 0 ? [] : name));
  return operators.length === 0 ? ['$set'] : operators;
}

/** Setting a field to the value that the filter demands changes nothing. */
function changedPaths(update: Doc, { equal }: Tests, isUpsert: boolean): string[] {
  const paths: string[] = [];
  for (const [operator, fields] of update) {
    if (!isDoc(fields) || (operator === '$setOnInsert' && !isUpsert)) continue;
    for (const [path, operand] of fields) {
      const demanded = operator === '$set' || operator === '$setOnInsert' ? equal.get(path) : undefined;
      if (demanded === undefined || keyOf(demanded) !== keyOf(operand)) paths.push(path);
      if (operator === '$rename' && typeof operand === 'string') paths.push(operand);
    }
  }
  return paths;
}

/** The fields that give a document its value of the index, or move it into a partial one. */
function pathsOf({ fields, partialFilter }: Index): readonly string[] {
  return partialFilter === undefined ? fields : [...fields, ...testedPaths(testsOf(partialFilter))];
}

/** Whether a path of one list leads to or through one of the other. Positions in arrays do not count. */
function overlap(some: readonly string[], others: readonly string[]): boolean {
  const plain = (path: string) =>
    path === ANY ? ANY : `${path.replace(/\.(\d+|\$|\$\[\w*\])(?=\.|$)/g, '')}.`;
  const plainOthers = others.map(plain);
  return some
    .map(plain)
    .some((one) => plainOthers.some((other) => one.startsWith(other) || other.startsWith(one)));
}

function isClaiming({ isUnique, isPrepared }: Index): boolean {
  return isUnique || isPrepared;
}

function uniqueIndexesOf(target: Target): Index[] {
  return target?.indexes.filter(isClaiming) ?? [];
}

function docsIn(list: MaybeValue): Doc[] {
  return Array.isArray(list) ? list.filter(isDoc) : [];
}
