import {
  Binary,
  bsonSize,
  byteLengthOf,
  CODES,
  DateTime,
  Decimal128,
  double,
  fail,
  isInt32,
  isNullish,
  isNumeric,
  isTruthy,
  type MaybeValue,
  MongoError,
  type Numeric,
  ObjectId,
  show,
  Timestamp,
  type TypeName,
  toNumber,
  typeName,
  typeNamed,
  type Value,
} from '../bson/index.ts';
import { isDecimal, toDecimal, toInt64 } from './arithmetic.ts';
import { instantOf, UTC } from './calendar.ts';
import { formatDate, ISO_FORMAT, parseDate } from './date-text.ts';
import {
  listed,
  needDoc,
  needString,
  nullable,
  type Operator,
  type Operators,
  optionsOf,
} from './operator.ts';

/** Writes a double as C's `%g` does; without `digits`, with as many as it needs. */
export function formatDouble(value: number, digits?: number): string {
  if (value === 0 || !Number.isFinite(value)) return Object.is(value, -0) ? '-0' : `${value}`;
  const rounded = Number(value.toPrecision(digits));
  const isPlain = Math.abs(rounded) >= 1e-4 && Math.abs(rounded) < 10 ** (digits ?? 16);
  return isPlain ? `${rounded}` : rounded.toExponential().replace(/(?<=e.)\d$/, '0$&');
}

function numericOf(value: Value): Numeric | undefined {
  if (typeof value === 'boolean') return Number(value);
  if (value instanceof DateTime) return BigInt(value.exact);
  if (typeof value !== 'string') return isNumeric(value) ? value : undefined;
  const parsed = Decimal128.parse(value);
  const isOutOfRange = parsed?.coefficient === 0n && /^[^e1-9]*[1-9]/i.test(value);
  return isOutOfRange ? undefined : parsed;
}

/** MongoDB reads C's hexadecimal numbers, unless the text starts with exactly `0x`. */
function hexDoubleOf(text: string): Numeric | undefined {
  const [, sign, whole = '', fraction = '', exponent = '0'] =
    /^(?!0x)([+-]?)0[xX]([\da-fA-F]*)(?:\.([\da-fA-F]*))?(?:[pP]([+-]?\d+))?$/.exec(text) ?? [];
  const size = Number.parseInt(whole + fraction, 16) * 2 ** (Number(exponent) - 4 * fraction.length);
  return Number.isFinite(size) ? double(sign === '-' ? -size : size) : undefined;
}

function longOf(value: Value): bigint | undefined {
  const number = typeof value === 'string' && !/^[+-]?\d+$/.test(value) ? undefined : numericOf(value);
  return number === undefined ? undefined : toInt64(number);
}

/** Each gives undefined for a value that it cannot convert. */
const CONVERSIONS: Partial<Record<TypeName, (value: Value) => MaybeValue>> = {
  bool: isTruthy,
  long: longOf,
  int: (value) => {
    const number = Number(longOf(value));
    return isInt32(number) && !(value instanceof DateTime) ? number : undefined;
  },
  double: (value) => {
    const number = (typeof value === 'string' ? hexDoubleOf(value) : undefined) ?? numericOf(value);
    const nearest = toNumber(number);
    const isOutOfRange =
      isDecimal(number) && number.coefficient !== 0n && (nearest === 0 || !Number.isFinite(nearest));
    return number === undefined || isOutOfRange ? undefined : double(nearest);
  },
  decimal: (value) => {
    const number = numericOf(value);
    return number === undefined ? undefined : toDecimal(number);
  },
  string: (value) => {
    if (value instanceof DateTime) return formatDate(value.ms, ISO_FORMAT, UTC);
    if (value instanceof ObjectId) return value.hex;
    if (typeName(value) === 'double') return formatDouble(toNumber(value));
    return typeof value !== 'object' || isDecimal(value) ? String(value) : undefined;
  },
  objectId: (value) =>
    typeof value === 'string' && /^[\da-f]{24}$/i.test(value) ? new ObjectId(value.toLowerCase()) : undefined,
  date: (value) => {
    if (typeof value === 'string') return parseDate(value);
    if (value instanceof ObjectId || value instanceof Timestamp) return new DateTime(instantOf(value));
    const ms = isNumeric(value) && !isInt32(value) ? toInt64(value) : undefined;
    return ms === undefined ? undefined : new DateTime(ms);
  },
};

/** Converts as `$convert` does. */
export function convertTo(type: TypeName, value: Value): Value {
  const convert = CONVERSIONS[type];
  if (convert && typeName(value) === type) return value;
  return (
    convert?.(value) ??
    fail('ConversionFailure', `Cannot convert the ${typeName(value)} ${show(value)} to ${type}`)
  );
}

/** Runs a conversion, and `onError`, if given, when it fails. */
export function orOnError(onError: (() => MaybeValue) | undefined, convert: () => Value): MaybeValue {
  try {
    return convert();
  } catch (error) {
    if (onError && error instanceof MongoError && error.code === CODES.ConversionFailure) return onError();
    throw error;
  }
}

function converting(type: TypeName): Operator {
  const operator = nullable(1, 1, ([value]) => convertTo(type, value as Value));
  return (spec, scope, name) =>
    Array.isArray(spec) && spec.length !== 1
      ? fail(50723, `${name} requires a single argument, got ${spec.length}`)
      : operator(spec, scope, name);
}

export const TYPE_OPERATORS: Operators = {
  $convert: (spec, scope, name) => {
    const options = optionsOf(spec, name, 'input to onError? onNull?');
    const [input, to, onNull] = [
      scope.compile(options.input),
      scope.compile(options.to),
      scope.compile(options.onNull ?? null),
    ];
    const onError = options.onError === undefined ? undefined : scope.compile(options.onError);
    return (root) => {
      const [target, value] = [to(root), input(root)];
      const type = isNullish(target)
        ? null
        : (typeNamed(target) ??
          fail(
            typeof target === 'string' ? 'BadValue' : 'FailedToParse',
            `Unknown type name: ${show(target)}`,
          ));
      if (isNullish(value)) return onNull(root);
      return type && orOnError(onError && (() => onError(root)), () => convertTo(type, value));
    };
  },
  $toBool: converting('bool'),
  $toInt: converting('int'),
  $toLong: converting('long'),
  $toDouble: converting('double'),
  $toDecimal: converting('decimal'),
  $toString: converting('string'),
  $toObjectId: converting('objectId'),
  $toDate: converting('date'),
  $type: listed(1, 1, ([value]) => typeName(value)),
  $isNumber: listed(1, 1, ([value]) => isNumeric(value)),
  $isArray: listed(1, 1, ([value]) => Array.isArray(value)),
  $bsonSize: nullable(1, 1, ([value], name) => bsonSize(needDoc(value, name, 31393))),
  $binarySize: nullable(1, 1, ([value], name) =>
    value instanceof Binary ? value.bytes.length : byteLengthOf(needString(value, name, 51276)),
  ),
};
