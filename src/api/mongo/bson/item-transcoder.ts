/**
 * Fast path for reads: converts an item's JSON text straight to BSON, for documents that the server sends
 * without inspecting them (decision 126). item-mapping.ts defines the item format. In this file a `note` is
 * the offset of a value's type annotation.
 */
import {
  endOfScalar,
  endOfString,
  endOfValue,
  isNestedAt,
  isNumberAt,
  type JsonObject,
  NAME_HASH_SEED,
  NameStack,
  NumberReader,
  nextNameHash,
  ScratchBuffer,
  type Steps,
  spells,
  wordsOf,
} from '../../../base/index.ts';
import { bytesOfText, hasStrays } from '../../../index/index.ts';
import { systemTailOf } from '../../../resource/index.ts';
import { writeDouble, writeIndex, writeLong, writeNumber, writeNumbers } from './element-writers.ts';
import { encodeDocument } from './encode.ts';
import {
  ArrayCut,
  type ArraySlice,
  type FieldSelection,
  fieldAt,
  isKept,
  type SelectedField,
} from './field-selection.ts';
import { ANNOTATION, fromProperties, isSystemNameAt, STORED_DEPTH_MAX } from './item-mapping.ts';
import { base64At, hexByteAt, subtypeAt, timeAt } from './text-values.ts';
import { type Frame, NEVER, pausingSteps } from './transcoder-pauses.ts';
import { TYPE_CODES } from './values.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const AT = 0x40;
const BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSING_BRACKET = 0x5d;
const LETTER_F = 0x66;
const LETTER_N = 0x6e;
const LETTER_T = 0x74;
const BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
const TILDE = 0x7e;

const NAME_BYTES_MAX = 512;
/** How many bytes of a string are copied one by one before a native search looks for its end. */
const SHORT_BYTES = 40;
/** Room for the type, name and value of an element, unless the value is nested or a long string. */
const ELEMENT_BYTES = NAME_BYTES_MAX + SHORT_BYTES + 32;
/** A shorter item seldom has enough digits to pay for a view of its words. */
const WORDS_BYTES_MIN = 2_048;
const SUFFIX = Buffer.from(`${ANNOTATION}":`);
const ID = Buffer.from('_id');
const DOUBLE = Buffer.from('"double"');
const LONG = Buffer.from('"long"');
const OID = Buffer.from('"oid"');
const DATE = Buffer.from('"date"');
/** Returned instead of a type code: only the general decoder can read the item, or else a pause. */
const UNUSUAL = -1;
/** Returned instead of a type code: this member has a rare annotation, and needs the general decoder. */
const RARE = -2;

const out = new ScratchBuffer();
const names = new NameStack();
const numbers = new NumberReader();

/**
 * Returns the same bytes as `encodeDocument(fromItemText(text))`, after the projection `selection` if given.
 * Returns undefined for some items that this API did not write, and for field names that are escaped, very
 * long or very many.
 */
export function transcodeItem(text: Buffer, selection?: FieldSelection): Buffer | undefined {
  out.clear();
  names.size = 0;
  return new Transcoder(text).item(selection) ? out.take() : undefined;
}

/** `transcodeItem` in steps. */
export function transcodeItemSteps(text: Buffer, selection?: FieldSelection): Steps<Buffer | undefined> {
  const transcoder = new Transcoder(text, new Map());
  const run = () => (transcoder.item(selection) ? out.take() : undefined);
  return pausingSteps(transcoder, { out, names }, { from: 0, length: text.length }, run);
}

function isNumeral(text: Buffer, from: number, to: number): boolean {
  for (let at = from; at < to; at++)
    if ((text[at] as number) < ZERO || (text[at] as number) > NINE) return false;
  return to > from;
}

/** Reads items as this API writes them: without spaces, `_id` first, each annotation behind its value. */
class Transcoder {
  pauseAt = NEVER;
  readonly frames: Frame<number>[] = [];
  /** In steps: the ends of the arrays in which it has paused, by their starts. */
  readonly #ends: Map<number, number> | undefined;
  /** The slices of the arrays in which it has paused, by their starts. */
  #cuts: Map<number, ArrayCut> | undefined;
  #at = 0;
  readonly #text: Buffer;
  readonly #words: DataView | undefined;
  /** Where the system properties start; -1 if the item does not end with them. */
  readonly #tail: number;
  /** The offset of the next backslash, as cached when the last long string was read; -1 before the first. */
  #backslash = -1;
  /** Whether the next field of the document must be `_id`. */
  #expectsId = true;

  constructor(text: Buffer, ends?: Map<number, number>) {
    this.#ends = ends;
    this.#text = text;
    this.#words = text.length < WORDS_BYTES_MIN ? undefined : wordsOf(text);
    this.#tail = systemTailOf(text);
  }

  item(selection: FieldSelection | undefined): boolean {
    this.#at = 0;
    if (selection && this.frames.length === 0)
      this.#expectsId = isKept(selection, fieldAt(selection, ID, 0, ID.length), true);
    return this.#text[0] === BRACE && this.#object(0, selection) !== UNUSUAL && !this.#expectsId;
  }

  /** Like the other methods that write a value, returns its type code. */
  #object(depth: number, selection: FieldSelection | undefined): number {
    const text = this.#text;
    const start = out.length;
    const firstName = names.size;
    out.length += 4;
    if (text[this.#at + 1] === CLOSING_BRACE) this.#at++;
    else {
      if (this.frames.length > 0) names.size = this.#resume().count;
      do {
        const at = this.#at;
        const { length } = out;
        const count = names.size;
        if (at > this.pauseAt) return this.#pause({ at, length, count, notes: -1 });
        if (++this.#at === this.#tail && depth === 0) this.#at = text.length - 1;
        else if (!this.#member(depth, firstName, selection))
          return this.frames.length === 0 ? UNUSUAL : this.#pause({ at, length, count, notes: -1 });
      } while (text[this.#at] === COMMA);
    }
    names.size = firstName;
    return text[this.#at] === CLOSING_BRACE ? this.#end(start, TYPE_CODES.object) : UNUSUAL;
  }

  /** `notes` is the bracket or comma before the annotation of the first element that is written, or -1. */
  #array(depth: number, selection: FieldSelection | undefined, notes: number, cut?: ArrayCut): number {
    const text = this.#text;
    const start = out.length;
    let beforeNote = notes;
    out.length += 4;
    if (cut !== undefined) this.#at = cut.from;
    else if (text[this.#at + 1] === CLOSING_BRACKET) this.#at++;
    let index = 0;
    if (this.frames.length > 0) ({ count: index, notes: beforeNote } = this.#resume());
    for (let isFirst = true; text[this.#at] !== CLOSING_BRACKET; isFirst = false) {
      if (cut !== undefined && index >= cut.slice.count) {
        this.#at = cut.at;
        break;
      }
      if (!isFirst && text[this.#at] !== COMMA) return UNUSUAL;
      const { length } = out;
      const notesAt = beforeNote;
      if (this.#at > this.pauseAt) return this.#pause({ at: this.#at, length, count: index, notes: notesAt });
      const from = ++this.#at;
      if (beforeNote < 0 && selection === undefined && cut === undefined && isNumberAt(text, from)) {
        this.#at = numbers.read(text, this.#words, from);
        writeNumbers(out, index, numbers);
        index += numbers.count;
        continue;
      }
      let note = -1;
      if (beforeNote >= 0) {
        note = beforeNote + 1;
        beforeNote = endOfValue(text, note);
        if (text[beforeNote] === CLOSING_BRACKET) beforeNote = -1;
        else if (text[beforeNote] !== COMMA) return UNUSUAL;
      }
      if (selection?.isInclusion && !isNestedAt(text, from)) {
        this.#at = endOfScalar(text, from);
        continue;
      }
      out.reserve(ELEMENT_BYTES);
      const head = out.length++;
      writeIndex(out, index++);
      const to = out.length;
      let type = this.#value(depth, selection, note >= 0 && text[note] === BRACKET ? note : -1);
      if (type > 0 && note >= 0 && text[note] === QUOTE) type = this.#retyped(type, to, note, from, this.#at);
      if (type < 0)
        return this.frames.length === 0
          ? type
          : this.#pause({ at: from - 1, length, count: index - 1, notes: notesAt });
      out.bytes[head] = type;
    }
    return this.#end(start, TYPE_CODES.array);
  }

  #pause(frame: Frame<number>): number {
    this.frames.push(frame);
    return UNUSUAL;
  }

  #resume(): Frame<number> {
    const frame = this.frames.pop() as Frame<number>;
    this.#at = frame.at;
    out.length = frame.length;
    return frame;
  }

  #end(start: number, type: number): number {
    this.#at++;
    out.byte(0);
    out.view.setInt32(start, out.length - start, true);
    return type;
  }

  /**
   * Transcodes one member, or skips it if the output omits it. Returns false where other methods return
   * UNUSUAL.
   */
  #member(depth: number, firstName: number, selection: FieldSelection | undefined): boolean {
    const text = this.#text;
    const from = this.#at;
    if (text[from] !== QUOTE) return false;
    out.reserve(ELEMENT_BYTES);
    const { bytes } = out;
    const isEscaped = text[from + 1] === TILDE;
    const nameFrom = from + (isEscaped ? 2 : 1);
    let nameTo = nameFrom;
    let to = out.length + 1;
    let hash = NAME_HASH_SEED;
    for (let byte = text[nameTo] as number; byte !== QUOTE; byte = text[++nameTo] as number) {
      if (byte === BACKSLASH || nameTo - nameFrom === NAME_BYTES_MAX) return false;
      bytes[to++] = byte;
      hash = nextNameHash(hash, byte);
    }
    bytes[to++] = 0;
    const start = nameTo + 2;
    const mayBeNote = nameTo - from > ANNOTATION.length && text[nameTo - ANNOTATION.length] === AT;
    if (text[nameTo + 1] !== COLON || (mayBeNote && spells(text, nameTo - ANNOTATION.length, SUFFIX)))
      return false;
    // JavaScript moves the names that are numerals to the front.
    if (isEscaped ? text[nameTo - 1] === TILDE : isNumeral(text, nameFrom, nameTo)) return false;
    if (depth === 0 && !isEscaped && isSystemNameAt(text, nameFrom, nameTo)) {
      this.#at = endOfValue(text, start);
      return true;
    }
    if (this.#expectsId && (nameTo - nameFrom !== ID.length || !spells(text, nameFrom, ID))) return false;
    this.#expectsId = false;
    if (!names.add(firstName, hash)) return false;
    const field = selection && fieldAt(selection, text, nameFrom, nameTo);
    if (selection === undefined || isKept(selection, field, isNestedAt(text, start)))
      return this.#field(depth, field, from, start, to);
    const end = endOfValue(text, start);
    const note = this.#annotationAt(from, start, end);
    this.#at = note < 0 ? end : endOfValue(text, note);
    return true;
  }

  /**
   * Transcodes the value at input offset `start`, of the member at `from`, to output offset `to`. The caller
   * has already written the field name.
   */
  #field(depth: number, field: SelectedField | undefined, from: number, start: number, to: number) {
    const text = this.#text;
    const head = out.length;
    const isArray = text[start] === BRACKET;
    const cut = isArray && field?.slice !== undefined ? this.#cutAt(start, field.slice) : undefined;
    if (cut?.isDone === false) return false;
    let arrayEnd = cut === undefined ? -1 : cut.at + 1;
    // Looking ahead costs a pass, and arrays of documents seldom have an annotation.
    if (isArray && cut === undefined && text[start + 1] !== BRACE) {
      arrayEnd = this.#ends?.get(start) ?? endOfValue(text, start);
      if (arrayEnd > this.pauseAt) this.#ends?.set(start, arrayEnd);
    }
    const ahead = arrayEnd < 0 ? -1 : this.#annotationAt(from, start, arrayEnd);
    const notes = ahead >= 0 && text[ahead] === BRACKET ? ahead : -1;
    this.#at = start;
    out.length = to;
    let type: number;
    if (cut !== undefined) type = this.#slice(depth, cut, notes);
    else type = text[start] === QUOTE ? this.#string(from) : this.#value(depth, field?.below, notes);
    if (type === UNUSUAL) return false;
    const end = type === RARE ? endOfValue(text, start) : this.#at;
    const note = this.#annotationAt(from, start, end);
    if (note >= 0) {
      this.#at = endOfValue(text, note);
      if (note !== notes) type = this.#retyped(type, to, note, start, end);
    }
    if (type !== RARE) out.bytes[head] = type;
    else if (field?.below !== undefined || cut !== undefined) return false;
    else {
      const member = JSON.parse(`{${text.toString('utf8', from, this.#at)}}`) as JsonObject;
      const encoded = encodeDocument(fromProperties(member));
      out.length = head;
      out.copy(encoded, 4, encoded.length - 1);
    }
    return true;
  }

  /** Finds the slice of the array at `start`. It is not done after a pause, or if the array is unusual. */
  #cutAt(start: number, slice: ArraySlice): ArrayCut {
    const known = this.#cuts?.get(start);
    const isResumed = known?.isDone === false;
    if (isResumed) this.frames.pop();
    const cut = known ?? new ArrayCut(this.#text, start, slice);
    const isUsual = cut.advance(this.pauseAt);
    if (cut.at > this.pauseAt) this.#cuts = (this.#cuts ?? new Map()).set(start, cut);
    if (isUsual && !cut.isDone) this.#pause({ at: cut.at, length: out.length, count: 0, notes: -1 });
    // The elements of the slice lie before the place where this step began, so they get steps of their own.
    else if (isResumed) this.pauseAt = cut.from - 1;
    return cut;
  }

  /** `notes` is where the annotations of the whole array start, or -1. */
  #slice(depth: number, cut: ArrayCut, notes: number): number {
    if (depth >= STORED_DEPTH_MAX) return UNUSUAL;
    // After a pause, `#array` knows where its next annotation is.
    if (notes < 0 || this.frames.length > 0) return this.#array(depth + 1, undefined, -1, cut);
    const own = new ArrayCut(this.#text, notes, { ...cut.slice, first: cut.index });
    if (!own.advance(NEVER)) return UNUSUAL;
    return this.#array(depth + 1, undefined, own.from === own.at ? -1 : own.from, cut);
  }

  /** Where the annotation of the member at `from` starts, or -1. Its value is from `start` to `end`. */
  #annotationAt(from: number, start: number, end: number): number {
    const text = this.#text;
    const length = start - from - 2;
    const suffix = end + 1 + length;
    if (suffix >= text.length || text[suffix] !== AT || text[end] !== COMMA) return -1;
    for (let at = 0; at < length; at++) if (text[end + 1 + at] !== text[from + at]) return -1;
    if (!spells(text, suffix, SUFFIX)) return -1;
    const note = suffix + SUFFIX.length;
    return text[note] === QUOTE || text[note] === BRACKET ? note : -1;
  }

  /**
   * Converts the output value at `to` to the type that the annotation at `note` names. Returns RARE for an
   * uncommon annotation. The value's input text runs from `start` to `end`.
   */
  #retyped(type: number, to: number, note: number, start: number, end: number): number {
    const text = this.#text;
    if (type === TYPE_CODES.int || type === TYPE_CODES.long) {
      if (spells(text, note, DOUBLE)) return writeDouble(out, to, numbers.values[0] as number);
      return spells(text, note, LONG) ? writeLong(out, to, numbers.values[0] as number) : RARE;
    }
    if (type !== TYPE_CODES.string) return RARE;
    // An ObjectId and a date both have 24 characters.
    if (end - start === 26 && spells(text, note, OID)) {
      const { bytes } = out;
      for (let at = 0; at < 12; at++) {
        const byte = hexByteAt(text, start + 1 + 2 * at);
        if (byte < 0) return RARE;
        bytes[to + at] = byte;
      }
      out.length = to + 12;
      return TYPE_CODES.objectId;
    }
    if (end - start === 26 && spells(text, note, DATE)) {
      const ms = timeAt(text, start + 1);
      if (Number.isNaN(ms)) return RARE;
      writeLong(out, to, ms);
      return TYPE_CODES.date;
    }
    const subtype = subtypeAt(text, note);
    out.length = to + 5;
    if (subtype < 0 || !base64At(text, start + 1, end - 1, out)) return RARE;
    out.view.setInt32(to, out.length - to - 5, true);
    out.bytes[to + 4] = subtype;
    return TYPE_CODES.binData;
  }

  /** The caller must have reserved ELEMENT_BYTES of output from the start of the element. */
  #value(depth: number, selection: FieldSelection | undefined, notes: number): number {
    const text = this.#text;
    const from = this.#at;
    const initial = text[from] as number;
    if (initial === QUOTE) return this.#string(-1);
    if (initial === BRACE || initial === BRACKET) {
      if (depth >= STORED_DEPTH_MAX) return UNUSUAL;
      return initial === BRACE
        ? this.#object(depth + 1, selection)
        : this.#array(depth + 1, selection, notes);
    }
    if (isNumberAt(text, from)) {
      this.#at = numbers.read(text, this.#words, from, 1);
      return writeNumber(out, numbers.values[0] as number);
    }
    if (initial !== LETTER_T && initial !== LETTER_F && initial !== LETTER_N) return UNUSUAL;
    this.#at += initial === LETTER_F ? 5 : 4;
    if (initial === LETTER_N) return TYPE_CODES.null;
    out.byte(initial === LETTER_T ? 1 : 0);
    return TYPE_CODES.bool;
  }

  /** `member` is where the member with this value starts, or -1 for an element of an array. */
  #string(member: number): number {
    const text = this.#text;
    const from = this.#at + 1;
    const { bytes, length: start } = out;
    let at = from;
    let to = start + 4;
    let byte = text[at] as number;
    for (; byte !== QUOTE && byte !== BACKSLASH && at - from < SHORT_BYTES; byte = text[++at] as number)
      bytes[to++] = byte;
    out.length = to;
    this.#at = byte === QUOTE ? at + 1 : this.#restOfString(at, start, member);
    out.byte(0);
    out.view.setInt32(start, out.length - start - 4, true);
    return TYPE_CODES.string;
  }

  /** Copies the string from `from` on, or writes it again at `start` if it has an escape. Returns its end. */
  #restOfString(from: number, start: number, member: number): number {
    const text = this.#text;
    if (this.#backslash < from) {
      const found = text.indexOf(BACKSLASH, from);
      this.#backslash = found < 0 ? text.length : found;
    }
    const quote = text.indexOf(QUOTE, from);
    if (quote < this.#backslash) {
      const note = member < 0 ? -1 : this.#annotationAt(member, this.#at, quote + 1);
      // `#retyped` decodes binary data from the item, over whatever is copied here.
      if (note < 0 || subtypeAt(text, note) < 0) out.copy(text, from, quote);
      return quote + 1;
    }
    const end = endOfString(text, this.#at);
    out.length = start + 4;
    const parsed = JSON.parse(text.toString('utf8', this.#at, end)) as string;
    if (hasStrays(parsed)) {
      const bytes = bytesOfText(parsed);
      out.copy(bytes, 0, bytes.length);
    } else out.text(parsed);
    return end;
  }
}
