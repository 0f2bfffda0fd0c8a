/** Decides whether a partial index has every document that a query can match. */
import { complementOf, intersectionOf, type KeyIntervals, unionOf } from '../../../../index/index.ts';
import { type Doc, isIdentical, isTruthy, Regex, typeNamed, type Value } from '../../bson/index.ts';
import { isBranching } from '../../catalog/partial-filter.ts';
import type { Condition } from './conditions.ts';
import { hasString, type KeyOperator, type KeyTarget, keysOfCondition, NULL_KEYS } from './key-bounds.ts';
import { operatorsOf } from './lowering.ts';

/** The types that a sort key tells apart from all others. */
const KEYED_TYPES = ['number', 'string', 'object', 'binData', 'objectId', 'bool', 'date', 'timestamp'];
const NUMBER_TYPES = ['int', 'long', 'double', 'decimal'];

/** Whether every document that satisfies all the conditions matches the filter. False if that is unknown. */
export function implies(conditions: readonly Condition[], filter: Doc, target: KeyTarget): boolean {
  return [...filter].every(([field, wanted]) => {
    if (field === '$comment') return true;
    if (isBranching(field, wanted))
      return wanted[field === '$and' ? 'every' : 'some']((branch) => implies(conditions, branch, target));
    const own = conditions.filter((condition) => condition.field === field);
    return operatorsOf(wanted)
      .flatMap(([name, operand]) =>
        name === '$all'
          ? listOf(operand).map((value) => ({ name: '$eq', operand: value }))
          : { name, operand },
      )
      .every((operator) => own.some((condition) => entails(condition, operator, target)));
  });
}

const listOf = (operand: Value): Value[] => (Array.isArray(operand) ? operand : [operand]);
const typeOf = (given: Value): string => typeNamed(given) ?? String(given);

function entails(given: Condition, wanted: KeyOperator, target: KeyTarget): boolean {
  if (wanted.name === '$exists' && given.name === '$exists' && isTruthy(given.operand)) return true;
  if (given.element === undefined && isSpelledWithin(given, wanted, target)) return true;
  const keys = keysOfCondition(given, target);
  if (keys === undefined) return false;
  const others = complementOf(certainKeysOf(wanted, { ...target, comparesStrings: true }));
  return intersectionOf(keys.intervals, others).length === 0;
}

/** Whether `given` repeats `wanted`, or lists some of its values or types. */
function isSpelledWithin(given: KeyOperator, wanted: KeyOperator, { comparesStrings }: KeyTarget): boolean {
  if (given.name === '$type' && wanted.name === '$type') {
    const types = listOf(wanted.operand).map(typeOf);
    if (types.includes('number')) types.push(...NUMBER_TYPES);
    return listOf(given.operand).every((type) => types.includes(typeOf(type)));
  }
  if (!comparesStrings && hasString(given.operand)) return false;
  if (given.name === wanted.name && isIdentical(given.operand, wanted.operand)) return true;
  const [values, allowed] = [equalValuesOf(given), equalValuesOf(wanted) ?? []];
  return values?.every((value) => allowed.some((one) => isIdentical(one, value))) === true;
}

function equalValuesOf({ name, operand }: KeyOperator): Value[] | undefined {
  const values = name === '$eq' ? [operand] : name === '$in' ? listOf(operand) : undefined;
  return values?.some((value) => value instanceof Regex) ? undefined : values;
}

/** Keys such that every document that has one of them satisfies the operator. */
function certainKeysOf({ name, operand }: KeyOperator, target: KeyTarget): KeyIntervals {
  if (name === '$exists') return complementOf(NULL_KEYS);
  if (name === '$type') {
    const keyed = listOf(operand).filter((type) => KEYED_TYPES.includes(typeOf(type)));
    return keysOfCondition({ name, operand: keyed }, target)?.intervals ?? [];
  }
  const terms = name === '$in' ? listOf(operand).map((value) => [value]) : [operand];
  const bounds = terms.map((term) => keysOfCondition({ name, operand: term }, target));
  return unionOf(bounds.flatMap((keys) => (keys?.isExact ? keys.intervals : [])));
}
