/**
 * Updates by *splicing*: only the top-level fields that an update needs are decoded and encoded again, and
 * the bytes of the others are copied.
 *
 * Replay decodes and encodes the whole document, and must give the same bytes (decision 054). So an item is
 * spliced only if all that is copied is canonical (canonical-text.ts). Any other item is decoded whole.
 * An update that no region will replay needs no such check: copied bytes decode as they did before.
 */
import {
  assert,
  endOfString,
  isHeavy,
  type JsonObject,
  LARGE_TEXT_BYTES,
  spells,
  valueIn,
} from '../../../base/index.ts';
import { systemTailOf } from '../../../resource/index.ts';
import {
  ANNOTATION,
  annotationOf,
  type Doc,
  fieldName,
  fromItemText,
  isSystemNameAt,
  itemIdOf,
  itemName,
  jsonOf,
  RawDocument,
  readFields,
  toItemBytes,
  transcodeItem,
  type Value,
} from '../bson/index.ts';
import { CanonicalReader } from './canonical-text.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const OPENING = Buffer.from('{"id":"');
const ID_MEMBER = Buffer.from(',"_id":');

/** A field that is decoded, or the bytes of neighbouring members that are not, with the comma before each. */
type Part = string | { readonly from: number; to: number };

/** Some top-level fields of a stored document. A *version* of it is the result of an update of those. */
export class PartialDocument extends Map<string, Value> {
  /** Whether all bytes that a splice copies are known to be canonical. */
  readonly isCanonical: boolean;
  readonly #item: Buffer;
  readonly #parts: readonly Part[];
  /** The version that was last encoded. */
  #last: { readonly version: Doc; readonly item: Buffer; readonly isWhole: boolean } | undefined;

  constructor(members: JsonObject, item: Buffer, parts: readonly Part[], isCanonical: boolean) {
    super();
    this.isCanonical = isCanonical;
    readFields(members, this, true);
    this.#item = item;
    this.#parts = parts;
  }

  /** Whether a replacement differs from the stored document. It then counts as a version. */
  differsFrom(replacement: Doc): boolean {
    assert(this.isCanonical, 'only canonical items are compared by their bytes');
    const item = toItemBytes(replacement);
    this.#last = { version: replacement, item, isWhole: true };
    return !this.#mayEqual(item) || !item.equals(this.#spliced(this));
  }

  /** Most replacements differ in the copied members at the end, and then no splice is needed to tell. */
  #mayEqual(item: Buffer): boolean {
    const last = this.#parts.at(-1);
    if (typeof last !== 'object') return true;
    const from = item.length - '}'.length - (last.to - last.from);
    return from >= 0 && item.compare(this.#item, last.from, last.to, from, item.length - '}'.length) === 0;
  }

  /**
   * The item of `whole(version)`; if `isCanonical`, the bytes of `toItemBytes`. Undefined if the version is
   * too large for one step.
   */
  itemOf(version: Doc): Buffer | undefined {
    if (this.#last?.version !== version) {
      if (isHeavy(version)) return undefined;
      this.#last = { version, item: this.#spliced(version), isWhole: false };
    }
    return this.#last.item.length < LARGE_TEXT_BYTES ? this.#last.item : undefined;
  }

  /** The version with the fields that were not decoded. */
  whole(version: Doc): Doc {
    if (this.#last?.version === version && this.#last.isWhole) return version;
    const whole = fromItemText(this.#item.toString());
    for (const field of this.keys()) if (!version.has(field)) whole.delete(field);
    for (const [field, value] of version) whole.set(field, value);
    return whole;
  }

  /** `whole(version)`, for a reply. */
  sent(version: Doc): Doc | RawDocument {
    const item = version === this ? this.#item : this.itemOf(version);
    const bytes = item && transcodeItem(item);
    return bytes === undefined ? this.whole(version) : new RawDocument(bytes);
  }

  /** An update keeps the order of the fields, and adds new ones at the end. */
  #spliced(version: Doc): Buffer {
    const pieces: Part[] = [];
    let text = `{"id":${JSON.stringify(itemIdOf(version.get('_id') ?? null))}`;
    let length = 0;
    for (const part of this.#parts) {
      if (typeof part === 'string') text += memberOf(part, version);
      else {
        pieces.push(text, part);
        length += Buffer.byteLength(text) + part.to - part.from;
        text = '';
      }
    }
    for (const field of version.keys()) if (!this.has(field)) text += memberOf(field, version);
    text += '}';
    pieces.push(text);
    const item = Buffer.allocUnsafe(length + Buffer.byteLength(text));
    let at = 0;
    for (const piece of pieces)
      at +=
        typeof piece === 'string' ? item.write(piece, at) : this.#item.copy(item, at, piece.from, piece.to);
    return item;
  }
}

function memberOf(field: string, version: Doc): string {
  const value = version.get(field);
  if (value === undefined) return '';
  const [name, annotation] = [itemName(field, true), annotationOf(value)];
  const member = `,${JSON.stringify(name)}:${JSON.stringify(jsonOf(value))}`;
  return annotation === undefined
    ? member
    : `${member},${JSON.stringify(name + ANNOTATION)}:${JSON.stringify(annotation)}`;
}

/** The `_id` and the top-level `fields` of a stored item, or its whole document if it cannot be spliced. */
export function decodeForUpdate(item: Buffer, fields: ReadonlySet<string>, mustBeCanonical: boolean): Doc {
  return partialDocumentOf(item, fields, mustBeCanonical) ?? fromItemText(item.toString());
}

function partialDocumentOf(
  item: Buffer,
  fields: ReadonlySet<string>,
  mustBeCanonical: boolean,
): PartialDocument | undefined {
  if (!spells(item, 0, OPENING)) return undefined;
  const reader = new CanonicalReader(item);
  const tail = systemTailOf(item);
  // An item that a draft has written has no system properties yet.
  const end = (tail < 0 ? item.length : tail) - 1;
  let at = endOfString(item, OPENING.length - 1);
  if (!spells(item, at, ID_MEMBER)) return undefined;
  const parts: Part[] = [];
  let decoded = '';
  while (at < end) {
    if (item[at] !== COMMA || item[at + 1] !== QUOTE) return undefined;
    const nameTo = endOfString(item, at + 1);
    const field = fieldName(valueIn(item, at + 1, nameTo) as string);
    const isDecoded = field === '_id' || fields.has(field);
    const to = reader.endOfMember(at + 1, isDecoded || !mustBeCanonical);
    if (to < 0 || isSystemNameAt(item, at + 2, nameTo - 1)) return undefined;
    const last = parts.at(-1);
    if (isDecoded) {
      parts.push(field);
      decoded += item.toString('utf8', at, to);
    } else if (typeof last === 'object') last.to = to;
    else parts.push({ from: at, to });
    at = to;
  }
  return at === end
    ? new PartialDocument(JSON.parse(`{${decoded.slice(1)}}`), item, parts, mustBeCanonical)
    : undefined;
}
