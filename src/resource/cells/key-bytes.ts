/**
 * Serializes the stored value of a partition key column as CQL's protocol does. The index needs these bytes
 * for derived tokens, and cannot import the Cassandra API's types.
 */
import type { Json, JsonObject } from '../../base/index.ts';

/** A type as a table's schema stores it. */
export interface KeyType {
  readonly name: string;
  readonly parts: readonly KeyType[];
  /** The number of elements, if the type is a vector. */
  readonly dimension?: number;
  /** Set for a tuple that stands for a user-defined type, which can gain fields. */
  readonly canGrow?: true;
}

const hex = (digits: string): Buffer => Buffer.from(digits, 'hex');
const text = (value: Json): Buffer => Buffer.from(value as string);
const uuid = (value: Json): Buffer => hex((value as string).replaceAll('-', ''));

/** Two's complement. */
function integer(size: number, value: Json | bigint): Buffer {
  const unsigned = BigInt.asUintN(8 * size, BigInt(value as string));
  return hex(unsigned.toString(16).padStart(2 * size, '0'));
}

function varint(value: bigint): Buffer {
  return integer(((value < 0n ? ~value : value).toString(2).length >> 3) + 1, value);
}

function decimal(value: Json): Buffer {
  const [mantissa = '', exponent = '0'] = String(value).split(/e/i);
  const [whole, fraction = ''] = mantissa.split('.');
  return Buffer.concat([integer(4, fraction.length - Number(exponent)), varint(BigInt(whole + fraction))]);
}

function floating(size: 4 | 8, value: Json): Buffer {
  const bytes = Buffer.alloc(size);
  if (size === 4) bytes.writeFloatBE(Number(value));
  else bytes.writeDoubleBE(Number(value));
  return bytes;
}

function inet(value: Json): Buffer {
  const address = value as string;
  if (!address.includes(':')) return Buffer.from(address.split('.').map(Number));
  const expand = (groups: string) => groups.replace(/(\w+):?/g, (_, group: string) => group.padStart(4, '0'));
  const [head = '', tail = ''] = address.split('::').map(expand);
  return hex(head.padEnd(32 - tail.length, '0') + tail);
}

const NATIVE = new Map<string, (value: Json) => Buffer>(
  Object.entries({
    ascii: text,
    bigint: (value: Json) => integer(8, value),
    blob: (value: Json) => hex((value as string).slice(2)),
    boolean: (value: Json) => Buffer.of(Number(value)),
    date: (value: Json) => integer(4, Number(value) + 2 ** 31),
    decimal,
    double: (value: Json) => floating(8, value),
    float: (value: Json) => floating(4, value),
    inet,
    int: (value: Json) => integer(4, value),
    smallint: (value: Json) => integer(2, value),
    text,
    time: (value: Json) => integer(8, value),
    timestamp: (value: Json) => integer(8, value),
    timeuuid: uuid,
    tinyint: (value: Json) => integer(1, value),
    uuid,
    varchar: text,
    varint: (value: Json) => varint(BigInt(value as string)),
  }),
);

/** A vector has no length prefixes for elements of these types. */
const PACKED = ['bigint', 'boolean', 'double', 'float', 'int', 'timestamp', 'timeuuid', 'uuid'];

/** A user-defined type as a keyspace's schema stores it. */
export interface UserType {
  readonly name: string;
  readonly fields: readonly { readonly type: KeyType }[];
}

/**
 * The type with each user-defined type replaced by the tuple of its fields. Undefined if it has a part that
 * no key can have, or names a type that is missing or contains itself.
 */
export function resolveKeyType(type: KeyType, userTypes: readonly UserType[]): KeyType | undefined {
  if (type.parts.length === 0 && NATIVE.has(type.name)) return type;
  const user = type.parts.length === 0 ? userTypes.find(({ name }) => name === type.name) : undefined;
  const others = userTypes.filter((one) => one !== user);
  const parts = (user?.fields.map((field) => field.type) ?? type.parts).map((part) =>
    resolveKeyType(part, others),
  );
  if (parts.length === 0 || !parts.every((part) => part !== undefined)) return undefined;
  return user === undefined ? { ...type, parts } : { name: 'tuple', parts, canGrow: true };
}

/** Whether the type, or any type nested in it, passes the test. */
export function containsKeyType(type: KeyType, test: (part: KeyType) => boolean): boolean {
  return test(type) || type.parts.some((part) => containsKeyType(part, test));
}

/** The type must come from `resolveKeyType`. */
export function keyBytes({ name, parts, dimension }: KeyType, value: Json): Buffer {
  const native = NATIVE.get(name);
  if (native !== undefined) return value === '' ? Buffer.alloc(0) : native(value);
  const [first, second] = parts as [KeyType, KeyType];
  if (name === 'frozen') return keyBytes(first, value);
  const elements = value as Json[];
  if (dimension !== undefined) {
    const all = elements.map((element) => keyBytes(first, element));
    return Buffer.concat(PACKED.includes(first.name) ? all : all.flatMap((one) => [vint(one.length), one]));
  }
  if (name === 'tuple') return Buffer.concat(parts.flatMap((part, index) => sized(part, elements[index])));
  const members = elements.flatMap((element) =>
    name === 'map'
      ? [...sized(first, (element as JsonObject).key), ...sized(second, (element as JsonObject).value)]
      : sized(first, element),
  );
  return Buffer.concat([integer(4, elements.length), ...members]);
}

function sized(type: KeyType, value: Json = null): Buffer[] {
  if (value === null) return [integer(4, -1)];
  const bytes = keyBytes(type, value);
  return [integer(4, bytes.length), bytes];
}

/** A partition key has at most 2 KiB, so two bytes hold any length. */
const vint = (length: number): Buffer => (length < 0x80 ? Buffer.of(length) : integer(2, 0x8000 | length));
