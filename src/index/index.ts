/**
 * The inverted index: turns items into sorted entries, and stores those compactly.
 *
 * By default every path of every item is indexed, so one write makes many entries. An *index term* is a
 * path's 8-byte id followed by a value, encoded so that bytes sort as the values do. A *posting* pairs a term
 * with an item number. Equalities, ranges, prefixes and ORDER BY are then all scans over a range of terms.
 *
 * One store record per posting would be too costly, so `postings` works like a small LSM tree. The postings
 * of a batch of changes become one immutable, sorted *posting run* of packed blocks. A removal is a negative
 * posting, the index is the sum of its runs, and merging runs cancels the pairs.
 *
 * Long strings and large integers are encoded lossily, and a match on one must be checked against the item.
 *
 * `sorted` (MongoDB's indexes), `text` and `spatial` derive terms of their own; `vector` is an in-memory
 * graph. The module does no I/O: `partition` stores the blocks, and `scan` chooses what to read.
 *
 * Read `value-encoding.ts` first, then `indexer.ts` and `postings/posting-run.ts`.
 */
export { type ChargedTerms, changedTerms, TermCounter } from './charged-terms.ts';
export {
  type CompositeIndex,
  type CompositePart,
  compositeIndex,
  compositeValue,
  orderIn,
  placeBytesMax,
  placesOf,
  toldLength,
} from './composite.ts';
export { type IndexFigures, IndexTally, sumOfFigures } from './index-tally.ts';
export { compileIndexingPolicy, compileIndexRules, type Indexer, STEPPED_BYTES_MIN } from './indexer.ts';
export { NO_TERMS, type PackedTerms, type PathRange, packTerms, TermSearch } from './packed-terms.ts';
export {
  ARRAY_ELEMENT,
  DERIVED_NAME,
  GEOMETRY_CELLS,
  type PathSegment,
  type PathStep,
  pathId,
  SORT_KEYS,
  TEXT_LENGTH,
  TEXT_REPEATS,
  TEXT_WORDS,
} from './path-id.ts';
export { parseIndexPath } from './path-rules.ts';
export type { Coverage } from './path-tree.ts';
export { PostingBlock, type TermRange, type TermText, termBytes } from './postings/posting-block.ts';
export { PostingGatherer } from './postings/posting-gatherer.ts';
export { PostingMerge, type TermPart } from './postings/posting-merge.ts';
export {
  blocksWithin,
  decodeFences,
  encodeFences,
  estimateWithin,
  type Fences,
  RunBuilder,
  soleFence,
} from './postings/posting-run.ts';
export { type PostingRange, RunCursor } from './postings/run-cursor.ts';
export { RunMerger } from './postings/run-merger.ts';
export { numberIn } from './postings/signed-numbers.ts';
export { collationKeys } from './sorted/collation-keys.ts';
export {
  defineFilterLanguage,
  defineKeyDerivation,
  type FilterLanguage,
  filterLanguageOf,
  type ItemTest,
  type KeyDerivation,
} from './sorted/item-filters.ts';
export {
  ALL_KEYS,
  complementOf,
  intersectionOf,
  isPoint,
  type KeyIntervals,
  placeOfKey,
  pointOf,
  textAfter,
  unionOf,
} from './sorted/key-intervals.ts';
export {
  type Annotated,
  decodeSortKey,
  elementsOf,
  flipped,
  KEY_TAGS,
  SortKeyEncoder,
  TRAITS,
} from './sorted/sort-key.ts';
export {
  DERIVED_MEMBER,
  IRREGULAR,
  memberReader,
  SECTIONS,
  type SortedIndex,
  sortedIndex,
} from './sorted/sorted-index.ts';
export { byteLengthOf, bytesOfText, hasStrays, textWithStrays } from './sorted/stray-bytes.ts';
export { searchCells } from './spatial/cells.ts';
export { EARTH } from './spatial/earth.ts';
export { PLANE } from './spatial/plane.ts';
export {
  isShapeWithin,
  isShapeWithinSteps,
  shapeArea,
  shapeAreaSteps,
  shapeDistance,
  shapeDistanceSteps,
  shapesIntersect,
  shapesIntersectSteps,
} from './spatial/relations.ts';
export {
  type ParsedShape,
  parseShape,
  parseShapeSteps,
  readShapeSteps,
  type Shape,
} from './spatial/shape.ts';
export { anchoredText, Spellings } from './spellings.ts';
export { bm25Score } from './text/bm25.ts';
export { containsFuzzySteps } from './text/fuzzy-phrase.ts';
export { stopWordsOf } from './text/stop-words.ts';
export {
  type AnalyzedText,
  analyzePhraseSteps,
  analyzerFor,
  containsPhraseSteps,
  countWords,
  occurrenceSteps,
  type TextAnalyzer,
} from './text/text-analyzer.ts';
export { COUNT_MAX, countOfRepeats, repeatsRange } from './text/word-counts.ts';
export { partTerm } from './text/word-parts.ts';
export {
  decodeValues,
  entriesOfBlock,
  type IndexedValue,
  OPAQUE,
  type ValueBlock,
  ValueBlockBuilder,
} from './value-block.ts';
export { decodeIndexValue, encodeIndexValue, encodePlace, indexValueAt, isExact } from './value-encoding.ts';
export {
  allRange,
  definedRange,
  equalRange,
  type IndexedType,
  type IndexRange,
  intersectRanges,
  isEmptyRange,
  prefixRange,
  rangeAbove,
  rangeBelow,
  spellingsOf,
  typeRange,
} from './value-range.ts';
export type { GraphDirectory } from './vector/saved-graph.ts';
export { type StoredGraph, walkStoredGraph } from './vector/stored-walk.ts';
export { VectorCodec } from './vector/vector-codec.ts';
export { CLEAR_BEAM, CODES_PER_PLACE, GRAPH_MIN, VectorIndex } from './vector/vector-index.ts';
export type { VectorRule } from './vector/vector-rule.ts';
export { DIMENSIONS_MAX, isSimilarity, readVector, vectorScore } from './vector/vector-similarity.ts';
