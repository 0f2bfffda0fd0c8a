/** Compares, measures and serializes values of a megabyte and more, in steps that can yield. */
import {
  digestSteps,
  endOfPiece,
  finish,
  isJsonObject,
  isNested,
  type Json,
  type JsonObject,
  StepCounter,
  type Steps,
  sortSteps,
  stringifyWithLongs,
} from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { canonicalText, deepEqual, VALUE_DEPTH_MAX, type Value } from '../../scan/index.ts';
import { MEMBER_BYTES, PLACE_BYTES, SHELL_BYTES, sizeOf } from '../execution/query-memory.ts';
import { namesAtHand, namesOf, PIECE } from './long-objects.ts';
import { EFFORT_AT_ONCE } from './long-work.ts';

/** Strings are processed natively, so this many characters cost as much as one element. */
const CHARACTERS_LIKE_ELEMENT = 16;
/** The cost of comparing, serializing or hashing one element, in the unit of `EFFORT_AT_ONCE`. */
const EFFORT_OF_ELEMENT = 4;

/** The number of nodes in a value, with strings weighted by length. Counting stops above `most`. */
function weightUpTo(most: number, value: Value): number {
  if (typeof value === 'string') return 1 + value.length / CHARACTERS_LIKE_ELEMENT;
  if (!isNested(value)) return 1;
  let weight = 1;
  if (Array.isArray(value)) {
    for (const element of value) {
      if (weight > most) break;
      weight += weightUpTo(most - weight, element);
    }
    return weight;
  }
  const names = namesAtHand(value);
  if (names !== undefined && names.length > most) return names.length;
  for (const name in value) {
    if (weight > most) break;
    weight += name.length / CHARACTERS_LIKE_ELEMENT + weightUpTo(most - weight, value[name]);
  }
  return weight;
}

/** The effort of one pass over a value. Above `EFFORT_AT_ONCE` the result is only a lower bound. */
export function effortOf(value: Value): number {
  if (!isNested(value)) return typeof value === 'string' ? value.length / CHARACTERS_LIKE_ELEMENT : 0;
  return EFFORT_OF_ELEMENT * weightUpTo(EFFORT_AT_ONCE / EFFORT_OF_ELEMENT, value);
}

/** Weighs the children of a large value, to tell which of them are large too and when to yield. */
class Parts {
  #weight = 0;

  /** Whether the child is large enough to be processed in steps itself. */
  isLong(part: Json): boolean {
    const weight = weightUpTo(PIECE, part);
    this.#weight += weight;
    return weight > PIECE;
  }

  /** Whether it is time to yield. Returning true resets the count. */
  isDue(): boolean {
    if (this.#weight < PIECE) return false;
    this.#weight = 0;
    return true;
  }
}

/** Like `deepEqual`, but yields between steps. */
export function* equalSteps(a: Json, b: Json): Steps<boolean> {
  if (a === b) return true;
  const parts = new Parts();
  if (Array.isArray(a) && Array.isArray(b)) {
    if (a.length !== b.length) return false;
    for (let i = 0; i < a.length; i++) {
      const [x, y] = [a[i] as Json, b[i] as Json];
      if (!(parts.isLong(x) ? yield* equalSteps(x, y) : deepEqual(x, y))) return false;
      if (parts.isDue()) yield;
    }
    return true;
  }
  if (!isJsonObject(a) || !isJsonObject(b)) return deepEqual(a, b);
  const names = namesOf(a);
  yield;
  if (names.length !== namesOf(b).length) return false;
  for (const name of names) {
    if (!Object.hasOwn(b, name)) return false;
    const [x, y] = [a[name] as Json, b[name] as Json];
    if (!(parts.isLong(x) ? yield* equalSteps(x, y) : deepEqual(x, y))) return false;
    if (parts.isDue()) yield;
  }
  return true;
}

/** Like `sizeOf`, but yields between steps. */
export function* sizeSteps(value: Json): Steps<number> {
  if (!isNested(value)) return sizeOf(value);
  const parts = new Parts();
  let size = SHELL_BYTES;
  if (Array.isArray(value)) {
    for (const element of value) {
      size += PLACE_BYTES + (parts.isLong(element) ? yield* sizeSteps(element) : sizeOf(element));
      if (parts.isDue()) yield;
    }
    return size;
  }
  for (const name of namesOf(value)) {
    const member = value[name] as Json;
    size += MEMBER_BYTES + (parts.isLong(member) ? yield* sizeSteps(member) : sizeOf(member));
    if (parts.isDue()) yield;
  }
  return size;
}

/**
 * The maximum length of a row, or of a value in it, as JSON. Two items of the maximum 2 MB fit, for a row
 * that holds an item and its sort key. The limit also bounds the time to measure a row, which cannot yield.
 */
const JSON_LENGTH_MAX = 4_456_448;

/**
 * A value that refers to one large string a thousand times is small in memory, but huge as JSON.
 * @throws DatabaseError `BadRequest` for a row that is too long.
 */
export function checkRowLength(length: number): void {
  if (length <= JSON_LENGTH_MAX) return;
  const message = `A row, or a value in it, is too large: it has more than ${JSON_LENGTH_MAX} characters.`;
  throw new DatabaseError('BadRequest', message);
}

/** Adds up the lengths of a JSON text's parts, at every depth, before they are concatenated. */
class TextMeter {
  #length = 0;

  /** Returns `part`. @throws DatabaseError as `checkRowLength`. */
  add(part: string): string {
    this.#length += part.length;
    checkRowLength(this.#length);
    return part;
  }
}

/** As `canonicalText`. @throws DatabaseError as `checkRowLength`. */
export function* canonicalSteps(value: Json): Steps<string> {
  return yield* textOf(value, true, new TextMeter());
}

/** A short string that only equal values share. @throws DatabaseError as `checkRowLength`. */
export function* identitySteps(value: Json): Steps<string> {
  return yield* compactSteps(yield* canonicalSteps(value));
}

export const IDENTITY_LENGTH_MAX = 64;

/** The text or, if it is long, its digest. */
export function* compactSteps(text: string): Steps<string> {
  if (text.length <= IDENTITY_LENGTH_MAX) return text;
  return `#${(yield* digestSteps(text)).digest('base64')}`;
}

/** As `JSON.stringify`. @throws DatabaseError as `checkRowLength`. */
export function* jsonSteps(value: Json): Steps<string> {
  return yield* textOf(value, false, new TextMeter());
}

/** The characters of a string that are serialized between two yields. */
const CHARACTERS_PER_TURN = CHARACTERS_LIKE_ELEMENT * EFFORT_AT_ONCE;

/** Like `JSON.stringify` of a string, but yields between steps. */
function* quotedSteps(text: string, meter: TextMeter): Steps<string> {
  const pieces: string[] = [];
  for (let from = 0; from < text.length;) {
    const end = endOfPiece(text, from, CHARACTERS_PER_TURN);
    pieces.push(meter.add(JSON.stringify(text.slice(from, end)).slice(1, -1)));
    from = end;
    yield;
  }
  return `"${pieces.join('')}"`;
}

function* textOf(value: Json, isCanonical: boolean, meter: TextMeter): Steps<string> {
  const whole = (part: Json) => meter.add(isCanonical ? canonicalText(part) : stringifyWithLongs(part));
  if (typeof value === 'string' && value.length > CHARACTERS_PER_TURN)
    return yield* quotedSteps(value, meter);
  if (!isNested(value)) return whole(value);
  const text = new TextInPieces();
  const parts = new Parts();
  if (Array.isArray(value)) {
    for (const element of value) {
      text.add(parts.isLong(element) ? yield* textOf(element, isCanonical, meter) : whole(element));
      if (!parts.isDue()) continue;
      text.join();
      yield;
    }
    const elements = text.whole();
    yield;
    return `[${elements}]`;
  }
  const names = isCanonical
    ? yield* sortSteps([...namesOf(value)], (a, b) => (a < b ? -1 : 1), PIECE)
    : namesOf(value);
  yield;
  for (const name of names) {
    const member = value[name] as Json;
    const written = parts.isLong(member) ? yield* textOf(member, isCanonical, meter) : whole(member);
    text.add(`${meter.add(JSON.stringify(name))}:${written}`);
    if (!parts.isDue()) continue;
    text.join();
    yield;
  }
  const members = text.whole();
  yield;
  return `{${members}}`;
}

/**
 * Builds a comma-separated list. It joins its small strings early, because many live strings lengthen garbage
 * collection pauses.
 */
class TextInPieces {
  readonly #pieces: string[] = [];
  #texts: string[] = [];

  add(text: string): void {
    this.#texts.push(text);
  }

  join(): void {
    if (this.#texts.length === 0) return;
    this.#pieces.push(this.#texts.join(','));
    this.#texts = [];
  }

  whole(): string {
    this.join();
    return this.#pieces.join(',');
  }
}

function* membersOf(nested: JsonObject): Iterable<Json> {
  for (const name of namesOf(nested)) yield nested[name] as Json;
}

/** Whether a value is nested deeper than values may be. */
export function isTooDeep(value: Json): boolean {
  return !finish(plainParts(value, () => undefined));
}

/** The nodes visited between two yields. */
const PARTS_PER_TURN = 8_192;

/** Calls `look` for every scalar in a value. Stops and returns false if the value is nested too deeply. */
export function* plainParts(value: Json, look: (part: Json) => void): Steps<boolean> {
  const steps = new StepCounter(PARTS_PER_TURN);
  let level = [[value]] as readonly (Json[] | JsonObject)[];
  for (let depth = 0; level.length > 0; depth++) {
    if (depth > VALUE_DEPTH_MAX) return false;
    const deeper: (Json[] | JsonObject)[] = [];
    for (const nested of level) {
      for (const part of Array.isArray(nested) ? nested : membersOf(nested)) {
        if (isNested(part)) deeper.push(part);
        else look(part);
        steps.add();
        if (steps.isDue()) yield;
      }
    }
    level = deeper;
  }
  return true;
}
