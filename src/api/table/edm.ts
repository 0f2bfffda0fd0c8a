/** Edm values in their stored form, in which Int64 and DateTime are strings that sort by value. */
import type { Json } from '../../base/index.ts';

/** The type tags that the hosted service stores. */
export const EDM = {
  Guid: 0,
  Double: 1,
  String: 2,
  Binary: 5,
  Boolean: 8,
  DateTime: 9,
  Int32: 16,
  Int64: 18,
} as const;
export type EdmType = keyof typeof EDM;

type Scalar = string | number | boolean;
export type EdmValue = { readonly $t: number; readonly $v: Scalar };

export const INT64_MIN = -(2n ** 63n);
export const INT64_MAX = 2n ** 63n - 1n;
/** Milliseconds from the year 1, where ticks start, to 1970. */
const UNIX_EPOCH_MS = 62_135_596_800_000;
export const DATE_MS_MAX = Date.UTC(10_000, 0, 1) - 1;
const DATE_TIME = /^(\d{4}-\d\d-\d\d)(?:T(\d\d:\d\d)(?::(\d\d)(?:\.(\d{1,12}))?)?(Z|[+-]\d\d:\d\d)?)?$/;
const GUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;
const DECIMAL = /^[+-]?\d+(\.\d*)?(e[+-]?\d+)?$/i;
const INTEGER = /^[+-]?\d{1,20}$/;
const NON_FINITE = /^(NaN|-?Infinity)$/;

/** A negative value is stored as `-` and its distance from the minimum. */
export function encodeInt64(value: bigint): string {
  return value < 0n ? `-${String(value - INT64_MIN).padStart(19, '0')}` : String(value).padStart(20, '0');
}

export function decodeInt64(stored: string): bigint {
  return stored.startsWith('-') ? BigInt(stored.slice(1)) + INT64_MIN : BigInt(stored);
}

/** A time as 20 digits of 100 ns ticks. `ticks` counts within the millisecond. */
export function encodeTicks(unixMs: number, ticks: number): string {
  return String(unixMs + UNIX_EPOCH_MS).padStart(16, '0') + String(ticks).padStart(4, '0');
}

export function unixMsOfTicks(stored: string): number {
  return Number(stored.slice(0, 16)) - UNIX_EPOCH_MS;
}

/** ISO 8601 with seven fractional digits. */
export function formatTicks(stored: string): string {
  return `${new Date(unixMsOfTicks(stored)).toISOString().slice(0, -1)}${stored.slice(16)}Z`;
}

function parseDateTime(text: string): string | undefined {
  const [, day, time = '00:00', seconds = '00', fraction = '', zone = 'Z'] = DATE_TIME.exec(text) ?? [];
  if (day === undefined) return undefined;
  const digits = fraction.padEnd(7, '0');
  const ms = Date.parse(`${day}T${time}:${seconds}.${digits.slice(0, 3)}${zone}`);
  // Date.parse turns 30 February into a day of March.
  const isRealDay = new Date(day).getUTCDate() === Number(day.slice(8));
  const isValid = isRealDay && ms >= -UNIX_EPOCH_MS && ms <= DATE_MS_MAX;
  return isValid ? encodeTicks(ms, Number(digits.slice(3, 7))) : undefined;
}

const PARSERS: Record<EdmType, (text: string) => Scalar | undefined> = {
  String: (text) => text,
  Guid: (text) => (GUID.test(text) ? text.toLowerCase() : undefined),
  Boolean: (text) => (/^(true|false)$/i.test(text) ? text.toLowerCase() === 'true' : undefined),
  DateTime: parseDateTime,
  Int32: (text) => (INTEGER.test(text) && (Number(text) | 0) === Number(text) ? Number(text) : undefined),
  Int64(text) {
    if (!INTEGER.test(text)) return undefined;
    const value = BigInt(text);
    return value >= INT64_MIN && value <= INT64_MAX ? encodeInt64(value) : undefined;
  },
  Double(text) {
    if (DECIMAL.test(text)) return Number.isFinite(Number(text)) ? Number(text) : undefined;
    const name = text.replace('INF', 'Infinity');
    return NON_FINITE.test(name) ? name : undefined;
  },
  Binary: (text) => (Buffer.from(text, 'base64').toString('base64') === text ? text : undefined),
};

/** Undefined if the text is no value of the type. */
export function parseEdm(type: EdmType, text: string): EdmValue | undefined {
  const $v = PARSERS[type](text);
  return $v === undefined ? undefined : { $t: EDM[type], $v };
}

/** A number without a declared type: Int32 if it fits, Int64 if a double would round it, else Double. */
export function parseNumber(text: string): EdmValue | undefined {
  const exact = Number.isSafeInteger(Number(text)) ? 'Int32' : 'Int64';
  return parseEdm(exact, text) ?? parseEdm('Double', text);
}

/** Whether a member of an item is a well-formed value. The SQL API can write anything. */
export function isEdmValue(member: Json | undefined): member is EdmValue {
  const { $t, $v } = (member ?? {}) as Partial<EdmValue>;
  if (typeof $v === 'number') return $t === EDM.Double || ($t === EDM.Int32 && ($v | 0) === $v);
  if (typeof $v !== 'string') return typeof $v === 'boolean' && $t === EDM.Boolean;
  if ($t === EDM.Int64) return /^[0-]\d{19}$/.test($v);
  if ($t === EDM.DateTime) return /^0\d{19}$/.test($v);
  if ($t === EDM.Double) return NON_FINITE.test($v);
  return $t === EDM.String || $t === EDM.Guid || $t === EDM.Binary;
}

/** The value as JSON text. A double always has a fraction or an exponent, or clients would read an Int32. */
export function edmJson({ $t, $v }: EdmValue): string {
  if ($t === EDM.Int64) return `"${decodeInt64(String($v))}"`;
  if ($t === EDM.DateTime) return `"${formatTicks(String($v))}"`;
  const text = typeof $v === 'string' ? JSON.stringify($v) : String($v);
  return $t === EDM.Double && Number.isInteger($v) && !text.includes('e') ? `${text}.0` : text;
}

const TYPE_NAMES = new Map<number, string>(Object.entries(EDM).map(([name, tag]) => [tag, `Edm.${name}`]));

/**
 * Which values get an `@odata.type`. The JavaScript client cannot tell 5.0 from 5 without one, while the .NET
 * client fails on an annotated number.
 */
export type Annotations = 'none' | 'strings' | 'strings and whole doubles' | 'strings and doubles';

/** The value's `@odata.type`, unless its JSON text shows the type. */
export function annotationOf({ $t, $v }: EdmValue, annotations: Annotations): string | undefined {
  if (annotations === 'none' || (annotations === 'strings' && typeof $v !== 'string')) return undefined;
  if (annotations === 'strings and doubles' && $t === EDM.Double) return TYPE_NAMES.get($t);
  const isAmbiguous = typeof $v === 'string' ? $t !== EDM.String : $t === EDM.Double && Number.isInteger($v);
  return isAmbiguous ? TYPE_NAMES.get($t) : undefined;
}
