/**
 * Annotated JSON values as bytes in BSON order, one character for each byte. A key starts with the tag of its
 * type class, and has no zero byte. Stored indexes hold these keys: keep them stable.
 */
import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import { ANNOTATION } from '../../resource/index.ts';
import type { CollationKeys } from './collation-keys.ts';
import { bytesOfText, textWithStrays } from './stray-bytes.ts';

const chr = String.fromCharCode;

/** The first byte of the keys of each type class. */
export const KEY_TAGS = {
  minKey: '\x10',
  undefined: '\x11',
  null: '\x12',
  number: '\x13',
  string: '\x14',
  object: '\x15',
  array: '\x16',
  binData: '\x17',
  objectId: '\x18',
  bool: '\x19',
  date: '\x1a',
  timestamp: '\x1b',
  regex: '\x1c',
  dbPointer: '\x1d',
  javascript: '\x1e',
  javascriptWithScope: '\x1f',
  maxKey: '\x20',
} as const;

/**
 * Bit flags for the kinds of value that some item has at a part of an index. Each limits what a plan may
 * assume.
 */
export const TRAITS = {
  /** An array is on the path. */
  array: 1,
  /** Several arrays are on the path. */
  nested: 2,
  /** The key is cut short. */
  cut: 4,
  /** A number or string has a BSON type that its key does not preserve. */
  typed: 8,
  /** The key decides equality, but not order. */
  unordered: 16,
  /** The key decides nothing. */
  unknown: 32,
} as const;

/** A JSON value with the annotation that gives its BSON type. A missing value is undefined. */
export interface Annotated {
  readonly value: Json | undefined;
  readonly annotation?: Json | undefined;
}

export const OBJECT_ID = /^[\da-f]{24}$/;
const PRINTABLE_ASCII = /^[ -~]*$/;
const NUMBER_DIGITS = 34;
const DIGIT_ZERO = 0x30;
const LETTER_A = 0x61;
/** Type classes by BSON type code, for the values that an annotation holds as BSON. */
const RARE_TAGS: Readonly<Record<number, string>> = {
  12: KEY_TAGS.dbPointer,
  13: KEY_TAGS.javascript,
  15: KEY_TAGS.javascriptWithScope,
  127: KEY_TAGS.maxKey,
  255: KEY_TAGS.minKey,
};
const scratch = Buffer.alloc(8);

/** Encodes values, and collects their traits. */
export class SortKeyEncoder {
  traits = 0;
  readonly #collation: Pick<CollationKeys, 'keyOf'> | undefined;

  constructor(collation?: Pick<CollationKeys, 'keyOf'>) {
    this.#collation = collation;
  }

  keyOf({ value, annotation }: Annotated): string {
    const raw = this.#raw(value, annotation);
    // No raw encoding is a prefix of another, so dropping its trailing zeros keeps the order.
    let end = raw.length;
    while (raw.charCodeAt(end - 1) === 0) end--;
    return escaped(raw.slice(0, end));
  }

  #raw(value: Json | undefined, annotation: Json | undefined): string {
    const type = typeof annotation === 'string' ? annotation : '';
    if (typeof value === 'string') return this.#annotatedString(value, type);
    if (typeof value === 'number') return KEY_TAGS.number + this.#number(value, type);
    if (typeof value === 'boolean') return KEY_TAGS.bool + chr(Number(value));
    if (value === undefined || value === null)
      return value === null && typeCodeOf(type) === 6 ? KEY_TAGS.undefined : KEY_TAGS.null;
    if (isJsonObject(value)) return this.#rare(value, typeCodeOf(type)) ?? this.#object(value);
    const elements = elementsOf({ value, annotation }).map((one) => this.#raw(one.value, one.annotation));
    return `${KEY_TAGS.array}${elements.join('')}\0`;
  }

  /** An annotation that does not fit its value is ignored, as it is when a document is read. */
  #annotatedString(text: string, type: string): string {
    if (type === 'oid' && OBJECT_ID.test(text))
      return KEY_TAGS.objectId + hexKey(text, 0) + hexKey(text, 8) + hexKey(text, 16);
    if (type.startsWith('date') && text[10] === 'T' && text.endsWith('Z')) {
      const ms = Date.parse(text);
      if (type === 'date' && !Number.isNaN(ms)) return `${KEY_TAGS.date}${doubleKey(ms)}\0`;
      const exact = type.slice('date:'.length);
      if (/^-?\d+$/.test(exact) && /^(0000-01-01T00|9999-12-31T23)/.test(text)) {
        this.traits |= TRAITS.typed;
        return KEY_TAGS.date + numeralKey(exact);
      }
    }
    if (type.startsWith('binary:')) {
      const bytes = Buffer.from(text, 'base64');
      const subtype = chr(Number(type.slice('binary:'.length)) & 255);
      if (bytes.toString('base64') === text)
        return KEY_TAGS.binData + uint32Key(bytes.length) + subtype + bytes.toString('latin1');
    }
    if (type !== '') this.traits |= TRAITS.typed;
    if (this.#collation === undefined) return KEY_TAGS.string + textKey(text);
    const { key, fit } = this.#collation.keyOf(text);
    if (fit !== 'exact') this.traits |= TRAITS[fit];
    return KEY_TAGS.string + key;
  }

  #number(value: number, type: string): string {
    if (type === '') return `${doubleKey(value)}\0`;
    this.traits |= TRAITS.typed;
    const [, numeral] = /^(?:double|long|decimal):(.+)/.exec(type) ?? [];
    if (numeral === undefined) return `${doubleKey(value)}\0`;
    const nearest = Number(numeral);
    const held = Number.isFinite(nearest) ? nearest : (nearest > 0 ? 1 : -1) * Number.MAX_VALUE;
    if (held !== value) return `${doubleKey(value)}\0`;
    if (Number.isNaN(nearest)) return '\0'.repeat(9);
    return numeral.endsWith('Infinity') ? `${doubleKey(nearest)}\0` : numeralKey(numeral);
  }

  #object(object: JsonObject): string {
    let raw = KEY_TAGS.object;
    for (const name in object) {
      if (name.endsWith(ANNOTATION)) continue;
      const member = this.#raw(object[name], object[name + ANNOTATION]);
      const field = name[0] === '~' ? name.slice(1, name.endsWith('~') ? -1 : undefined) : name;
      raw += member[0] + textKey(field) + member.slice(1);
    }
    return `${raw}\0`;
  }

  /** The types that an item holds as Extended JSON. */
  #rare(json: JsonObject, code: number | undefined): string | undefined {
    if (code === undefined) return undefined;
    const { $timestamp: time, $regularExpression: regex } = json;
    if (isJsonObject(time)) return KEY_TAGS.timestamp + uint32Key(Number(time.t)) + uint32Key(Number(time.i));
    if (isJsonObject(regex))
      return KEY_TAGS.regex + textKey(`${regex.pattern}`) + textKey(`${regex.options}`);
    const tag = Object.keys(json)[0]?.startsWith('$') ? RARE_TAGS[code] : undefined;
    if (tag === undefined || code >= 127) return tag;
    this.traits |= TRAITS.unknown;
    return tag + textKey(JSON.stringify(json));
  }
}

export function elementsOf({ value, annotation }: Annotated): Annotated[] {
  if (!Array.isArray(value)) return [];
  const annotations = Array.isArray(annotation) ? annotation : [];
  return value.map((element, index) => ({ value: element, annotation: annotations[index] }));
}

function typeCodeOf(type: string): number | undefined {
  return type.startsWith('bson:') ? Buffer.from(type.slice(5, 13), 'base64')[4] : undefined;
}

function escaped(bytes: string): string {
  let text = '';
  let from = 0;
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes.charCodeAt(at);
    if (byte > 1) continue;
    text += bytes.slice(from, at) + (byte === 0 ? '\x01\x01' : '\x01\x02');
    from = at + 1;
  }
  return from === 0 ? bytes : text + bytes.slice(from);
}

function unescaped(bytes: string): string {
  if (!bytes.includes('\x01')) return bytes;
  let plain = '';
  for (let at = 0; at < bytes.length; at++)
    plain += bytes[at] === '\x01' ? chr(bytes.charCodeAt(++at) - 1) : bytes[at];
  return plain;
}

function textKey(text: string): string {
  return `${PRINTABLE_ASCII.test(text) ? text : escaped(bytesOfText(text).toString('latin1'))}\0`;
}

function uint32Key(value: number): string {
  return chr(value >>> 24, (value >>> 16) & 255, (value >>> 8) & 255, value & 255);
}

/** The bytes that eight lower-case hexadecimal digits spell. A buffer would take several times as long. */
function hexKey(text: string, from: number): string {
  let value = 0;
  for (let at = from; at < from + 8; at++) {
    const code = text.charCodeAt(at);
    value = (value << 4) | (code < LETTER_A ? code - DIGIT_ZERO : code - LETTER_A + 10);
  }
  return uint32Key(value);
}

function doubleKey(value: number): string {
  scratch.writeDoubleBE(value + 0);
  const [high, low] = [scratch.readInt32BE(0), scratch.readInt32BE(4)];
  return high < 0 ? uint32Key(~high) + uint32Key(~low) : uint32Key(high ^ 0x8000_0000) + uint32Key(low);
}

/** The key of a number that no double holds exactly: that of the double below it, then its decimal digits. */
function numeralKey(numeral: string): string {
  const nearest = Number(numeral);
  const digits = digitsKey(numeral);
  const nearestDigits = Number.isFinite(nearest) ? digitsKey(nearest.toExponential(NUMBER_DIGITS - 1)) : '';
  if (digits === nearestDigits) return `${doubleKey(nearest)}\0`;
  const isBelow = nearest === Number.POSITIVE_INFINITY || digits < nearestDigits;
  scratch.write(doubleKey(nearest), 'latin1');
  if (isBelow) scratch.writeBigUInt64BE(scratch.readBigUInt64BE() - 1n);
  return `${scratch.toString('latin1')}\x01${digits}`;
}

/** Sign, exponent and significant digits. */
function digitsKey(numeral: string): string {
  const [, sign, whole = '', fraction = '', power = '0'] =
    /^(-?)(\d*)\.?(\d*)(?:e(.+))?/i.exec(numeral) ?? [];
  const digits = (whole + fraction).replace(/^0+/, '');
  if (digits === '') return '\x02';
  const exponent = 0x8000 + digits.length - fraction.length + Number(power);
  const magnitude = `${uint32Key(exponent).slice(2)}${digits.slice(0, NUMBER_DIGITS).replace(/0+$/, '')}\0`;
  return sign === '-' ? `\x01${flipped(magnitude)}` : `\x03${magnitude}`;
}

/** Every bit inverted, which reverses the order. Takes keys that are cut to the size of an entry. */
export function flipped(bytes: string): string {
  const codes: number[] = [];
  for (let at = 0; at < bytes.length; at++) codes.push(255 - bytes.charCodeAt(at));
  return chr(...codes);
}

/**
 * The value of a whole key without a collation, if it is a string, number, date, ObjectId or boolean. A null
 * may stand for a missing value, so it is not decoded.
 */
export function decodeSortKey(key: string): Annotated | undefined {
  const raw = unescaped(key.slice(1));
  switch (key[0]) {
    case KEY_TAGS.string:
      return { value: textWithStrays(Buffer.from(unescaped(raw), 'latin1')) };
    case KEY_TAGS.number:
      return { value: doubleOf(raw) };
    case KEY_TAGS.date:
      return { value: new Date(doubleOf(raw)).toISOString(), annotation: 'date' };
    case KEY_TAGS.objectId:
      return { value: Buffer.from(raw.padEnd(12, '\0'), 'latin1').toString('hex'), annotation: 'oid' };
    case KEY_TAGS.bool:
      return { value: raw !== '' };
    default:
      return undefined;
  }
}

function doubleOf(raw: string): number {
  scratch.fill(0).write(raw, 'latin1');
  const high = scratch.readInt32BE(0);
  scratch.writeInt32BE(high < 0 ? high ^ 0x8000_0000 : ~high);
  if (high >= 0) scratch.writeInt32BE(~scratch.readInt32BE(4), 4);
  return scratch.readDoubleBE();
}
