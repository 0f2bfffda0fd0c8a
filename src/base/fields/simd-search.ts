import { assert } from '../assert.ts';
import { type FieldTree, NAME_BYTES_MAX, NODES_MAX, type Spans } from './field-tree.ts';
import { SEARCH_WASM } from './search-wasm.ts';

/** The exports of search.wat. */
interface Kernel {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly search: (text: number, lengths: number, count: number, spans: number, spanBytes: number) => void;
  readonly findName: (at: number, end: number, first: number, last: number, length: number) => number;
}

declare const WebAssembly:
  | {
      validate(bytes: Uint8Array): boolean;
      readonly Module: new (bytes: Uint8Array) => object;
      readonly Instance: new (module: object) => { readonly exports: Kernel };
    }
  | undefined;

/** A group of texts is small enough to stay in the processor's cache between its copy and its search. */
const GROUP_TEXTS_MAX = 64;
export const GROUP_BYTES_MAX = 32_768;
/** Any item of the NoSQL API fits, with its system properties. */
export const TEXT_BYTES_MAX: number = (2 << 20) + 65_536;

/** The kernel's memory: the tree's nodes, their names, the lengths of the texts, their spans, the texts. */
const NODE_BYTES = 32;
const NAMES_AT = NODES_MAX * NODE_BYTES;
const LENGTHS_AT = NAMES_AT + NAME_BYTES_MAX;
const SPANS_AT = LENGTHS_AT + 4 * GROUP_TEXTS_MAX;
const TEXTS_AT = SPANS_AT + 8 * NODES_MAX * GROUP_TEXTS_MAX;
const SPARE_BYTES = 128;

/** The SIMD kernel and its memory. No call leaves state that a later one needs, so all scans share one. */
export class SimdSearch {
  /** See search.wat. It takes and returns offsets in `memory`. */
  readonly findName: Kernel['findName'];
  readonly memory: Buffer;
  readonly #search: Kernel['search'];
  readonly #words: Int32Array;
  #tree: FieldTree | undefined;

  private constructor({ memory, search, findName }: Kernel) {
    assert(TEXTS_AT + TEXT_BYTES_MAX + SPARE_BYTES <= memory.buffer.byteLength, 'the longest text fits');
    this.#search = search;
    this.findName = findName;
    this.memory = Buffer.from(memory.buffer);
    this.#words = new Int32Array(memory.buffer);
  }

  /** Undefined without WebAssembly or its SIMD instructions, or without address space for the memory. */
  static open(): SimdSearch | undefined {
    const code = Buffer.from(SEARCH_WASM, 'base64');
    if (typeof WebAssembly === 'undefined' || !WebAssembly.validate(code)) return undefined;
    try {
      return new SimdSearch(new WebAssembly.Instance(new WebAssembly.Module(code)).exports);
    } catch (error) {
      if (error instanceof RangeError) return undefined;
      throw error;
    }
  }

  /**
   * The spans of one group of texts, which begins with the one at `from`. They are valid until the next call.
   * The root's start is 0 for a text that the kernel leaves to the scalar search. Empty if the first text
   * is too long.
   */
  search(tree: FieldTree, texts: readonly Buffer[], from: number): Spans {
    if (tree !== this.#tree) this.#load(tree);
    const countMax = Math.min(GROUP_TEXTS_MAX, texts.length - from);
    let count = 0;
    for (let used = 0; count < countMax; count++) {
      const text = texts[from + count] as Buffer;
      if (used + text.length > (count === 0 ? TEXT_BYTES_MAX : GROUP_BYTES_MAX)) break;
      this.memory.set(text, TEXTS_AT + used);
      this.#words[LENGTHS_AT / 4 + count] = text.length;
      used += text.length;
    }
    const spanWords = 2 * tree.nodes.length;
    if (count > 0) this.#search(TEXTS_AT, LENGTHS_AT, count, SPANS_AT, 4 * spanWords);
    return this.#words.subarray(SPANS_AT / 4, SPANS_AT / 4 + count * spanWords);
  }

  /** Copies up to `GROUP_BYTES_MAX` bytes to `memory` until the next call, and returns their offset there. */
  hold(bytes: Buffer, from: number, to: number): number {
    this.memory.set(new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from), TEXTS_AT);
    return TEXTS_AT;
  }

  /** Writes the tree in the form that search.wat describes. */
  #load(tree: FieldTree): void {
    const words = this.#words;
    let nameAt = NAMES_AT;
    for (const { index, end, bytes, children } of tree.nodes) {
      const at = (index * NODE_BYTES) / 4;
      let lengths = 0;
      for (const child of children) {
        lengths |= 1 << child.bytes.length;
        words[(child.index * NODE_BYTES) / 4 + 3] = index * NODE_BYTES;
      }
      words[at] = nameAt;
      words[at + 1] = bytes.length;
      words[at + 2] = end * NODE_BYTES;
      words[at + 4] = lengths;
      this.memory.set(bytes, nameAt);
      nameAt += bytes.length;
    }
    this.#tree = tree;
  }
}

let processSimd: SimdSearch | null | undefined;

/** The process's kernel; null if it cannot have one. */
export function sharedSimd(): SimdSearch | null {
  if (processSimd === undefined) processSimd = SimdSearch.open() ?? null;
  return processSimd;
}
