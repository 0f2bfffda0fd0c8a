/** Splits a text into the terms that `$text` compares, as version 3 of MongoDB's text index does. */
import { stemmer as danish } from '@orama/stemmers/danish';
import { stemmer as dutch } from '@orama/stemmers/dutch';
import { stemmer as finnish } from '@orama/stemmers/finnish';
import { stemmer as french } from '@orama/stemmers/french';
import { stemmer as german } from '@orama/stemmers/german';
import { stemmer as hungarian } from '@orama/stemmers/hungarian';
import { stemmer as italian } from '@orama/stemmers/italian';
import { stemmer as norwegian } from '@orama/stemmers/norwegian';
import { stemmer as portuguese } from '@orama/stemmers/portuguese';
import { stemmer as romanian } from '@orama/stemmers/romanian';
import { stemmer as russian } from '@orama/stemmers/russian';
import { stemmer as spanish } from '@orama/stemmers/spanish';
import { stemmer as swedish } from '@orama/stemmers/swedish';
import { stemmer as turkish } from '@orama/stemmers/turkish';
import type { Steps } from '../../../base/index.ts';
import { analyzerFor, stopWordsOf } from '../../../index/index.ts';
import { fail, type MaybeValue, show } from '../bson/index.ts';
import { porterStemsOf, stemEnglish } from './english-stemmer.ts';
import { STOP_WORDS } from './text-stop-words.ts';

type Code = keyof typeof STOP_WORDS;

const LANGUAGES: Readonly<Record<Code, readonly [name: string, stem: (word: string) => string]>> = {
  da: ['danish', danish],
  nl: ['dutch', dutch],
  en: ['english', stemEnglish],
  fi: ['finnish', finnish],
  // This stemmer uses `H` as a marker, and deletes it in the end.
  fr: ['french', (word) => french(word.replaceAll('H', ' ')).replaceAll(' ', 'H')],
  de: ['german', german],
  hu: ['hungarian', hungarian],
  it: ['italian', italian],
  nb: ['norwegian', norwegian],
  pt: ['portuguese', portuguese],
  ro: ['romanian', romanian],
  ru: ['russian', russian],
  es: ['spanish', spanish],
  sv: ['swedish', swedish],
  tr: ['turkish', turkish],
};

const DELIMITERS =
  '\\p{Dash}\\p{Pattern_Syntax}\\p{Quotation_Mark}' +
  '\\p{Terminal_Punctuation}\\p{Sentence_Terminal}\\p{White_Space}';
const WORD = new RegExp(`[^${DELIMITERS}]+`, 'gu');
/** In English a plain apostrophe belongs to its word. */
const ENGLISH_WORD = new RegExp(`[^${DELIMITERS}]+(?:'[^${DELIMITERS}]+)*`, 'gu');
/**
 * Longer words are not stemmed: no language has them, and a stemmer's time grows faster than a word's length.
 */
const STEMMED_LENGTH_MAX = 128;
const STEMS_MAX = 50_000;

export interface Sensitivity {
  readonly keepsCase: boolean;
  readonly keepsMarks: boolean;
  readonly keepsStopWords?: boolean;
}

const withoutMarks = (text: string): string =>
  /^[ -~]*$/.test(text) ? text : text.normalize('NFD').replace(/\p{M}/gu, '');

class Language {
  readonly #code: Code;
  readonly #stopWords: ReadonlySet<string>;
  readonly #stems = new Map<string, string>();

  constructor(code: Code) {
    this.#code = code;
    this.#stopWords = new Set(STOP_WORDS[code].trim().split(/\s+/));
  }

  /**
   * As in MongoDB, diacritics go only after stemming, so `école` and `ecole` have different English stems.
   */
  termsOf(text: string, { keepsCase, keepsMarks, keepsStopWords }: Sensitivity): string[] {
    const isEnglish = this.#code === 'en';
    const terms: string[] = [];
    for (const word of text.match(isEnglish ? ENGLISH_WORD : WORD) ?? []) {
      const lower = this.#code === 'tr' ? word.toLocaleLowerCase('tr') : word.toLowerCase();
      if (!keepsStopWords && this.#stopWords.has(lower)) continue;
      const cased = keepsCase ? word : lower;
      const stem = this.#stemOf(isEnglish && cased.endsWith("'s") ? cased.slice(0, -2) : cased);
      terms.push(keepsMarks ? stem : withoutMarks(stem));
    }
    return terms;
  }

  #stemOf(word: string): string {
    if (word.length > STEMMED_LENGTH_MAX) return word;
    let stem = this.#stems.get(word);
    if (stem === undefined) {
      // A copy, since a slice would keep its whole text in memory.
      const own = Buffer.from(word).toString();
      stem = LANGUAGES[this.#code][1](own);
      if (this.#stems.size >= STEMS_MAX) this.#stems.clear();
      this.#stems.set(own, stem);
    }
    return stem;
  }
}

const languages = new Map<Code, Language>();

const codeOf = (name: string): Code | undefined =>
  (Object.keys(LANGUAGES) as Code[]).find((code) => code === name || LANGUAGES[code][0] === name);

export const isTextLanguage = (name: string): boolean =>
  name.toLowerCase() === 'none' || codeOf(name.toLowerCase()) !== undefined;

/** Splits a text into stems without stop words. The language is a name, a code or `none`. */
export function termsIn(language: MaybeValue, sensitivity: Sensitivity): (text: string) => string[] {
  const name = typeof language === 'string' ? language.toLowerCase() : '';
  if (name === 'none') return (text) => (text.match(WORD) ?? []).map((word) => folded(word, sensitivity));
  const code =
    codeOf(name) ?? fail('BadValue', `unsupported language: ${show(language)} for text index version 3`);
  const known = languages.get(code) ?? new Language(code);
  languages.set(code, known);
  return (text) => known.termsOf(text, sensitivity);
}

/** The characters of a text that one step splits into terms. */
const PIECE_LENGTH = 2_048;
const WORD_END = new RegExp(`(?!')[${DELIMITERS}]`, 'gu');

/** Passes the terms of a text to `take`, and yields between the pieces of a long one. */
export function* termSteps(
  text: string,
  termsOf: (text: string) => string[],
  take: (term: string) => void,
): Steps<void> {
  for (let from = 0; from < text.length;) {
    if (from > 0) yield;
    WORD_END.lastIndex = from + PIECE_LENGTH;
    const to = WORD_END.exec(text)?.index ?? text.length;
    for (const term of termsOf(text.slice(from, to))) take(term);
    from = to;
  }
}

export function folded(text: string, { keepsCase, keepsMarks }: Sensitivity): string {
  const cased = keepsCase ? text : text.toLowerCase();
  return keepsMarks ? cased : withoutMarks(cased);
}

export const INSENSITIVE: Sensitivity = { keepsCase: false, keepsMarks: false };
let unindexedStems: ReadonlySet<string> | undefined;

/**
 * The prefixes and terms to look up in the engine's English index to find every form of the search's words.
 */
export function indexedFormsOf(search: string): { prefixes: string[]; terms: string[] } {
  // The engine removes diacritics before it stems.
  const forms = [search, withoutMarks(search)].flatMap(termsIn('en', INSENSITIVE)).map(porterStemsOf);
  return {
    prefixes: [...new Set(forms.map(({ prefix }) => prefix))],
    terms: [...new Set(forms.flatMap(({ terms }) => terms))],
  };
}

/**
 * Whether the engine's English index finds every document that has a word of the search. It may not: that
 * index drops more stop words than MongoDB does, and holds no symbols.
 */
export function isIndexedText(search: string): boolean {
  const termsOf = termsIn('en', INSENSITIVE);
  unindexedStems ??= new Set([...stopWordsOf('en')].flatMap(termsOf));
  return (search.match(ENGLISH_WORD) ?? []).every((word) => {
    const [term] = termsOf(word);
    if (term === undefined) return true;
    // The engine splits `order_id`, and finds it by its first part.
    const [first] = analyzerFor('en').analyze(withoutMarks(word));
    return first !== undefined && !unindexedStems?.has(first) && !unindexedStems?.has(term);
  });
}
