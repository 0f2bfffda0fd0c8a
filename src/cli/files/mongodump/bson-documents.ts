/**
 * Turns the BSON files of mongodump into Extended JSON, from bytes to text. The `bson` package builds objects
 * first, which reorders numeric field names and loses distant dates and deprecated types.
 */
import { CommandError } from '../../terminal.ts';
import { BSON_TYPES } from '../preview.ts';
import { type BadRow, type FileBytes, hexOf, type Located, RowError } from '../text-file.ts';

const DOCUMENT_BYTES = { min: 5, max: 17 << 20 };
const DEPTH_MAX = 200;
const LAST_TYPE = 0x13;
const ISO_MS_MAX = 253_402_300_799_999n;
const DECIMAL_BIAS = 6176n;
const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

const viewOf = (bytes: Uint8Array) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Undefined unless a whole document can begin at this position. */
export function lengthAt(file: FileBytes, at: number): number | undefined {
  if (at + DOCUMENT_BYTES.min > file.size) return undefined;
  const length = viewOf(file.read(at, 4)).getInt32(0, true);
  const fits = length >= DOCUMENT_BYTES.min && length <= Math.min(DOCUMENT_BYTES.max, file.size - at);
  return fits ? length : undefined;
}

/** BSON has no signature, so this looks at the first field, or at the frame of the first document. */
export function isBson(file: FileBytes): boolean {
  if (file.isBson) return true;
  if (file.size === 0) return /\.bson(\.gz)?$/i.test(file.path);
  if (/^.{6}0[01]..5f696400/.test(hexOf(file.read(0, 9)))) return true;
  const length = lengthAt(file, 0);
  if (length === undefined) return false;
  // UTF-16 text can have such a frame, but its field would have no name.
  const [type = 0, letter = 0] = file.read(4, 2);
  return type > 0 && type <= LAST_TYPE && letter > 0 && file.read(length - 1, 1)[0] === 0;
}

/**
 * A row's `line` is the position of its document in the file. `textsOf` gives the rows of one document.
 * @throws CommandError at once if the file is cut off.
 */
export function bsonDocuments(
  file: FileBytes,
  textsOf = (document: Uint8Array): string[] => [extendedJsonOf(document)],
): { rows: Iterable<Located | BadRow>; progress: () => number } {
  for (let at = 0, count = 1; at < file.size; count++) {
    const length = lengthAt(file, at);
    if (length === undefined)
      throw new CommandError(`${file.path} is BSON, but is cut off or damaged in document ${count}`);
    at += length;
  }
  let position = 0;
  function* rows(): Generator<Located | BadRow> {
    for (let line = 1; position < file.size; line++) {
      const length = lengthAt(file, position);
      if (length === undefined) throw new CommandError(`${file.path} has changed while it was read`);
      const bytes = file.read(position, length);
      position += length;
      try {
        for (const text of textsOf(bytes)) yield { line, text };
      } catch (error) {
        if (!(error instanceof RowError)) throw error;
        yield { line, problem: error.message };
      }
    }
  }
  return { rows: rows(), progress: () => position / Math.max(1, file.size) };
}

/** `idOf` maps the text of the document's `_id`. @throws RowError */
export function extendedJsonOf(document: Uint8Array, idOf?: (id: string) => string): string {
  return new Transcoder(document).document(false, 0, idOf);
}

/** A double in Extended JSON. A whole one keeps its point, and so its type. */
export function doubleText(value: number): string {
  if (!Number.isFinite(value)) return `{"$numberDouble":"${value}"}`;
  return Object.is(value, -0) ? '-0.0' : String(value).replace(/^-?\d+$/, '$&.0');
}

export function base64Of(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += 4096)
    text += String.fromCharCode(...bytes.subarray(at, at + 4096));
  return btoa(text);
}

/** IEEE 754's decimal128, from its two halves. A coefficient beyond 34 digits stands for zero. */
function decimalText(low: bigint, high: bigint): string {
  const sign = high < 0n ? '-' : '';
  const combination = (high >> 58n) & 31n;
  if (combination >= 30n) return combination === 31n ? 'NaN' : `${sign}Infinity`;
  const isOversized = combination >= 24n;
  const exponent = BigInt.asUintN(14, high >> (isOversized ? 47n : 49n)) - DECIMAL_BIAS;
  const coefficient = (BigInt.asUintN(49, high) << 64n) | BigInt.asUintN(64, low);
  return `${sign}${isOversized || coefficient >= 10n ** 34n ? 0 : coefficient}E${exponent}`;
}

const malformed = () => new RowError('it is not valid BSON');

class Transcoder {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = viewOf(bytes);
  }

  document(isArray: boolean, depth: number, idOf?: (id: string) => string): string {
    if (depth > DEPTH_MAX) throw malformed();
    const end = this.#at + this.#int32();
    const members: string[] = [];
    for (let type = this.#byte(); type !== 0; type = this.#byte()) {
      let name = this.#name();
      // The server takes a first name such as `$date` for a type, unless its dollar sign is escaped.
      if (members.length === 0 && name[1] === '$' && BSON_TYPES.has(name.slice(1, -1)))
        name = `"\\u0024${name.slice(2)}`;
      const value = this.#value(type, depth + 1);
      members.push(isArray ? value : `${name}:${idOf && name === '"_id"' ? idOf(value) : value}`);
    }
    if (this.#at !== end) throw malformed();
    return isArray ? `[${members.join()}]` : `{${members.join()}}`;
  }

  #value(type: number, depth: number): string {
    switch (type) {
      case 0x01:
        return doubleText(this.#view.getFloat64(this.#skip(8), true));
      case 0x02:
        return this.#string();
      case 0x03:
      case 0x04:
        return this.document(type === 0x04, depth);
      case 0x05:
        return this.#binary();
      case 0x06:
        return '{"$undefined":true}';
      case 0x07:
        return `{"$oid":"${hexOf(this.#take(12))}"}`;
      case 0x08:
        return String(this.#byte() !== 0);
      case 0x09:
        return this.#date();
      case 0x0a:
        return 'null';
      case 0x0b:
        return `{"$regularExpression":{"pattern":${this.#name()},"options":${this.#name()}}}`;
      case 0x0c:
        return `{"$dbPointer":{"$ref":${this.#string()},"$id":${this.#value(0x07, depth)}}}`;
      case 0x0d:
        return `{"$code":${this.#string()}}`;
      case 0x0e:
        return `{"$symbol":${this.#string()}}`;
      case 0x0f:
        this.#skip(4);
        return `{"$code":${this.#string()},"$scope":${this.document(false, depth)}}`;
      case 0x10:
        return String(this.#int32());
      case 0x11:
        return `{"$timestamp":{"i":${this.#int32() >>> 0},"t":${this.#int32() >>> 0}}}`;
      case 0x12:
        return `{"$numberLong":"${this.#int64()}"}`;
      case 0x13:
        return `{"$numberDecimal":"${decimalText(this.#int64(), this.#int64())}"}`;
      case 0x7f:
        return '{"$maxKey":1}';
      case 0xff:
        return '{"$minKey":1}';
      default:
        throw malformed();
    }
  }

  #binary(): string {
    const [length, subtype] = [this.#int32(), hexOf(this.#take(1))];
    return `{"$binary":{"base64":"${base64Of(this.#take(length))}","subType":"${subtype}"}}`;
  }

  #date(): string {
    const ms = this.#int64();
    const isIso = ms >= 0n && ms <= ISO_MS_MAX;
    return JSON.stringify({ $date: isIso ? new Date(Number(ms)) : { $numberLong: String(ms) } });
  }

  #name(): string {
    return this.#text(this.#bytes.indexOf(0, this.#at) - this.#at);
  }

  #string(): string {
    return this.#text(this.#int32() - 1);
  }

  #text(length: number): string {
    const bytes = this.#take(length);
    if (this.#byte() !== 0) throw malformed();
    try {
      return JSON.stringify(UTF8.decode(bytes));
    } catch {
      throw new RowError('it has text that is not valid UTF-8');
    }
  }

  #byte(): number {
    return this.#view.getUint8(this.#skip(1));
  }

  #int32(): number {
    return this.#view.getInt32(this.#skip(4), true);
  }

  #int64(): bigint {
    return this.#view.getBigInt64(this.#skip(8), true);
  }

  #take(count: number): Uint8Array {
    return this.#bytes.subarray(this.#skip(count), this.#at);
  }

  /** Returns the position before the skipped bytes. */
  #skip(count: number): number {
    if (count < 0 || this.#at + count > this.#bytes.length) throw malformed();
    this.#at += count;
    return this.#at - count;
  }
}
