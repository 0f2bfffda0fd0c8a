/**
 * General-purpose types and utilities. The module knows no database concepts, and imports no other module.
 *
 * Most of it exists because the standard library is too slow or too lossy for a database that serves all
 * requests on one thread:
 *
 * - JSON: `JSON.parse` builds every value and rounds long integers. `json-text.ts` and `fields` read only the
 *   wanted members from the bytes, and `exact-json.ts` and `long-integers.ts` preserve digits.
 * - Long work: `steps.ts` writes it as a generator, which a caller runs to its end or interleaves with other
 *   requests. `sorting.ts` and `text-pieces.ts` build on that.
 * - Memory: `byte-slabs.ts`, `slots.ts` and `spread-map.ts` avoid pauses of V8's garbage collector and maps.
 * - Bytes: `byte-codec.ts` encodes the fields of stored and transmitted records. Hashes, a Bloom filter and a
 *   weighted cache are here too, and in `bson` the compression of MongoDB's time series.
 *
 * Read `assert.ts` first, then `byte-codec.ts` and `steps.ts`, which most other modules use.
 */

export { AssertionError, assert, unreachable } from './assert.ts';
export { BloomFilter } from './bloom-filter.ts';
export { isBucket, measurementsOf, type SeriesFields } from './bson/bucket.ts';
export { BsonError } from './bson/elements.ts';
export { ByteReader, ByteWriter } from './byte-codec.ts';
export { ByteSlabs } from './byte-slabs.ts';
export {
  asBuffer,
  compareBytes,
  copyBytes,
  latin1Bytes,
  prefixEnd,
  shortAsciiIn,
  unsharedBytes,
  writeShortAscii,
} from './bytes.ts';
export { crc32, crc32c, maskedCrc32c } from './checksums/crc.ts';
export {
  childOf,
  cloneJson,
  convertNumbers,
  doubleOf,
  fromInteger,
  integerOf,
  mapChildren,
  parseExact,
  plainScalar,
  restoreDigits,
  restoreMovedIntegers,
} from './exact-json.ts';
export { FieldExtractor } from './fields/field-extractor.ts';
export { isNumberAt, NumberReader, wordsOf } from './fields/number-reader.ts';
export { endOfPrintedNumber } from './fields/printed-numbers.ts';
export { Sieve, type SieveTerm, type TextSpan } from './fields/sieve.ts';
export type { ValueInterval } from './fields/value-test.ts';
export { addCounts, FINE_BOUNDS, Histogram, type HistogramSnapshot } from './histogram.ts';
export { unixMsOfDay, writeDigits, writeIsoTime } from './iso-time.ts';
export { isJsonObject, isNested, type Json, type JsonObject, NumberText, stringifyJson } from './json.ts';
export {
  behindSpace,
  endOfDecodedString,
  endOfScalar,
  endOfString,
  endOfValue,
  isNestedAt,
  MemberCursor,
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
  viewWithLongs,
} from './long-integers.ts';
export {
  beforeCopying,
  isMemoryTight,
  isSmallBudget,
  type MemoryBudget,
  memoryCap,
  PROCESS_BASE_BYTES,
  processMemory,
} from './memory-caps.ts';
export { fmix32, hashText, murmur3x64Hash128, murmur3x64Steps, murmur3x86Hash32 } from './murmur3.ts';
export { NAME_HASH_SEED, NameStack, nextNameHash } from './name-stack.ts';
export { nearestName } from './nearest-name.ts';
export type { BlobLocation, ObjectLocation, S3Keys, S3Location, WebIdentity } from './object-location.ts';
export { sameSecret } from './same-secret.ts';
export { ScratchBuffer } from './scratch-buffer.ts';
export { SerialQueue } from './serial-queue.ts';
export type { ClientRules, Settings } from './settings.ts';
export { Slots } from './slots.ts';
export { sortInTurns, sortNumberSteps, sortNumbersInTurns, sortSteps } from './sorting.ts';
export { SpreadMap } from './spread-map.ts';
export { LARGE_TEXT_BYTES, parseSteps, skimAhead, stringifySteps } from './steps/json-steps.ts';
export { isHeavy, memberSteps } from './steps/value-steps.ts';
export { detached, detachedParts, digestSteps, endOfPiece, isHigh, isLow } from './text-pieces.ts';
export { readValue, writeValue } from './value-codec.ts';
export { WeightedCache } from './weighted-cache.ts';
export {
  finish,
  finishInTurns,
  forEachSteps,
  isSteps,
  mapSteps,
  StepCounter,
  type Steps,
  WORK_PER_TURN,
  WORK_PER_UNIT,
  WorkBudget,
} from './work-budget.ts';
