/**
 * Full-text and vector functions. A text is analyzed in the language of its property, and vectors are
 * compared by the distance function of theirs. The container's policies set both, so these functions are told
 * which property they are called with. Without a policy they use defaults; indexes only make them faster.
 */
import { finish, type Json, type Steps } from '../../base/index.ts';
import {
  type AnalyzedText,
  analyzePhraseSteps,
  analyzerFor,
  bm25Score,
  containsFuzzySteps,
  containsPhraseSteps,
  countWords,
  occurrenceSteps,
  readVector,
  type TextAnalyzer,
  vectorScore,
} from '../../index/index.ts';
import type { VectorEmbedding } from '../../resource/index.ts';
import type { Value } from '../../scan/index.ts';
import { type DocumentPath, isSamePath } from '../binder/document-path.ts';
import type { QueryEnvironment } from '../eval/environment.ts';
import {
  type BuiltInFunction,
  type EnvironmentFunction,
  type FunctionFamily,
  lengthOf,
  type OptionsOperand,
  stable,
} from './built-in-function.ts';
import { searchPhrasesOf } from './search-phrase.ts';
import { checkBruteForce, optionsProblem, vectorOptionsReader } from './vector-options.ts';

/** The analyzer that the container's policy sets for the property. */
export function analyzerAt(
  { search }: Pick<QueryEnvironment, 'search'>,
  path: DocumentPath | undefined,
): TextAnalyzer {
  const property = path && search.textPaths.find((each) => isSamePath(each.path, path));
  return analyzerFor(property?.language ?? search.defaultLanguage, property?.analysis);
}

/** The container's vector embedding policy for the path. */
export function embeddingAt(
  { search }: Pick<QueryEnvironment, 'search'>,
  path: DocumentPath | undefined,
): VectorEmbedding | undefined {
  return path && search.embeddings.find((each) => isSamePath(each.path, path));
}

/** Memoizes `prepare` for the latest environment, and so runs it once per execution. */
function perEnvironment<T>(
  prepare: (environment: QueryEnvironment) => T,
): (environment: QueryEnvironment) => T {
  let last: { readonly environment: QueryEnvironment; readonly prepared: T } | undefined;
  return (environment) => {
    if (last?.environment !== environment) last = { environment, prepared: prepare(environment) };
    return last.prepared;
  };
}

/** The analyzed phrases cached for one call site. Usually every row has the same few. */
const PHRASES_MAX = 64;

/** Reads texts and phrases in the language of one property. */
class PropertyReader {
  readonly analyzer: TextAnalyzer;
  readonly #phrases = new Map<string, AnalyzedText>();

  constructor(analyzer: TextAnalyzer) {
    this.analyzer = analyzer;
  }

  *phrase(text: string): Steps<AnalyzedText> {
    let phrase = this.#phrases.get(text);
    if (phrase === undefined) {
      if (this.#phrases.size >= PHRASES_MAX) this.#phrases.clear();
      phrase = yield* analyzePhraseSteps(this.analyzer, text);
      this.#phrases.set(text, phrase);
    }
    return phrase;
  }
}

/** The effort of analyzing one character. */
const EFFORT_OF_CHARACTER = 2;

/** Defines a function whose first operand is a property's text. */
function textFunction(
  signature: string,
  about: string,
  evaluate: (
    text: AnalyzedText,
    reader: PropertyReader,
    operands: readonly Value[],
    raw: string,
  ) => Steps<Value>,
): BuiltInFunction {
  return stable(signature, about, ({ paths }) => {
    const readerOf = perEnvironment((environment) => new PropertyReader(analyzerAt(environment, paths[0])));
    const atOnce = (environment: QueryEnvironment, text: Value, ...operands: Value[]) => {
      if (typeof text !== 'string') return undefined;
      const reader = readerOf(environment);
      return finish(evaluate(reader.analyzer.analyze(text), reader, operands, text));
    };
    return Object.assign(atOnce, {
      long: {
        effort: (_: QueryEnvironment, ...texts: Value[]) => EFFORT_OF_CHARACTER * lengthOf(...texts),
        *steps(environment: QueryEnvironment, text: Value, ...operands: Value[]): Steps<Value> {
          if (typeof text !== 'string') return undefined;
          const reader = readerOf(environment);
          const terms = yield* reader.analyzer.analyzeSteps(text);
          yield;
          return yield* evaluate(terms, reader, operands, text);
        },
      },
    });
  });
}

function asTexts(operands: readonly Value[]): readonly string[] | undefined {
  return operands.every((operand) => typeof operand === 'string') ? operands : undefined;
}

/** `isAny`: one of the phrases is enough. */
function containing(isAny: boolean): Parameters<typeof textFunction>[2] {
  return function* (text, reader, operands, raw) {
    const phrases = searchPhrasesOf(operands);
    if (phrases === undefined) return undefined;
    for (const { term, distance } of phrases) {
      const finding =
        distance > 0
          ? containsFuzzySteps(reader.analyzer, { text: raw, phrase: term }, distance)
          : containsPhraseSteps(text, yield* reader.phrase(term));
      if ((yield* finding) === isAny) return isAny;
    }
    return !isAny;
  };
}

const [containsAll, containsAny] = [containing(false), containing(true)];

// biome-ignore lint/correctness/useYield: functions of texts are steps; this one is done at once
function* wordCount(text: AnalyzedText): Steps<Value> {
  return countWords(text);
}

/** `_FullTextScore(text, phrases, documentCount, wordCount, hitCounts)`: see `TextStatistics`. */
function* score(text: AnalyzedText, reader: PropertyReader, operands: readonly Value[]): Steps<Value> {
  const [given, documentCount, wordCount, hitCounts] = operands;
  const phrases = Array.isArray(given) ? asTexts(given) : undefined;
  if (phrases === undefined || typeof documentCount !== 'number' || typeof wordCount !== 'number')
    return undefined;
  if (!isNumbers(hitCounts) || hitCounts.length !== phrases.length) return undefined;
  const occurrences: number[] = [];
  for (const phrase of phrases) occurrences.push(yield* occurrenceSteps(text, yield* reader.phrase(phrase)));
  const all = { documentCount, wordCount, hitCounts };
  const found = bm25Score({ wordCount: countWords(text), occurrences }, all);
  // A caller can pass impossible statistics, which may give NaN or Infinity.
  return Number.isFinite(found) ? found : undefined;
}

function isNumbers(value: Json | undefined): value is number[] {
  return Array.isArray(value) && value.every((element) => typeof element === 'number');
}

const vectorDistance: EnvironmentFunction['bind'] = ({ paths }) => {
  const embeddingOf = perEnvironment(
    (environment) => embeddingAt(environment, paths[0]) ?? embeddingAt(environment, paths[1]),
  );
  const optionsOf = vectorOptionsReader();
  const hasBruteForce = paths.length > 2;
  const hasOptions = paths.length > 3;
  return (environment, first, second, bruteForce, given) => {
    checkBruteForce(bruteForce);
    const embedding = embeddingOf(environment);
    const { distanceFunction } = optionsOf(given, embedding);
    if ((hasBruteForce && bruteForce === undefined) || (hasOptions && given === undefined)) return undefined;
    const a = readVector(first);
    const b = readVector(second);
    if (a === undefined || b === undefined) return undefined;
    if (embedding !== undefined && a.length !== embedding.dimensions) return undefined;
    return vectorScore(a, b, distanceFunction);
  };
};

const VECTOR_OPTIONS: OptionsOperand = { place: 3, problemOf: optionsProblem, code: 'SC2213' };

/** Names that start with `_` are internal: they appear in the rewritten queries of client plans. */
export const FULL_TEXT_FUNCTIONS: FunctionFamily = {
  title: 'Full text',
  functions: [
    textFunction('FULLTEXTCONTAINS(text, phrase)', 'true when the text contains the phrase', containsAll),
    textFunction(
      'FULLTEXTCONTAINSALL(text, phrase, ...)',
      'true when the text contains all phrases',
      containsAll,
    ),
    textFunction(
      'FULLTEXTCONTAINSANY(text, phrase, ...)',
      'true when the text contains any phrase',
      containsAny,
    ),
    textFunction(
      '_FULLTEXTSCORE(text, phrases, documentCount, wordCount, hitCounts)',
      'how well the text answers the phrases, by statistics of all texts',
      score,
    ),
    textFunction('_FULLTEXTWORDCOUNT(text)', 'number of words', wordCount),
  ],
};

export const VECTOR_FUNCTIONS: FunctionFamily = {
  title: 'Vectors',
  functions: [
    stable(
      'VECTORDISTANCE(vector, vector[, bruteForce[, options]])',
      'similarity or distance, by the distance function of the property or the options',
      vectorDistance,
    ),
    stable(
      '_VECTORSCORE(vector, vector[, bruteForce[, options]])',
      'the same; in an order it takes ASC and DESC, of which VECTORDISTANCE takes neither',
      vectorDistance,
    ),
  ].map((found) => ({ ...found, options: VECTOR_OPTIONS })),
};
