import type { VectorDataType } from '../../resource/index.ts';
import { DISTANCE_WASM } from './distance-wasm.ts';

/** The elements of a stored vector. `float16` is stored in 32 bits. */
export type Elements = Float32Array | Int8Array | Uint8Array;

/** The exports of distance.wat. */
interface Kernel {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  readonly compare: (address: number, probeBytes: number, type: number, isEuclidean: number) => number;
}

declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: Kernel };
};

const PAGE_BYTES = 65_536;
/** Elements that the kernel reads at a time. */
const LANES = 4;
/** The array class of each data type, and its number in distance.wat. */
const TYPES = {
  float32: { array: Float32Array, code: 0 },
  float16: { array: Float32Array, code: 0 },
  int8: { array: Int8Array, code: 1 },
  uint8: { array: Uint8Array, code: 2 },
} as const;

let compiled: object | undefined;

/** Vectors of one length in WebAssembly memory, and one probe vector that SIMD code compares to them. */
export class SimdVectors {
  readonly #dimensions: number;
  readonly #array: (typeof TYPES)[VectorDataType]['array'];
  readonly #typeCode: number;
  readonly #probeBytes: number;
  readonly #vectorBytes: number;
  readonly #memory: Kernel['memory'];
  readonly #compare: Kernel['compare'];
  #buffer: ArrayBuffer;
  #probe = new Float64Array(0);

  constructor(dimensions: number, dataType: VectorDataType) {
    compiled ??= new WebAssembly.Module(Buffer.from(DISTANCE_WASM, 'base64'));
    const { memory, compare } = new WebAssembly.Instance(compiled).exports;
    this.#memory = memory;
    this.#buffer = memory.buffer;
    this.#compare = compare;
    this.#dimensions = dimensions;
    this.#array = TYPES[dataType].array;
    this.#typeCode = TYPES[dataType].code;
    this.#probeBytes = padded(dimensions) * Float64Array.BYTES_PER_ELEMENT;
    this.#vectorBytes = storedBytes(dimensions, dataType);
  }

  write(slot: number, vector: readonly number[]): void {
    const end = this.#address(slot + 1);
    if (end > this.#buffer.byteLength) {
      // This at least doubles the memory. The system backs a page only once it is written.
      this.#memory.grow(Math.ceil(end / PAGE_BYTES));
      this.#buffer = this.#memory.buffer;
      this.#probe = new Float64Array(this.#buffer, 0, this.#dimensions);
    }
    this.read(slot).set(vector);
  }

  /** A view that is valid until the next `write`. */
  read(slot: number): Elements {
    return new this.#array(this.#buffer, this.#address(slot), this.#dimensions);
  }

  /** Needs at least one stored vector. */
  setProbe(vector: ArrayLike<number>): void {
    this.#probe.set(vector);
  }

  dotProduct(slot: number): number {
    return this.#compare(this.#address(slot), this.#probeBytes, this.#typeCode, 0);
  }

  squaredDistance(slot: number): number {
    return this.#compare(this.#address(slot), this.#probeBytes, this.#typeCode, 1);
  }

  #address(slot: number): number {
    return this.#probeBytes + slot * this.#vectorBytes;
  }
}

/** Bytes of one stored vector, with its padding. */
export function storedBytes(dimensions: number, dataType: VectorDataType): number {
  return padded(dimensions) * TYPES[dataType].array.BYTES_PER_ELEMENT;
}

function padded(dimensions: number): number {
  return Math.ceil(dimensions / LANES) * LANES;
}
