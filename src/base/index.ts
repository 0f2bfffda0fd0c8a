/** General-purpose types and utilities, with no database logic. */
export { AssertionError, assert, unreachable } from './assert.ts';
export { BloomFilter } from './bloom-filter.ts';
export { ByteReader, ByteWriter } from './byte-codec.ts';
export { ByteSlabs } from './byte-slabs.ts';
export { asBuffer, compareBytes, copyBytes, latin1Bytes, prefixEnd, writeShortAscii } from './bytes.ts';
export { crc32c, maskedCrc32c } from './crc32c.ts';
export {
  childOf,
  cloneJson,
  convertNumbers,
  doubleOf,
  fromInteger,
  integerOf,
  mapChildren,
  parseExact,
  restoreDigits,
  restoreMovedIntegers,
} from './exact-json.ts';
export { FieldExtractor } from './fields/field-extractor.ts';
export { addCounts, FINE_BOUNDS, Histogram, type HistogramSnapshot } from './histogram.ts';
export { unixMsOfDay, writeDigits, writeIsoTime } from './iso-time.ts';
export { isJsonObject, type Json, type JsonObject, stringifyJson } from './json.ts';
export {
  behindSpace,
  endOfScalar,
  endOfString,
  endOfValue,
  isNestedAt,
  spells,
  valueIn,
} from './json-text.ts';
export { lazyPackage } from './lazy-package.ts';
export { type Logger, type LogLevel, loggerOf } from './logger.ts';
export {
  compareNumeric,
  integerOfNumber,
  isLong,
  isNumeric,
  isSharedDouble,
  numberOfInteger,
  numberOfText,
  parseWithLongs,
  rounded,
  stringifyWithLongs,
} from './long-integers.ts';
export { fmix32, hashText, murmur3x64Hash128, murmur3x86Hash32 } from './murmur3.ts';
export { NAME_HASH_SEED, NameStack, nextNameHash } from './name-stack.ts';
export type { ObjectLocation } from './object-location.ts';
export { sameSecret } from './same-secret.ts';
export { ScratchBuffer } from './scratch-buffer.ts';
export { SerialQueue } from './serial-queue.ts';
export type { Settings } from './settings.ts';
export { Slots } from './slots.ts';
export { sortInTurns, sortNumbersInTurns, sortSteps } from './sorting.ts';
export { SpreadMap } from './spread-map.ts';
export { finish, finishInTurns, StepCounter, type Steps } from './steps.ts';
export { detached, detachedParts, digestSteps, endOfPiece, isHigh, isLow } from './text-pieces.ts';
export { WeightedCache } from './weighted-cache.ts';
