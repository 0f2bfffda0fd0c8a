/** A projection in the form that the item transcoder applies to stored text. */
import { endOfValue, spells } from '../../../base/index.ts';

const COMMA = 0x2c;
const CLOSING_BRACKET = 0x5d;

/**
 * The fields that a projection includes or excludes. For a field with `below`, that nested selection decides.
 * A field with `slice` is always kept.
 */
export interface FieldSelection {
  readonly isInclusion: boolean;
  readonly fields: readonly SelectedField[];
}

export interface SelectedField {
  readonly name: Buffer;
  readonly below: FieldSelection | undefined;
  readonly slice: ArraySlice | undefined;
}

/** At most `count` elements, from the index `first` on. A negative index counts from the end. */
export interface ArraySlice {
  readonly first: number;
  readonly count: number;
}

/** The field whose name is the text from `from` to `to`. */
export function fieldAt(
  { fields }: FieldSelection,
  text: Buffer,
  from: number,
  to: number,
): SelectedField | undefined {
  for (const field of fields)
    if (field.name.length === to - from && spells(text, from, field.name)) return field;
  return undefined;
}

export function isKept(
  { isInclusion }: FieldSelection,
  field: SelectedField | undefined,
  isNested: boolean,
): boolean {
  if (field?.slice !== undefined) return true;
  return field?.below === undefined ? (field !== undefined) === isInclusion : isNested || !isInclusion;
}

/** Finds where a slice begins in an array's text, and where the array ends, in one pass that can pause. */
export class ArrayCut {
  readonly slice: ArraySlice;
  /** The bracket or comma before the next element, and at last the closing bracket. */
  at: number;
  readonly #text: Buffer;
  /** The values of `at` before the elements that may be the first. For a negative index it is a ring. */
  readonly #separators: number[] = [];
  #length = 0;

  /** The array opens at `start`. */
  constructor(text: Buffer, start: number, slice: ArraySlice) {
    this.slice = slice;
    this.#text = text;
    this.at = text[start + 1] === CLOSING_BRACKET ? start + 1 : start;
  }

  get isDone(): boolean {
    return this.#text[this.at] === CLOSING_BRACKET;
  }

  /** Once it is done: the index of the slice's first element. */
  get index(): number {
    const { first } = this.slice;
    return first < 0 ? Math.max(0, this.#length + first) : first;
  }

  /** Once it is done: the bracket or comma before that element, or the closing bracket if there is none. */
  get from(): number {
    const { first } = this.slice;
    return this.#separators[first < 0 ? this.index % -first : 0] ?? this.at;
  }

  /** Passes elements until it is done or beyond `limit`. False if the array has white space. */
  advance(limit: number): boolean {
    const text = this.#text;
    const { first } = this.slice;
    for (; !this.isDone && this.at <= limit; this.#length++) {
      if (first < 0) this.#separators[this.#length % -first] = this.at;
      else if (first === this.#length) this.#separators[0] = this.at;
      this.at = endOfValue(text, this.at + 1);
      if (text[this.at] !== COMMA && !this.isDone) return false;
    }
    return true;
  }
}
