/** The built-in scalar functions and casts. */
import type { Json } from '../../../base/index.ts';
import { jsonInteger } from '../../../resource/index.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import { type CqlType, isNumeric, nativeType, TYPES } from '../types/cql-type.ts';
import { ticksOf, uuidOf } from '../types/native.ts';
import { DIGITS_MAX, jsonFloat, type Numeric, splitDecimal } from '../types/numbers.ts';
import { hexOf } from '../types/scalar.ts';
import { DAY_MS } from '../types/temporal.ts';
import { formatValue, parseValue, readValue, serialize } from '../types/values.ts';

/** A function of at most one argument, which is never null. */
export interface Overload {
  readonly parameter?: CqlType;
  readonly returns: CqlType;
  apply(value: Json, request: Request): Json;
}

const { timestamp, timeuuid, date, bigint, blob } = TYPES;
/** UUID time counts 100 ns from 1582-10-15. */
const TICKS_AT_UNIX_EPOCH = 122_192_928_000_000_000n;
const TICKS_PER_MS = 10_000n;

function timeUuid(unixTicks: bigint, tail: string): string {
  const hex = hexOf(BigInt.asUintN(60, unixTicks + TICKS_AT_UNIX_EPOCH), 15);
  return uuidOf(`${hex.slice(7)}${hex.slice(3, 7)}1${hex.slice(0, 3)}${tail}`);
}

function millisecondsOf(type: CqlType, value: Json): number {
  if (type !== timeuuid) return Number(value) * (type === date ? DAY_MS : 1);
  return Number((BigInt(`0x${ticksOf(value as string)}`) - TICKS_AT_UNIX_EPOCH) / TICKS_PER_MS);
}

function timeConversions(returns: CqlType, parameters = [timestamp, timeuuid, date]): Overload[] {
  const unitMs = returns === date ? DAY_MS : 1;
  return parameters.map((parameter) => ({
    parameter,
    returns,
    apply: (value) => jsonInteger(BigInt(Math.floor(millisecondsOf(parameter, value) / unitMs))),
  }));
}

const uuidBound = (ticks: bigint, byte: string): Overload[] => [
  {
    parameter: timestamp,
    returns: timeuuid,
    apply: (ms) => timeUuid(BigInt(ms as Numeric) * TICKS_PER_MS + ticks, byte.repeat(8)),
  },
];

const fromClock = (returns: CqlType, convert: (ms: number) => number): Overload[] => [
  { returns, apply: (_, { node }) => Math.floor(convert(node.context.runtime.nowMs())) },
];

const now: Overload = {
  returns: timeuuid,
  apply: (_, { node }) =>
    timeUuid(BigInt(node.tick()) * 10n, node.context.runtime.uuid().slice(19).replace('-', '')),
};

const FUNCTIONS = new Map<string, Overload[]>([
  ['now', [now]],
  ['currenttimeuuid', [now]],
  ['currenttimestamp', fromClock(timestamp, (ms) => ms)],
  ['currentdate', fromClock(date, (ms) => ms / DAY_MS)],
  ['currenttime', fromClock(TYPES.time, (ms) => (ms % DAY_MS) * 1e6)],
  ['uuid', [{ returns: TYPES.uuid, apply: (_, { node }) => node.context.runtime.uuid() }]],
  ['mintimeuuid', uuidBound(0n, '80')],
  ['maxtimeuuid', uuidBound(TICKS_PER_MS - 1n, '7f')],
  ['dateof', timeConversions(timestamp, [timeuuid])],
  ['unixtimestampof', timeConversions(bigint, [timeuuid])],
  ['todate', timeConversions(date)],
  ['totimestamp', timeConversions(timestamp)],
  ['tounixtimestamp', timeConversions(bigint)],
]);

export function overloadsOf(name: string): Overload[] {
  const parameter = name.startsWith('blobas') ? blob : nativeType(/^(.*)asblob$/.exec(name)?.[1] ?? '');
  const returns = name.startsWith('blobas') ? nativeType(name.slice('blobas'.length)) : blob;
  if (parameter && returns)
    return [{ parameter, returns, apply: (value) => readValue(returns, serialize(parameter, value)) }];
  return FUNCTIONS.get(name) ?? refuse(`Unknown function '${name}'`);
}

export const isFloating = ({ kind }: CqlType): boolean => kind === 'float' || kind === 'double';

export function floatOf({ kind }: CqlType, value: number): Json {
  return jsonFloat(kind === 'float' ? Math.fround(value) : value);
}

/** Wraps around on overflow. */
export function integerOf({ scalar }: CqlType, value: bigint): Json {
  return jsonInteger(scalar?.size === undefined ? value : BigInt.asIntN(8 * scalar.size, value));
}

/** Multiplies by a power of ten, rounding towards zero. */
export function shiftDigits(value: bigint, digits: number): bigint {
  if (Math.abs(digits) > DIGITS_MAX) refuse(`Decimal arithmetic is limited to ${DIGITS_MAX} digits`);
  return digits < 0 ? value / 10n ** BigInt(-digits) : value * 10n ** BigInt(digits);
}

/** As in Java: NaN is 0, and the value saturates at the range of int or long. */
function truncateFloat(value: number, to: CqlType): bigint {
  const limit = (to.scalar?.size ?? 8) === 8 ? 2n ** 63n : 2n ** 31n;
  if (value >= limit) return limit - 1n;
  return value < -limit ? -limit : BigInt(Math.trunc(value) || 0);
}

function castNumber(from: CqlType, to: CqlType, value: Json): Json {
  if (isFloating(to)) return floatOf(to, Number(value));
  if (to.kind === 'decimal') return parseValue(to, formatValue(from, value));
  if (isFloating(from)) return integerOf(to, truncateFloat(Number(value), to));
  const { unscaled, scale } = splitDecimal(value as Numeric);
  return integerOf(to, shiftDigits(unscaled, -scale));
}

export function castOf(from: CqlType, to: CqlType): Overload {
  if (from === to) return { returns: to, apply: (value) => value };
  if (isNumeric(from) && isNumeric(to)) return { returns: to, apply: (value) => castNumber(from, to, value) };
  if ((to.kind === 'text' || to.kind === 'ascii') && from.scalar && from !== blob && from.kind !== 'text')
    return {
      returns: to,
      apply: (value) =>
        from === timestamp ? formatValue(from, value).replace(' ', 'T') : formatValue(from, value),
    };
  const conversions = to === date || to === timestamp ? timeConversions(to) : [];
  return (
    conversions.find(({ parameter }) => parameter === from) ??
    refuse(`${from.kind} cannot be cast to ${to.kind}`)
  );
}
