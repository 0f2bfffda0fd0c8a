/**
 * Turns a text into its search terms: words in lower case, without stop words, and stemmed. Stored texts and
 * queries must use the same analyser. Indexes hold its output, so a change to any step requires rebuilding
 * them.
 */
import { finish, lazyPackage, StepCounter, type Steps, WeightedCache } from '../../base/index.ts';
import type { FullTextLanguage, TextAnalysis } from '../../resource/index.ts';
import { type StopList, stopWordsOf } from './stop-words.ts';
import { WORD_LENGTH_MAX, wordsByPieces } from './words.ts';

/** A text's terms by position; undefined where a stop word stood, so that phrases keep their distances. */
export type AnalyzedText = readonly (string | undefined)[];

const stemmerOf = (language: string) =>
  lazyPackage<{ stemmer(word: string): string }>(`@orama/stemmers/${language}`);

const STEMMERS: Readonly<Record<FullTextLanguage, ReturnType<typeof stemmerOf>>> = {
  en: stemmerOf('english'),
  de: stemmerOf('german'),
  es: stemmerOf('spanish'),
  fr: stemmerOf('french'),
  it: stemmerOf('italian'),
  pt: stemmerOf('portuguese'),
};

const HAS_LETTER = /\p{L}/u;
/** Elided articles and pronouns, such as `l'`, which are stripped from the start of a word. */
const ELISIONS: Readonly<Partial<Record<FullTextLanguage, RegExp>>> = {
  fr: /^(?:[cdjlmnst]|qu|jusqu|lorsqu|puisqu|quoiqu)'/,
  it: /^(?:[cdlmstv]|un|gl|all|dall|dell|nell|sull|quell|quest|bell)'/,
};
/** The size of the cache of stems. Most texts use a vocabulary of a few tens of thousands of words. */
const STEMS_MAX = 50_000;
/** The size of the cache of analyzed texts: one row analyzes the same few properties several times. */
const RECENT_TEXTS = 4;

export class TextAnalyzer {
  readonly #stopWords: ReadonlySet<string>;
  readonly #stem: (word: string) => string;
  readonly #elision: RegExp | undefined;
  readonly #terms = new Map<string, string | undefined>();
  readonly #recent: { readonly text: string; readonly terms: AnalyzedText }[] = [];
  #oldest = 0;
  /** Gives the words at the same positions, without stemming them. */
  readonly unstemmed: TextAnalyzer;

  constructor(
    language: FullTextLanguage,
    stopList: StopList = language,
    analysis?: TextAnalysis,
    stems = analysis?.stems !== false,
  ) {
    this.unstemmed = stems ? new TextAnalyzer(language, stopList, analysis, false) : this;
    this.#stopWords = stopWordsOf(stopList, analysis);
    this.#stem = stems ? STEMMERS[language]().stemmer : (word) => word;
    this.#elision = ELISIONS[language];
  }

  /** The text's terms; the array is shared and must not be changed. */
  analyze(text: string): AnalyzedText {
    return finish(this.analyzeSteps(text));
  }

  /** Like `analyze`, but yields between the pieces of a long text. The result is cached for `analyze`. */
  *analyzeSteps(text: string): Steps<AnalyzedText> {
    for (const known of this.#recent) if (known.text === text) return known.terms;
    const terms: (string | undefined)[] = [];
    for (const words of wordsByPieces(text)) {
      for (const word of words) terms.push(this.#termOf(word));
      yield;
    }
    this.#recent[this.#oldest] = { text, terms };
    this.#oldest = (this.#oldest + 1) % RECENT_TEXTS;
    return terms;
  }

  #termOf(given: string): string | undefined {
    const cut = given.slice(0, WORD_LENGTH_MAX);
    if (this.#terms.has(cut)) return this.#terms.get(cut);
    // Copy the word: as a slice, it would keep its whole text alive in V8.
    const word = Buffer.from(cut, 'utf16le').toString('utf16le');
    const term = this.#makeTerm(word);
    if (this.#terms.size >= STEMS_MAX) this.#terms.clear();
    this.#terms.set(word, term);
    return term;
  }

  #makeTerm(given: string): string | undefined {
    const whole = given.replaceAll('’', "'");
    const word = this.#elision === undefined ? whole : whole.replace(this.#elision, '');
    if (this.#stopWords.has(word)) return undefined;
    const base = word.endsWith("'s") ? word.slice(0, -2) : word;
    if (!HAS_LETTER.test(base)) return base;
    return this.#stem(base);
  }
}

const analyzers = new WeightedCache<string, TextAnalyzer>(64);

/** All containers with the same settings share one analyser, and its caches. */
export function analyzerFor(
  language: FullTextLanguage,
  analysis?: TextAnalysis,
  stopList: StopList = language,
): TextAnalyzer {
  const name = analysis === undefined ? stopList : JSON.stringify([stopList, analysis]);
  const analyzer = analyzers.get(name) ?? new TextAnalyzer(language, stopList, analysis);
  analyzers.set(name, analyzer, 1);
  return analyzer;
}

/** The number of terms, without stop words. */
export function countWords(terms: AnalyzedText): number {
  let count = 0;
  for (const term of terms) if (term !== undefined) count++;
  return count;
}

/** The words compared between two yields. */
const COMPARED_PER_STEP = 131_072;

/**
 * Analyzes a search phrase. A match needs its words in order, with the same gaps for stop words. The result
 * is empty, and matches nothing, if the phrase has only stop words or no word at all.
 */
export function analyzePhrase(analyzer: TextAnalyzer, phrase: string): AnalyzedText {
  return withoutEnds(analyzer.analyze(phrase));
}

/** Like `analyzePhrase`, but yields between steps. */
export function* analyzePhraseSteps(analyzer: TextAnalyzer, phrase: string): Steps<AnalyzedText> {
  return withoutEnds(yield* analyzer.analyzeSteps(phrase));
}

function withoutEnds(terms: AnalyzedText): AnalyzedText {
  const first = terms.findIndex((term) => term !== undefined);
  if (first < 0) return [];
  return terms.slice(first, terms.findLastIndex((term) => term !== undefined) + 1);
}

/** How often the phrase occurs in the text; occurrences may overlap. */
export function countOccurrences(text: AnalyzedText, phrase: AnalyzedText): number {
  return finish(occurrenceSteps(text, phrase));
}

export function containsPhrase(text: AnalyzedText, phrase: AnalyzedText): boolean {
  return finish(containsPhraseSteps(text, phrase));
}

export function* containsPhraseSteps(text: AnalyzedText, phrase: AnalyzedText): Steps<boolean> {
  return (yield* occurrenceSteps(text, phrase, 1)) > 0;
}

/**
 * Counts occurrences up to `most`. It yields, since a long phrase is slow in a text that repeats its start.
 */
export function* occurrenceSteps(
  text: AnalyzedText,
  phrase: AnalyzedText,
  most = Number.POSITIVE_INFINITY,
): Steps<number> {
  const [first] = phrase;
  if (first === undefined) return 0;
  const compared = new StepCounter(COMPARED_PER_STEP);
  const last = text.length - phrase.length;
  let count = 0;
  let seen = 0;
  while (seen <= last && count < most) {
    const place = text.indexOf(first, seen);
    if (place < 0 || place > last) break;
    const length = commonLength(text, phrase, place);
    if (length === phrase.length) count++;
    compared.add(place + length - seen);
    if (compared.isDue()) yield;
    seen = place + 1;
  }
  // Count the rest of the scan too, because the caller may search a long text for another phrase next.
  compared.add(text.length - seen);
  if (compared.isDue()) yield;
  return count;
}

/** The length of the phrase's prefix that matches at `place`. The phrase must fit into the text there. */
function commonLength(text: AnalyzedText, phrase: AnalyzedText, place: number): number {
  for (let i = 1; i < phrase.length; i++) {
    const wanted = phrase[i];
    // A stop word in the phrase matches any word.
    if (wanted !== undefined && text[place + i] !== wanted) return i;
  }
  return phrase.length;
}
