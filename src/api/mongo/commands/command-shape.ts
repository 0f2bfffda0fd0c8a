/**
 * The shape of a command, for diagnostics: values become `?`; names of fields, collections and operators
 * stay.
 *
 * For example, the first command has the second as its shape:
 *
 *   {find: "users", filter: {age: {$gt: 30}}, limit: 5, $db: "shop"}
 *   {find: "users", filter: {age: {$gt: ?}}, limit: ?}
 *
 * A *shaper* writes the shape of one kind of value, such as a filter, an update or a sort order.
 */
import { SHAPE_LENGTH_MAX } from '../../../monitor/index.ts';
import { listShape } from '../../protocol/index.ts';
import { type Doc, firstName, isDoc, isNumeric, toNumber, type Value } from '../bson/index.ts';

type Shaper = (value: Value) => string;

const PLAIN_NAME = /^[$\p{L}_][$\p{L}\p{N}_]*$/u;
const hidden: Shaper = () => '?';

/** A field's name as the shell takes it in a document. */
export function shellName(name: string): string {
  return PLAIN_NAME.test(name) ? name : JSON.stringify(name);
}

/**
 * Shapes a document by its fields, or each member of an array. Any other value goes to `scalar`. A field for
 * which `shaperOf` returns undefined is left out.
 */
function fields(shaperOf: (name: string) => Shaper | undefined, scalar = hidden): Shaper {
  const shape: Shaper = (value) => {
    if (Array.isArray(value)) return `[${listShape(value, shape)}]`;
    if (!isDoc(value)) return scalar(value);
    return documentShape(value, shaperOf);
  };
  return shape;
}

/** `first` shapes the first field, whatever its name. */
function documentShape(
  document: Doc,
  shaperOf: (name: string) => Shaper | undefined,
  first?: Shaper,
): string {
  let text = '';
  for (const name of document.keys()) {
    if (text.length > SHAPE_LENGTH_MAX) break;
    const shaper = (text === '' ? first : undefined) ?? shaperOf(name);
    if (shaper !== undefined)
      text += `${text === '' ? '' : ', '}${shellName(name)}: ${shaper(document.get(name) as Value)}`;
  }
  return `{${text}}`;
}

/** Chooses a shaper by the field's name. Without `otherwise`, the fields that are not listed are left out. */
function among(shapers: Record<string, Shaper>, otherwise?: Shaper): (name: string) => Shaper | undefined {
  const byName = new Map(Object.entries(shapers));
  return (name) => byName.get(name) ?? otherwise;
}

const hasOperators = (value: Value): boolean => isDoc(value) && firstName(value)?.startsWith('$') === true;
const name: Shaper = (value) => (typeof value === 'string' ? JSON.stringify(value) : '?');
const direction: Shaper = (value) => (isNumeric(value) ? String(Math.sign(toNumber(value))) : '?');
const sort = fields(() => direction);

/** The operand of an operator is a value, unless the operator is listed here. */
const condition: Shaper = (value) => (hasOperators(value) ? filter(value) : '?');
const filter: Shaper = fields((field) => {
  if (!field.startsWith('$') || field === '$not') return condition;
  if (['$and', '$or', '$nor', '$elemMatch'].includes(field)) return filter;
  return field === '$expr' ? expression : hidden;
});

/** In an expression, a string that starts with `$` is a field path or a variable. */
const expression: Shaper = fields(
  (field) => {
    if (['$match', 'query', 'restrictSearchWithMatch'].includes(field)) return filter;
    if (['$literal', '$documents', '$function', '$accumulator'].includes(field)) return hidden;
    if (field === '$lookup') return lookup;
    return field === '$sort' ? sort : expression;
  },
  (value) => (typeof value === 'string' && value.startsWith('$') ? JSON.stringify(value) : '?'),
);
const lookup = fields(among({ from: name, localField: name, foreignField: name, as: name }, expression));

const operands = fields(() => hidden);
const modifiers = fields(() => operands);
const update: Shaper = (value) => {
  if (Array.isArray(value)) return expression(value);
  return hasOperators(value) ? modifiers(value) : '?';
};
const statement = fields(among({ q: filter, u: update, multi: hidden, upsert: hidden }));

const options = among({
  filter,
  query: filter,
  sort,
  update,
  pipeline: expression,
  projection: operands,
  key: name,
  updates: statement,
  deletes: statement,
  documents: hidden,
  skip: hidden,
  limit: hidden,
});

export function commandShape(body: Doc): string {
  return documentShape(body, options, name);
}
