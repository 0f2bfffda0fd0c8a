/**
 * A vector's code is the form in which an index stores and compares it. Codes are stored, so their layout
 * must not change: a header of 16 bytes, and then the elements, padded with zeros to a multiple of 16 bytes.
 *
 *   plain       float64 inverse of the length, 4 zero bytes, int32 fingerprint; elements of the data type
 *   quantized   float32 step, float32 length of the rounding error, uint32 sum of the squared elements,
 *               int32 fingerprint; elements as int8 multiples of the step
 *
 * All numbers are little-endian. For cosine, a vector is scaled to length 1 before it is quantized.
 */
import type { VectorEmbedding } from '../../resource/index.ts';

export type VectorKind = Pick<VectorEmbedding, 'dimensions' | 'dataType' | 'distanceFunction' | 'indexType'>;

/** Stands for a vector that no code can hold. Every search must then read its item. */
export const ODD_CODE: Uint8Array = new Uint8Array(0);

export const HEADER = { bytes: 16, scale: 0, step: 0, error: 4, squares: 8, fingerprint: 12 } as const;

/** Shorter vectors take little memory, and rounding would blur them more. */
const QUANTIZED_DIMENSIONS_MIN = 128;
const LEVELS = 127;

/** The array class of each data type, and its number in distance.wat. `float16` is stored in 32 bits. */
const TYPES = {
  float32: { array: Float32Array, code: 0 },
  float16: { array: Float32Array, code: 0 },
  int8: { array: Int8Array, code: 1 },
  uint8: { array: Uint8Array, code: 2 },
} as const;

export class VectorCodec {
  readonly kind: VectorKind;
  readonly isQuantized: boolean;
  /** The type of the stored elements. */
  readonly type: (typeof TYPES)[keyof typeof TYPES];
  /** The length of a code. */
  readonly bytes: number;

  constructor(kind: VectorKind) {
    const { dimensions, dataType, indexType } = kind;
    this.kind = kind;
    this.isQuantized =
      indexType !== 'flat' && dataType.startsWith('float') && dimensions >= QUANTIZED_DIMENSIONS_MIN;
    this.type = TYPES[this.isQuantized ? 'int8' : dataType];
    this.bytes = HEADER.bytes + 16 * Math.ceil((dimensions * this.type.array.BYTES_PER_ELEMENT) / 16);
  }

  encode(vector: readonly number[]): Uint8Array {
    if (!this.#fits(vector)) return ODD_CODE;
    const buffer = new ArrayBuffer(this.bytes);
    const header = new DataView(buffer);
    const elements = new this.type.array(buffer, HEADER.bytes, vector.length);
    header.setInt32(HEADER.fingerprint, fingerprintOf(vector), true);
    if (this.isQuantized) {
      const scale = this.kind.distanceFunction === 'cosine' ? inverseLength(vector) : 1;
      quantize(vector, scale, elements, header);
    } else {
      header.setFloat64(HEADER.scale, inverseLength(vector), true);
      elements.set(vector);
    }
    return new Uint8Array(buffer);
  }

  /** A zero vector has no cosine distance, so under that function it does not fit. */
  #fits(vector: readonly number[]): boolean {
    const { dimensions, dataType, distanceFunction } = this.kind;
    if (vector.length !== dimensions) return false;
    if (dataType === 'int8' || dataType === 'uint8') {
      const [min, max] = dataType === 'int8' ? [-128, 127] : [0, 255];
      for (const x of vector) if (!Number.isInteger(x) || x < min || x > max) return false;
    } else {
      for (const x of vector) if (!Number.isFinite(Math.fround(x))) return false;
    }
    return distanceFunction !== 'cosine' || vector.some((x) => Math.fround(x) !== 0);
  }
}

function quantize(
  vector: readonly number[],
  scale: number,
  elements: { [at: number]: number },
  header: DataView,
): void {
  let largest = 0;
  for (const x of vector) largest = Math.max(largest, Math.abs(x));
  const step = Math.fround((largest * scale) / LEVELS);
  let [errors, squares] = [0, 0];
  for (let at = 0; at < vector.length; at++) {
    const x = (vector[at] as number) * scale;
    const level = step === 0 ? 0 : Math.max(-LEVELS, Math.min(LEVELS, Math.round(x / step)));
    elements[at] = level;
    errors += (x - level * step) ** 2;
    squares += level * level;
  }
  header.setFloat32(HEADER.step, step, true);
  header.setFloat32(HEADER.error, Math.sqrt(errors), true);
  header.setUint32(HEADER.squares, squares, true);
}

/** Reads bytes, because a `DataView` for each code would slow the loading of an index. */
export function fingerprintIn(code: Uint8Array): number {
  let fingerprint = 0;
  for (let at = 3; at >= 0; at--)
    fingerprint = (fingerprint << 8) | (code[HEADER.fingerprint + at] as number);
  return fingerprint;
}

export function inverseLength(vector: readonly number[]): number {
  let squares = 0;
  for (const x of vector) squares += x * x;
  return squares === 0 ? 0 : 1 / Math.sqrt(squares);
}

const SCRATCH_NUMBER = new Float32Array(1);
const SCRATCH_BITS = new Int32Array(SCRATCH_NUMBER.buffer);

/** Equal vectors have equal fingerprints, also after they were rounded to 32 bits. */
function fingerprintOf(vector: readonly number[]): number {
  let hash = vector.length;
  for (const x of vector) {
    // Adding zero makes minus zero plain zero, which it equals.
    SCRATCH_NUMBER[0] = x + 0;
    hash = Math.imul(hash ^ (SCRATCH_BITS[0] as number), 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return hash;
}
