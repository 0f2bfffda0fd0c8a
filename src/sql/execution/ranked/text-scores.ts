/**
 * Computes BM25 scores from the full-text index, which holds each text's words, their frequencies and its
 * length. That is enough for single words. For a phrase, only the texts that have all its words are read.
 */
import { finish, isJsonObject, type Json, type Steps } from '../../../base/index.ts';
import {
  type AnalyzedText,
  allRange,
  analyzePhraseSteps,
  bm25Score,
  COUNT_MAX,
  countOfRepeats,
  decodeIndexValue,
  entriesOfBlock,
  equalRange,
  occurrenceSteps,
  repeatsRange,
  TEXT_LENGTH,
  TEXT_REPEATS,
  type TextAnalyzer,
} from '../../../index/index.ts';
import {
  type Gathered,
  type IndexedPath,
  indexedPath,
  rankOf,
  type SourceItem,
  VALUES_PER_LOAD,
  type ValueRange,
  valueBlocks,
} from '../../../scan/index.ts';
import type { DocumentPath } from '../../binder/document-path.ts';
import type { TextSearch } from '../../binder/ranking.ts';
import { analyzerAt } from '../../functions/search-functions.ts';
import { soughtWords } from '../../planner/search-access.ts';
import type { Execution } from '../execution.ts';
import { parseItemSteps } from '../item-reader.ts';

const CHUNK = 1_024;

/**
 * The score of each candidate; undefined if the index cannot provide them, or reading the items is cheaper.
 * Here `isExact` means that every candidate is a row, whichever words it has.
 */
export async function scoresFromIndex(
  execution: Execution,
  texts: TextSearch,
  { numbers, isExact, isConfined }: Gathered,
): Promise<Float64Array | undefined> {
  const { source } = execution;
  const { property } = texts.words;
  const length = indexedPath([...property, TEXT_LENGTH]);
  const repeats = indexedPath([...property, TEXT_REPEATS]);
  const isCovered = [length, repeats].every(({ segments }) => source.indexer.coverage(segments).indexed);
  // Candidates that still need filtering are loaded anyway.
  if (!isExact || !isConfined || !isCovered) return undefined;
  const { atMost } = source.estimate({ pathId: length.id, range: allRange() });
  if (atMost > numbers.length * VALUES_PER_LOAD) return undefined;
  const all = statisticsOf(execution, texts);
  const analyzer = analyzerAt(execution.frame.environment, property);
  const sought = await execution.inTurns(soughtPhraseSteps(execution, texts, analyzer));
  if (all === undefined || all.hitCounts.length !== sought?.length) return undefined;
  const lengths = new Uint32Array(numbers.length);
  await eachPlace(execution, numbers, { path: length, range: allRange() }, (place, value) => {
    lengths[place] = Number(decodeIndexValue(value));
  });
  const counts = await countsOf(execution, texts, { repeats, numbers, sought, analyzer });
  const scores = new Float64Array(numbers.length);
  for (let place = 0; place < numbers.length; place++) {
    const occurrences = counts.map((own) => own[place] as number);
    scores[place] = bm25Score({ wordCount: lengths[place] as number, occurrences }, all);
    if (place % CHUNK === 0) await execution.meter.worked(CHUNK);
  }
  return scores;
}

/** The global BM25 statistics that the query passes; undefined if they are malformed. */
function statisticsOf({ frame }: Execution, { statistics }: TextSearch) {
  const [documentCount, wordCount, hitCounts] = statistics.map((each) => each(frame));
  if (typeof documentCount !== 'number' || typeof wordCount !== 'number') return undefined;
  if (!Array.isArray(hitCounts)) return undefined;
  const hits = hitCounts.filter((hit) => typeof hit === 'number');
  return hits.length < hitCounts.length ? undefined : { documentCount, wordCount, hitCounts: hits };
}

interface SoughtPhrase {
  /** The phrase's words, with undefined in place of each stop word. */
  readonly phrase: AnalyzedText;
  /** The words to look up in the index. */
  readonly words: readonly string[];
}

/** Undefined if a phrase is not a string, a word's entry is lossy, or every phrase needs the texts anyway. */
function* soughtPhraseSteps(
  { frame }: Execution,
  { words }: TextSearch,
  analyzer: TextAnalyzer,
): Steps<SoughtPhrase[] | undefined> {
  const sought: SoughtPhrase[] = [];
  for (const each of words.phrases) {
    const text = each(frame);
    if (typeof text !== 'string') return undefined;
    const phrase = yield* analyzePhraseSteps(analyzer, text);
    const own = soughtWords(phrase);
    for (const word of own) if (!equalRange(word).exact) return undefined;
    sought.push({ phrase, words: own });
  }
  return sought.some(({ phrase }) => phrase.length <= 1) ? sought : undefined;
}

interface CountedTexts {
  readonly repeats: IndexedPath;
  readonly numbers: Float64Array;
  readonly sought: readonly SoughtPhrase[];
  readonly analyzer: TextAnalyzer;
}

/** For each phrase, its number of occurrences in each text. */
async function countsOf(
  execution: Execution,
  texts: TextSearch,
  counted: CountedTexts,
): Promise<readonly Uint32Array[]> {
  const { repeats, numbers, sought } = counted;
  const { path } = texts.words;
  const unsure = new Uint8Array(numbers.length);
  const counts: Uint32Array[] = [];
  for (const { phrase, words } of sought) {
    const own = new Uint32Array(numbers.length);
    counts.push(own);
    for (const word of words) {
      await eachPlace(execution, numbers, { path, range: equalRange(word) }, (place) => {
        own[place] = (own[place] as number) + 1;
      });
    }
    if (phrase.length > 1) {
      // A text with all the words may contain the phrase, so it must be read.
      for (let place = 0; place < own.length; place++) {
        if (own[place] === words.length) unsure[place] = 1;
        else own[place] = 0;
      }
      continue;
    }
    for (const word of words) {
      await eachPlace(execution, numbers, { path: repeats, range: repeatsRange(word) }, (place, value) => {
        const count = countOfRepeats(value);
        own[place] = count;
        if (count === COUNT_MAX) unsure[place] = 1;
      });
    }
  }
  await readCounts(execution, texts.words.property, counted, unsure, counts);
  return counts;
}

/** Items up to this size, in bytes, are tokenized without yielding. */
const AT_ONCE_MAX = 16_384;
/** Tokenizing this many bytes costs as much as evaluating one typical item. */
const READ_LIKE_AN_ITEM = 256;

/** Counts the occurrences of each phrase in an item's text. */
function* countSteps(
  item: SourceItem,
  property: DocumentPath,
  { sought, analyzer }: CountedTexts,
  note: (which: number, count: number) => void,
): Steps<void> {
  const value = valueAt(yield* parseItemSteps(item), property);
  if (typeof value !== 'string') return;
  const terms = yield* analyzer.analyzeSteps(value);
  for (const [which, { phrase }] of sought.entries()) note(which, yield* occurrenceSteps(terms, phrase));
}

/** Loads the `unsure` texts, and counts the phrases in them. */
async function readCounts(
  execution: Execution,
  property: DocumentPath,
  texts: CountedTexts,
  unsure: Uint8Array,
  counts: readonly Uint32Array[],
): Promise<void> {
  let chunk: number[] = [];
  const read = async () => {
    const items = await execution.load(chunk.map((place) => texts.numbers[place] as number));
    for (const [index, place] of chunk.entries()) {
      for (const own of counts) own[place] = 0;
      const item = items[index];
      if (item === undefined) continue;
      const { length } = item.text;
      const steps = countSteps(item, property, texts, (which, count) => {
        (counts[which] as Uint32Array)[place] = count;
      });
      if (length > AT_ONCE_MAX) await execution.inTurns(steps);
      else finish(steps);
      await execution.pacing.worked(length / READ_LIKE_AN_ITEM);
    }
    chunk = [];
  };
  for (let place = unsure.indexOf(1); place >= 0; place = unsure.indexOf(1, place + 1)) {
    chunk.push(place);
    if (chunk.length >= execution.pacing.chunkMax) await read();
  }
  if (chunk.length > 0) await read();
}

function valueAt(item: Json, path: DocumentPath): Json | undefined {
  let value: Json | undefined = item;
  for (const name of path) {
    if (!isJsonObject(value) || !Object.hasOwn(value, name)) return undefined;
    value = value[name];
  }
  return value;
}

/**
 * Visits each index entry that belongs to one of `numbers`, and passes that number's position in the list.
 */
async function eachPlace(
  { source, meter }: Execution,
  numbers: Float64Array,
  { path, range }: { readonly path: IndexedPath; readonly range: ValueRange },
  visit: (place: number, value: Buffer) => void,
): Promise<void> {
  for await (const block of valueBlocks({ source, meter }, { pathId: path.id, range })) {
    for (const { value, numbers: found } of entriesOfBlock(block)) {
      let place = -1;
      for (const number of found) {
        place = rankOf(numbers, number, place + 1);
        if (numbers[place] === number) visit(place, value);
        else place--;
      }
    }
  }
}
