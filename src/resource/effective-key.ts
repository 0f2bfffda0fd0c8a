import { assert, murmur3x64Hash128, murmur3x86Hash32, writeShortAscii } from '../base/index.ts';
import { completeKey, completeKeyOrPrefix } from './partition-key.ts';
import type {
  EffectivePartitionKey,
  EpkRange,
  KeyComponent,
  PartitionKey,
  PartitionKeyDefinition,
  Throughput,
} from './types.ts';

/**
 * Effective partition keys: the position of a partition key in its container's key space. These are the
 * published hash functions, bit for bit, because clients compute them too to route their requests.
 *
 * Version 1 keys have the hosted service's form. The JavaScript client omits a number's last group if it is
 * `00`; its shorter text sorts between the same neighbours, so ranges made from it hold the same items.
 */

/** V1 hashes and stores this many UTF-16 units of a string, and at most this many bytes of them. */
const V1_STRING_MAX = 100;

/** One hash's share of a V2 key, in hex digits; the low 126 of its 128 bits are used. */
const V2_HEX_LENGTH = 32;

const enumerable = { undefined: 0x00, null: 0x01, false: 0x02, true: 0x03 } as const;
const TYPE_NUMBER = 0x05;
const TYPE_STRING = 0x08;

/** One scratch space for all keys: a component is at most 2048 bytes, plus its frame. */
const scratch = Buffer.alloc(2048 + 16);

/**
 * The effective partition key of a full key.
 * @throws DatabaseError `PartitionKeyMismatch` on wrong arity, `BadRequest` on a component that is too long.
 */
export function effectivePartitionKey(
  definition: PartitionKeyDefinition,
  key: PartitionKey,
): EffectivePartitionKey {
  const complete = completeKey(definition, key);
  if (definition.version === 1) return complete[0] === undefined ? hashOfNoKey() : hashV1(complete[0]);
  if (complete.length === 1) return hashV2(complete[0]);
  return complete.map(hashV2).join('');
}

/**
 * The range that holds exactly the items of a full key, or of all keys with a prefix (hierarchical keys
 * only).
 * @throws DatabaseError as `effectivePartitionKey`.
 */
export function partitionKeyRange(definition: PartitionKeyDefinition, keyOrPrefix: PartitionKey): EpkRange {
  const key = completeKeyOrPrefix(definition, keyOrPrefix);
  if (key.length === definition.paths.length) return pointRange(effectivePartitionKey(definition, key));
  const min = key.map(hashV2).join('');
  // A hash starts with at most 3F, so every key with this prefix sorts below the prefix plus FF.
  return { min, max: `${min}FF` };
}

/**
 * The range of one key: [epk, epk + '00'). No other key sorts in between, because none of a container's keys
 * is the start of another (V2 keys have one length; V1 numbers and strings mark their end), and the bound
 * stays plain hex.
 */
export function pointRange(key: EffectivePartitionKey): EpkRange {
  return { min: key, max: `${key}00` };
}

function hashV2(component: KeyComponent): string {
  const [h1, h1Low, h2, h2Low] = murmur3x64Hash128(scratch.subarray(0, writeHashInput(component, 0xff)));
  // The top two bits are cleared to keep every key below 'FF', the end of the space.
  spellWord(h2 & 0x3fffffff, 0);
  spellWord(h2Low, 8);
  spellWord(h1, 16);
  spellWord(h1Low, 24);
  return String.fromCharCode(...digits);
}

/** The character codes of a hash. Spelling them here spares every request two native calls. */
const digits = Array.from({ length: 32 }, () => 0);

function spellWord(word: number, from: number): void {
  for (let at = 0; at < 8; at++)
    digits[from + at] = '0123456789ABCDEF'.charCodeAt((word >>> (28 - 4 * at)) & 15);
}

let noKeyHash: string | undefined;

/** The effective key of every item in a container without a partition key. */
function hashOfNoKey(): string {
  noKeyHash ??= hashV1(undefined);
  return noKeyHash;
}

function hashV1(component: KeyComponent): string {
  const value = typeof component === 'string' ? component.slice(0, V1_STRING_MAX) : component;
  const hash = murmur3x86Hash32(scratch.subarray(0, writeHashInput(value, 0x00)));
  let end = writeOrderedNumber(hash, 0);
  if (typeof value === 'string') end = writeOrderedString(value, end);
  else if (typeof value === 'number') end = writeOrderedNumber(value, end);
  else scratch[end++] = typeByte(value);
  return scratch.toString('hex', 0, end).toUpperCase();
}

function typeByte(value: null | boolean | undefined): number {
  if (value === undefined) return enumerable.undefined;
  if (value === null) return enumerable.null;
  return value ? enumerable.true : enumerable.false;
}

/** Fills `scratch` with what is hashed for one component and returns its length. */
function writeHashInput(component: KeyComponent, stringEnd: number): number {
  if (typeof component === 'string') {
    scratch[0] = TYPE_STRING;
    const end = 1 + (writeShortAscii(scratch, 1, component) ? component.length : scratch.write(component, 1));
    scratch[end] = stringEnd;
    return end + 1;
  }
  if (typeof component === 'number') {
    scratch[0] = TYPE_NUMBER;
    return scratch.writeDoubleLE(component, 1);
  }
  scratch[0] = typeByte(component);
  return 1;
}

const pattern = new DataView(new ArrayBuffer(8));

/** Memory-comparable form of a double, in groups of seven bits after the first byte. */
function writeOrderedNumber(value: number, start: number): number {
  pattern.setFloat64(0, value);
  const bits = pattern.getBigUint64(0);
  const ordered = bits >> 63n === 0n ? bits ^ (1n << 63n) : BigInt.asUintN(64, -bits);
  let end = start;
  scratch[end++] = TYPE_NUMBER;
  scratch[end++] = Number(ordered >> 56n);
  let rest = BigInt.asUintN(64, ordered << 8n);
  do {
    const group = Number(rest >> 57n) << 1;
    rest = BigInt.asUintN(64, rest << 7n);
    // The low bit of a group tells that more non-zero bits follow.
    scratch[end++] = rest === 0n ? group : group | 1;
  } while (rest !== 0n);
  return end;
}

function writeOrderedString(value: string, start: number): number {
  const bytes = Buffer.from(value);
  const isShort = bytes.length <= V1_STRING_MAX;
  let end = start;
  scratch[end++] = TYPE_STRING;
  for (const byte of isShort ? bytes : bytes.subarray(0, V1_STRING_MAX + 1)) {
    scratch[end++] = byte === 0xff ? byte : byte + 1;
  }
  if (isShort) scratch[end++] = 0;
  return end;
}

/** The most request units per second that one range serves. A higher rate needs more ranges. */
const RATE_PER_RANGE_MAX = 10_000;
/** The rate per range for a new container with a manual rate above that limit, which leaves room to grow. */
const MANUAL_PER_RANGE = 6_000;

/**
 * The ranges that a new container starts with: equal shares of the key space, complete and without gaps.
 * Undefined throughput means that the container shares its database's: one range.
 */
export function initialRanges(
  definition: PartitionKeyDefinition,
  throughput: Throughput | undefined,
): EpkRange[] {
  const count = initialRangeCount(throughput);
  const bounds = [
    '',
    ...Array.from({ length: count - 1 }, (_, index) => bound(definition, index + 1, count)),
    'FF',
  ];
  return Array.from({ length: count }, (_, index) => ({
    min: bounds[index] ?? '',
    max: bounds[index + 1] ?? 'FF',
  }));
}

/** The number of ranges that a new container gets. */
export function initialRangeCount(throughput: Throughput | undefined): number {
  if (throughput === undefined) return 1;
  if (throughput.kind === 'autoscale')
    return Math.max(1, Math.ceil(throughput.maxThroughput / RATE_PER_RANGE_MAX));
  const { throughput: rate } = throughput;
  return rate <= RATE_PER_RANGE_MAX ? 1 : Math.ceil(rate / MANUAL_PER_RANGE);
}

/** How many ranges a container needs for a rate, in request units per second. */
export function rangesNeeded(rate: number): number {
  return Math.max(1, Math.ceil(rate / RATE_PER_RANGE_MAX));
}

/** The key in the middle of a range, where it can be cut in two; undefined when there is none. */
export function middleOf(definition: PartitionKeyDefinition, { min, max }: EpkRange): string | undefined {
  return definition.version === 1 ? middleOfV1(min, max) : middleOfV2(min, max, definition.paths.length);
}

function middleOfV1(min: string, max: string): string | undefined {
  const [from, to] = [firstHashFrom(min), firstHashFrom(max)];
  const middle = Math.floor((from + to) / 2);
  return middle > from ? boundV1(middle) : undefined;
}

/** The lowest hash whose keys sort at or after `key`; 2^32 if there is none. */
function firstHashFrom(key: string): number {
  let [low, high] = [0, 2 ** 32];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (boundV1(middle) >= key) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Repeated halving may split within the first level of a hierarchical key, but never within a full key. */
function middleOfV2(min: string, max: string, levels: number): string | undefined {
  const digits = V2_HEX_LENGTH * levels;
  const from = BigInt(`0x${min.padEnd(digits, '0')}`);
  const to = max === 'FF' ? 1n << BigInt(4 * digits - 2) : BigInt(`0x${max.padEnd(digits, '0')}`);
  const middle = ((from + to) / 2n).toString(16).toUpperCase().padStart(digits, '0');
  const short = middle.slice(0, V2_HEX_LENGTH);
  if (short > min) return short;
  return middle > min ? middle : undefined;
}

function boundV1(hash: number): string {
  return scratch.toString('hex', 0, writeOrderedNumber(hash, 0)).toUpperCase();
}

function bound(definition: PartitionKeyDefinition, index: number, count: number): string {
  assert(index > 0 && index < count, 'a bound lies inside the key space');
  if (definition.version === 1) return boundV1(Math.floor((0xffffffff * index) / count));
  const keyMax = (1n << 126n) - 1n;
  return ((keyMax * BigInt(index)) / BigInt(count)).toString(16).toUpperCase().padStart(V2_HEX_LENGTH, '0');
}
