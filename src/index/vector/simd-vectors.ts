/**
 * The memory and the inner loops of vector comparisons, in WebAssembly for its SIMD instructions.
 *
 * A *code* is a stored vector: a header, and its elements, either as given (*plain*) or rounded to bytes
 * (*quantized*). The memory holds the *search probe*, a vector of doubles to compare plain codes with, then
 * two spare codes, and then one code for each *vector slot* from 0 on.
 */
import { DISTANCE_WASM } from './distance-wasm.ts';
import { HEADER, type VectorCodec } from './vector-codec.ts';

/** The exports of distance.wat. */
interface Kernel {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  readonly compare: (address: number, probeBytes: number, type: number, isEuclidean: number) => number;
  readonly dotOfBytes: (a: number, b: number, bytes: number) => number;
}

declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: Kernel };
};

const PAGE_BYTES = 65_536;
/** Elements that `compare` reads at a time. */
const LANES = 4;

/** Two places before slot 0: for the code of a query, and for a code that is compared only once. */
export const [QUERY_SLOT, SPARE_SLOT] = [-2, -1];

let compiled: object | undefined;

/** Codes of one length in WebAssembly memory, and one probe vector that SIMD code compares to plain codes. */
export class SimdVectors {
  /** All of the memory. It is valid until the next `write`, like the other views. */
  view: DataView;
  readonly #codec: VectorCodec;
  readonly #probeBytes: number;
  readonly #kernel: Kernel;
  #bytes: Buffer;

  constructor(codec: VectorCodec) {
    compiled ??= new WebAssembly.Module(Buffer.from(DISTANCE_WASM, 'base64'));
    this.#kernel = { ...new WebAssembly.Instance(compiled).exports };
    this.#codec = codec;
    this.#probeBytes = Math.ceil(codec.kind.dimensions / LANES) * LANES * Float64Array.BYTES_PER_ELEMENT;
    this.#kernel.memory.grow(Math.ceil(this.addressOf(0) / PAGE_BYTES));
    this.#bytes = Buffer.from(this.#kernel.memory.buffer);
    this.view = new DataView(this.#bytes.buffer);
  }

  write(slot: number, code: Uint8Array): void {
    const end = this.addressOf(slot + 1);
    if (end > this.#bytes.length) {
      // This at least doubles the memory. The system backs a page only once it is written.
      this.#kernel.memory.grow(Math.ceil(end / PAGE_BYTES));
      this.#bytes = Buffer.from(this.#kernel.memory.buffer);
      this.view = new DataView(this.#bytes.buffer);
    }
    this.#bytes.set(code, this.addressOf(slot));
  }

  holds(slot: number, code: Uint8Array): boolean {
    return this.#bytes.compare(code, 0, code.length, this.addressOf(slot), this.addressOf(slot + 1)) === 0;
  }

  elements(slot: number): ArrayLike<number> {
    const { type, kind } = this.#codec;
    const buffer = this.#bytes.buffer as ArrayBuffer;
    return new type.array(buffer, this.addressOf(slot) + HEADER.bytes, kind.dimensions);
  }

  setProbe(vector: ArrayLike<number>): void {
    new Float64Array(this.#bytes.buffer, 0, vector.length).set(vector);
  }

  /** The squared Euclidean distance of the probe and a plain code, or else their dot product. */
  compare(slot: number, isEuclidean: boolean): number {
    const address = this.addressOf(slot) + HEADER.bytes;
    return this.#kernel.compare(address, this.#probeBytes, this.#codec.type.code, isEuclidean ? 1 : 0);
  }

  /** The dot product of the elements of two quantized codes, given their addresses. */
  dotOfCodes(a: number, b: number): number {
    return this.#kernel.dotOfBytes(a + HEADER.bytes, b + HEADER.bytes, this.#codec.bytes - HEADER.bytes);
  }

  addressOf(slot: number): number {
    return this.#probeBytes + (slot - QUERY_SLOT) * this.#codec.bytes;
  }
}
