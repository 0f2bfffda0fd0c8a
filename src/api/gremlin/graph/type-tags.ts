/**
 * JSON has only one type of number, but Gremlin has many. So an item stores a *type tag* beside each number
 * whose type cannot be inferred from its value (see `typed-number.ts`): a type such as `Int64`, or a type
 * with exact digits such as `BigDecimal:1.50`. The tag of a list is the list of its members' tags.
 */
import { isJsonObject, isNested, isNumeric, type Json, plainScalar } from '../../../base/index.ts';
import {
  bigNumber,
  decimalText,
  isTimeType,
  type NumberType,
  type PlainNumber,
  parseDecimal,
  plainNumber,
  TypedNumber,
  timeOfNanos,
  typed,
} from '../language/typed-number.ts';
import { type Value, ValueMap } from '../language/values.ts';

const PREFIX = '_type:';
const SIMPLE_TYPE = /^(Byte|Short|Int64|Float|Double)$/;
const EXACT_TEXT = /^-?\d{1,310}(\.\d{1,400})?(e\d{1,3})?$/;

/**
 * The field with the tag of an edge property or a meta-property. Vertex properties use `_type` in each entry.
 */
export function tagField(name: string): string {
  return PREFIX + name;
}

export function isTagField(name: string): boolean {
  return name.startsWith(PREFIX);
}

/** Undefined if the value needs no tag. */
export function tagOf(value: Value): Json | undefined {
  if (value instanceof TypedNumber) return value.type + (value.exact ? `:${decimalText(value.exact)}` : '');
  if (!Array.isArray(value)) return undefined;
  const tags = value.map((member) => tagOf(member) ?? null);
  return tags.some((tag) => tag !== null) ? tags : undefined;
}

/** The NoSQL API can change a number and leave its tag, so a tag that does not fit is ignored. */
function withTag(value: PlainNumber, tag: string): Value {
  if (SIMPLE_TYPE.test(tag)) return typed(tag as NumberType, value);
  const [type = '', text = ''] = tag.split(':');
  const exact = EXACT_TEXT.test(text) && Number.isFinite(Number(text)) ? parseDecimal(text) : undefined;
  if (exact === undefined) return value;
  const isBig = (type === 'BigInteger' || type === 'BigDecimal') && Number(text) === Number(value);
  const number = isTimeType(type) ? timeOfNanos(type, exact.unscaled) : isBig && bigNumber(type, exact);
  return number !== false && plainNumber(number) === value ? number : value;
}

/** The value that an item stores as `json`. */
export function fromJson(json: Json, tag?: Json): Value {
  if (typeof tag === 'string' && isNumeric(json)) return withTag(json as number, tag);
  if (!isNested(json)) return typeof json === 'bigint' ? json : (plainScalar(json) ?? null);
  if (!isJsonObject(json))
    return json.map((member, at) => fromJson(member, Array.isArray(tag) ? tag[at] : undefined));
  return new ValueMap(Object.entries(json).map(([key, value]) => [key, fromJson(value ?? null)]));
}
