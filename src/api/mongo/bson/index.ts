/**
 * BSON values: their order, their encodings, and the JSON items that store MongoDB documents in the engine.
 */

export { byteLengthOf } from '../../../index/index.ts';
export { Collation, expandCollation, parseCollation } from './collation.ts';
export { compareStrings, compareValues, identicalSteps, isIdentical, keyOf, rankOf } from './compare.ts';
export { Decimal128, type Rounding } from './decimal128.ts';
export {
  DEPTH_MAX,
  type DecodeBudget,
  decodeCommand,
  decodeDocument,
  decodeStatement,
  decodeSteps,
  STEP_BYTES,
} from './decode.ts';
export { receiveDocument, receiveSteps } from './document-transcoder.ts';
export { bsonSize, bsonSizeSteps, encodeDocument, encodeSteps, heapSize, noteHeapSize } from './encode.ts';
export {
  extendedJsonSteps,
  extendedTextSteps,
  parseExtendedJson,
  parseExtendedSteps,
  show,
  toExtendedJson,
  toFileText,
  toTypedText,
} from './extended-json.ts';
export type { ArraySlice, FieldSelection } from './field-selection.ts';
export {
  ANNOTATION,
  annotationOf,
  checkStorable,
  fieldName,
  fromItem,
  fromItemSteps,
  fromItemText,
  fromParsedItemSteps,
  fromProperties,
  isSystemNameAt,
  itemIdOf,
  itemName,
  itemPath,
  jsonOf,
  jsonSteps,
  readFields,
  toItem,
  toItemBytes,
  toItemSteps,
  toItemText,
  toProperties,
  withTimestamps,
} from './item-mapping.ts';
export { transcodeItem, transcodeItemSteps } from './item-transcoder.ts';
export { CODES, type CodeName, fail, MongoError, unsupported } from './mongo-error.ts';
export { ReceivedDocument } from './received-document.ts';
export {
  Binary,
  BsonSymbol,
  Code,
  DateTime,
  DbPointer,
  type Doc,
  doc,
  double,
  firstName,
  fitsInt64,
  isDoc,
  isIndex,
  isInt32,
  isNullish,
  isNumeric,
  isTruthy,
  type Literal,
  MAX_KEY,
  Marker,
  type MaybeValue,
  MIN_KEY,
  type Numeric,
  ObjectId,
  RawDocument,
  Regex,
  ScopedCode,
  Timestamp,
  type TypeName,
  toNumber,
  typeName,
  typeNamed,
  UNDEFINED,
  type Value,
  valueAtPath,
  WholeDouble,
  wholeNumber,
  withPath,
} from './values.ts';
