import {
  doc,
  double,
  fail,
  firstName,
  isDoc,
  isNullish,
  show,
  unsupported,
  type Value,
  valueAtPath,
  withPath,
} from '../bson/index.ts';
import {
  needArray,
  needDoc,
  needString,
  nullable,
  type Operator,
  type Operators,
  optionsOf,
} from './operator.ts';
import { TEXT_SCORES } from './text-score.ts';

/** The `first` element decides whether all pairs are lists or documents. */
function pairOf(element: Value, first: Value | undefined, name: string): [string, Value] {
  const isList = Array.isArray(first);
  if (!isList) needDoc(first, name, 40398);
  const pair = isList ? needArray(element, name, 40396) : needDoc(element, name, 40391);
  const [key, value, size] = isDoc(pair)
    ? [pair.get('k'), pair.get('v'), pair.size]
    : [pair[0], pair[1], pair.length];
  if (size !== 2) fail(isList ? 40397 : 40392, `${name} requires pairs of a key and a value`);
  if (key === undefined || value === undefined) fail(40393, `${name} requires the fields 'k' and 'v'`);
  return [checkedName(needString(key, name, isList ? 40395 : 40394)), value];
}

function checkedName(name: string): string {
  return name.includes('\0') ? fail(4940400, 'A field name cannot contain an embedded null byte') : name;
}

function settingField(signature: string): Operator {
  return (spec, scope, name) => {
    const { field, input, value } = optionsOf(spec, name, signature);
    if (typeof field === 'string' && field.startsWith('$'))
      fail(4161108, `${name} requires a constant field name; use $literal`);
    const parts = [
      checkedName(
        needString(
          valueAtPath(field, ['$literal']) ?? valueAtPath(field, ['$const']) ?? field,
          name,
          isDoc(field) && !field.has('$literal') && !field.has('$const') ? 4161106 : 4161107,
        ),
      ),
    ];
    const [objectOf, newValue] = [scope.compile(input), scope.compile(value)];
    return (root) => {
      const object = objectOf(root);
      const result = isNullish(object)
        ? null
        : withPath(needDoc(object, name, 4161105), parts, newValue(root));
      scope.charge(result);
      return result;
    };
  };
}

export const OBJECT_OPERATORS: Operators = {
  $objectToArray: nullable(1, 1, ([object], name) =>
    [...needDoc(object, name, 40390)].map(([k, v]) => doc({ k, v })),
  ),
  $arrayToObject: nullable(
    1,
    1,
    ([array], name) =>
      new Map(needArray(array, name, 40386).map((element, _, all) => pairOf(element, all[0], name))),
  ),
  $getField: (spec, scope, name) => {
    const isShort = !isDoc(spec) || firstName(spec).startsWith('$');
    const { field, input = '$$CURRENT' } = optionsOf(
      isShort ? doc({ field: spec }) : spec,
      name,
      'field input?',
    );
    const [nameOf, objectOf] = [scope.compile(field), scope.compile(input)];
    return (root) => {
      const [key, object] = [needString(nameOf(root), name, 5654602), objectOf(root)];
      return object !== undefined && isNullish(object) ? null : valueAtPath(object, [key]);
    };
  },
  $setField: settingField('field input value'),
  $unsetField: settingField('field input'),
  $meta: (spec, { context }) => {
    const isSearchScore = spec === 'searchScore' || spec === 'vectorSearchScore';
    if (isSearchScore && !context.hasSearchScore)
      fail(40218, `query requires $search score metadata (${spec}), but it is not available`);
    if (spec !== 'textScore' && !isSearchScore) throw unsupported(`$meta: ${show(spec)}`);
    return (root) =>
      double(
        TEXT_SCORES.get(root) ?? fail(40218, 'query requires text score metadata, but it is not available'),
      );
  },
};
