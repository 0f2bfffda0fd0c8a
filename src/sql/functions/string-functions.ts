/**
 * The string functions of the query language; `STRING_FUNCTIONS` at the end lists them.
 *
 * A query must not block the event loop, and one call on a string of megabytes could. So most functions have
 * two forms with the same result: a plain one that runs at once, and a generator (`steps`) that yields
 * between pieces of the work. `effort` estimates a call's cost, in units of about one character visited, or
 * 50 ns. The evaluator runs the plain form if that is small, and otherwise the generator.
 *
 * - `pure` and `prepared` define a plain form, and `withLong` adds the generator and the estimate.
 * - `stepwise` defines only the generator, which a cheap call runs to its end.
 * - `withEffort` adds only the estimate to a call that cannot be divided, so that the query yields between
 *   such calls.
 *
 * `detached` copies a small substring, which would otherwise keep its whole source in memory.
 */
import { detached, detachedParts, type Steps } from '../../base/index.ts';
import { lastPlaceSteps, placeSteps, searchEffort } from '../../regex/index.ts';
import type { Value } from '../../scan/index.ts';
import {
  allOf,
  anyOf,
  type BuiltInFunction,
  copyingEffort,
  type Evaluate,
  type FunctionFamily,
  isWholeNumber,
  joined,
  lastPrepared,
  lengthOf,
  prepared,
  pure,
  stepwise,
  TEXT_LENGTH_MAX,
  withEffort,
  withLong,
} from './built-in-function.ts';
import { changedSteps, reversed, reversedSteps, trimmedSteps } from './long-texts.ts';

/** Longest text that REPLICATE makes, in UTF-16 units. */
const REPLICATED_LENGTH_MAX = 10_000;

/**
 * Changes case character by character, as the service does: `ß` has no one-character upper case and stays as
 * it is, and a sigma has the same lower case in every position.
 */
function lowered(text: string): string {
  const lower = text.toLowerCase();
  return lower.length === text.length && !text.includes('Σ') ? lower : mapCharacters(text, 'toLowerCase');
}

function raised(text: string): string {
  const upper = text.toUpperCase();
  return upper.length === text.length ? upper : mapCharacters(text, 'toUpperCase');
}

function mapCharacters(text: string, change: 'toLowerCase' | 'toUpperCase'): string {
  let mapped = '';
  for (const character of text) {
    const changed = character[change]();
    mapped += changed.length === character.length ? changed : character;
  }
  return mapped;
}

/** Defines UPPER or LOWER. */
function ofCase(name: string, about: string, change: (text: string) => string): BuiltInFunction {
  return withLong(ofText(name, about, change), {
    effort: caseEffort,
    *steps(text) {
      return typeof text === 'string' ? yield* changedSteps(text, change) : undefined;
    },
  });
}

/** Twice the length: a string whose length changes with its case needs a second pass, by character. */
function caseEffort(...texts: Value[]): number {
  return 2 * lengthOf(...texts);
}

function ofText(name: string, about: string, evaluate: (text: string) => Value): BuiltInFunction {
  return pure(`${name}(text)`, about, (text) => (typeof text === 'string' ? evaluate(text) : undefined));
}

/** A substring test: its plain form, its form that yields if it needs one, and its cost estimate. */
interface Search {
  readonly atOnce: (text: string, part: string) => boolean;
  readonly steps?: (text: string, part: string) => Steps<boolean>;
  readonly effort: (text: string, part: string) => number;
}

const CONTAINS: Search = {
  atOnce: (text, part) => text.includes(part),
  *steps(text, part) {
    return (yield* placeSteps(text, part)) >= 0;
  },
  effort: searchEffort,
};

/** A test that compares the part only once. */
function comparing(atOnce: Search['atOnce']): Search {
  return { atOnce, effort: (_, part) => copyingEffort(part) };
}

function* foundSteps({ atOnce, steps }: Search, text: string, part: string): Steps<boolean> {
  return steps === undefined ? atOnce(text, part) : yield* steps(text, part);
}

/** (text, part[, ignoreCase]): undefined unless both are texts and the flag, when given, is boolean. */
function ofTwoTexts(name: string, about: string, search: Search): BuiltInFunction {
  const found = prepared(`${name}(text, part[, ignoreCase])`, about, () => {
    const lowerPart = lastPrepared(lowered);
    return (...operands) => {
      const [text, part, ignoreCase] = operands;
      if (typeof text !== 'string' || typeof part !== 'string') return undefined;
      if (operands.length < 3 || ignoreCase === false) return search.atOnce(text, part);
      return ignoreCase === true ? search.atOnce(lowered(text), lowerPart(part)) : undefined;
    };
  });
  return withLong(found, {
    effort(text, part, ignoreCase) {
      if (typeof text !== 'string' || typeof part !== 'string') return 0;
      return search.effort(text, part) + (ignoreCase === true ? caseEffort(text, part) : 0);
    },
    *steps(...operands) {
      const [text, part, ignoreCase] = operands;
      if (typeof text !== 'string' || typeof part !== 'string') return undefined;
      if (operands.length < 3 || ignoreCase === false) return yield* foundSteps(search, text, part);
      if (ignoreCase !== true) return undefined;
      const lowerText = yield* changedSteps(text, lowered);
      return yield* foundSteps(search, lowerText, yield* changedSteps(part, lowered));
    },
  });
}

/** Defines a test of whether the text contains any, or all, of the parts. */
function ofParts(
  name: string,
  about: string,
  combine: typeof anyOf,
  change: (text: string) => string,
): BuiltInFunction {
  const found = pure(`${name}(text, part, ...)`, about, (text, ...parts) => {
    const searched = typeof text === 'string' ? change(text) : undefined;
    return combine(parts, (part) =>
      searched === undefined || typeof part !== 'string' ? undefined : searched.includes(change(part)),
    );
  });
  return withLong(found, {
    effort(text, ...parts) {
      if (typeof text !== 'string') return 0;
      let effort = caseEffort(text, ...parts);
      for (const part of parts) if (typeof part === 'string') effort += searchEffort(text, part);
      return effort;
    },
    *steps(text, ...parts) {
      const searched = typeof text === 'string' ? yield* changedSteps(text, change) : undefined;
      const answers: Value[] = [];
      for (const part of parts) {
        const isText = searched !== undefined && typeof part === 'string';
        answers.push(
          isText ? (yield* placeSteps(searched, yield* changedSteps(part, change))) >= 0 : undefined,
        );
      }
      return combine(answers, (answer) => answer);
    },
  });
}

const asIs = (text: string): string => text;

function concat(...operands: Value[]): Value {
  return operands.every((operand) => typeof operand === 'string') ? joined(operands) : undefined;
}

function* indexOf(...operands: Value[]): Steps<Value> {
  const [text, part, start] = operands;
  if (typeof text !== 'string' || typeof part !== 'string') return undefined;
  if (operands.length < 3) return yield* placeSteps(text, part);
  return isWholeNumber(start) ? yield* placeSteps(text, part, start) : undefined;
}

/** With `end`, the match must end at or before that index. */
function* lastIndexOf(...operands: Value[]): Steps<Value> {
  const [text, part, end] = operands;
  if (typeof text !== 'string' || typeof part !== 'string') return undefined;
  if (operands.length < 3)
    return part === '' ? Math.max(0, text.length - 1) : yield* lastPlaceSteps(text, part);
  if (!isWholeNumber(end)) return undefined;
  const from = end - part.length + 1;
  return from < 0 ? -1 : yield* lastPlaceSteps(text, part, from);
}

/** The effort of a substring search. */
function placeEffort(text: Value, part: Value): number {
  return typeof text === 'string' && typeof part === 'string' ? searchEffort(text, part) : 0;
}

function substring(text: Value, start: Value, length: Value): Value {
  if (typeof text !== 'string' || typeof start !== 'number' || typeof length !== 'number') return undefined;
  if (text === '') return '';
  if (!isWholeNumber(start) || !isWholeNumber(length)) return undefined;
  return start < 0 || length <= 0 ? '' : detached(text.slice(start, start + length), text);
}

function right(text: Value, length: Value): Value {
  if (typeof text !== 'string' || !isWholeNumber(length)) return undefined;
  return length <= 0 ? '' : detached(text.slice(-length), text);
}

/** Copying up to this many characters is not charged any effort. */
const SHORT_PIECE = 1_024;

/** Defines a substring function, which copies at most as many characters as its last operand says. */
function cutting(signature: string, about: string, evaluate: Evaluate): BuiltInFunction {
  return withEffort(pure(signature, about, evaluate), (text, start, length = start) =>
    typeof length === 'number' && length > SHORT_PIECE ? Math.min(copyingEffort(text), length / 64) : 0,
  );
}

/** For a part up to this length, the native search is always fast. */
const NATIVE_PART_MAX = 4;

/** Splits the text at each occurrence of `part`, which must not be empty. */
function* splitSteps(text: string, part: string): Steps<string[]> {
  if (searchEffort(text, part) + text.length < PIECE) return text.split(part);
  const parts: string[] = [];
  // Each search for a long part builds a table of it; that is affordable once per occurrence.
  for (let from = 0; ;) {
    const place =
      part.length <= NATIVE_PART_MAX ? text.indexOf(part, from) : yield* placeSteps(text, part, from);
    parts.push(place < 0 ? text.slice(from) : text.slice(from, place));
    if (place < 0) return parts;
    from = place + part.length;
    if (parts.length % PIECE === 0) yield;
  }
}

function* replaceAll(text: Value, find: Value, replacement: Value): Steps<Value> {
  if (typeof text !== 'string' || typeof find !== 'string' || typeof replacement !== 'string')
    return undefined;
  if (find === '') return undefined;
  const parts = yield* splitSteps(text, find);
  const length = text.length + (parts.length - 1) * (replacement.length - find.length);
  return length > TEXT_LENGTH_MAX ? undefined : yield* joinedSteps(parts, replacement);
}

/** Includes the longest possible result, because a call of little effort is not charged for memory either. */
function replaceEffort(text: Value, find: Value, replacement: Value): number {
  const placesMax = lengthOf(text) / Math.max(1, lengthOf(find));
  return lengthOf(text, find, replacement) + placesMax * copyingEffort(replacement);
}

function* joinedSteps(texts: readonly string[], separator: string): Steps<string> {
  if (texts.length <= PIECE) return texts.join(separator);
  const pieces: string[] = [];
  for (let from = 0; from < texts.length; from += PIECE) {
    pieces.push(texts.slice(from, from + PIECE).join(separator));
    yield;
  }
  return pieces.join(separator);
}

function replicate(text: Value, times: Value): Value {
  if (typeof text !== 'string' || !isWholeNumber(times) || times < 0) return undefined;
  return text.length * times > REPLICATED_LENGTH_MAX ? undefined : text.repeat(text === '' ? 0 : times);
}

function* stringJoin(array: Value, separator: Value): Steps<Value> {
  if (!Array.isArray(array) || typeof separator !== 'string') return undefined;
  let length = Math.max(0, array.length - 1) * separator.length;
  for (let i = 0; i < array.length; i++) {
    const element = array[i];
    if (typeof element !== 'string') return undefined;
    length += element.length;
    if (i % PIECE === PIECE - 1) yield;
  }
  return length > TEXT_LENGTH_MAX ? undefined : yield* joinedSteps(array as string[], separator);
}

function* stringSplit(text: Value, separator: Value): Steps<Value> {
  if (typeof text !== 'string' || typeof separator !== 'string') return undefined;
  if (separator === '') return [text];
  return yield* detachedParts(yield* splitSteps(text, separator), text, separator.length);
}

/**
 * Defines a function that returns the text before or after an occurrence of the part; undefined without one.
 */
function sideOf(
  name: string,
  about: string,
  find: (text: string, part: string) => Steps<number>,
  isBefore: boolean,
): BuiltInFunction {
  return stepwise(`${name}(text, part)`, about, {
    effort: placeEffort,
    *steps(text, part) {
      if (typeof text !== 'string' || typeof part !== 'string') return undefined;
      const place = yield* find(text, part);
      if (place < 0) return undefined;
      return detached(isBefore ? text.slice(0, place) : text.slice(place + part.length), text);
    },
  });
}

/** Defines a function that trims white space, or the given characters, from the chosen ends. */
function trimming(name: string, about: string, ends: { start: boolean; end: boolean }): BuiltInFunction {
  return stepwise(`${name}(text[, characters])`, about, {
    effort: lengthOf,
    *steps(...operands) {
      const [text, characters] = operands;
      if (typeof text !== 'string') return undefined;
      if (operands.length < 2) {
        if (!ends.end) return detached(text.trimStart(), text);
        return detached(ends.start ? text.trim() : text.trimEnd(), text);
      }
      if (typeof characters !== 'string') return undefined;
      const set = new Set<string>();
      yield* changedSteps(characters, (piece) => {
        for (const character of piece) set.add(character);
        return '';
      });
      return detached(yield* trimmedSteps(text, set, ends), text);
    },
  });
}

/** The characters, or strings, processed between two yields. */
const PIECE = 4_096;

/** Positions and lengths count UTF-16 units from 0; comparisons are ordinal. */
export const STRING_FUNCTIONS: FunctionFamily = {
  title: 'Strings',
  functions: [
    withEffort(pure('CONCAT(text, text, ...)', 'concatenates strings', concat), copyingEffort),
    ofTwoTexts('CONTAINS', 'true when the text contains the part', CONTAINS),
    ofParts('CONTAINS_ALL_CI', 'true when the text contains all parts, ignoring case', allOf, lowered),
    ofParts('CONTAINS_ALL_CS', 'true when the text contains all parts', allOf, asIs),
    ofParts('CONTAINS_ANY_CI', 'true when the text contains any part, ignoring case', anyOf, lowered),
    ofParts('CONTAINS_ANY_CS', 'true when the text contains any part', anyOf, asIs),
    ofTwoTexts(
      'ENDSWITH',
      'true when the text ends with the part',
      comparing((text, part) => text.endsWith(part)),
    ),
    stepwise('INDEX_OF(text, part[, start])', 'position of the first occurrence, or -1', {
      effort: placeEffort,
      steps: indexOf,
    }),
    stepwise('LASTINDEXOF(text, part[, end])', 'position of the last occurrence before or at `end`, or -1', {
      effort: placeEffort,
      steps: lastIndexOf,
    }),
    sideOf('LASTSUBSTRINGAFTER', 'the text after the last occurrence', lastPlaceSteps, false),
    sideOf('LASTSUBSTRINGBEFORE', 'the text before the last occurrence', lastPlaceSteps, true),
    cutting('LEFT(text, length)', 'the first characters', (text, length) => substring(text, 0, length)),
    ofText('LENGTH', 'number of UTF-16 units', (text) => text.length),
    ofCase('LOWER', 'in lower case', lowered),
    trimming('LTRIM', 'without white space, or the characters, at the start', { start: true, end: false }),
    stepwise(
      'REPLACE(text, find, replacement)',
      'with all occurrences replaced; `undefined` when `find` is empty',
      { effort: replaceEffort, steps: replaceAll },
    ),
    pure('REPLICATE(text, times)', 'repeated; `undefined` above 10,000 characters', replicate),
    withLong(ofText('REVERSE', 'backwards', reversed), {
      effort: caseEffort,
      *steps(text) {
        return typeof text === 'string' ? yield* reversedSteps(text) : undefined;
      },
    }),
    cutting('RIGHT(text, length)', 'the last characters', right),
    trimming('RTRIM', 'without white space, or the characters, at the end', { start: false, end: true }),
    ofTwoTexts(
      'STARTSWITH',
      'true when the text starts with the part',
      comparing((text, part) => text.startsWith(part)),
    ),
    ofTwoTexts(
      'STRINGEQUALS',
      'true when they are the same',
      comparing((text, part) => text === part),
    ),
    stepwise('STRINGJOIN(array, separator)', 'joins the strings of an array', {
      effort: (array, separator) => lengthOf(array, separator) + lengthOf(array) * copyingEffort(separator),
      steps: stringJoin,
    }),
    stepwise('STRINGSPLIT(text, separator)', 'an array of the texts between separators', {
      effort: lengthOf,
      steps: stringSplit,
    }),
    cutting(
      'SUBSTRING(text, start, length)',
      '`length` characters from `start`; empty if there are none',
      substring,
    ),
    sideOf('SUBSTRINGAFTER', 'the text after the first occurrence', placeSteps, false),
    sideOf('SUBSTRINGBEFORE', 'the text before the first occurrence', placeSteps, true),
    trimming('TRIM', 'without white space, or the characters, at both ends', { start: true, end: true }),
    ofCase('UPPER', 'in upper case', raised),
  ],
};
