/**
 * Shortens a long message to about 3 KiB that have the same CRC, using only XORs of whole words.
 *
 * A CRC is the remainder of the message modulo a polynomial, so the message may first be reduced modulo any
 * multiple of that polynomial. If a multiple M(x) has only six terms, so has M(x)^128 = M(x^128), and its
 * terms lie whole 16-byte words apart. Reducing by it costs five XORs for each word.
 */
import { assert } from '../assert.ts';
import { FOLD_WASM } from './fold-wasm.ts';

/** The exports of fold.wat. */
interface Kernel {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly fold: (target: number, source: number, bytes: number, ...distances: number[]) => void;
}

declare const WebAssembly:
  | {
      validate(bytes: Uint8Array): boolean;
      readonly Module: new (bytes: Uint8Array) => object;
      readonly Instance: new (module: object) => { readonly exports: Kernel };
    }
  | undefined;

/** The exponents of a multiple of a CRC's polynomial, falling from at most 252 to 0. */
export type SparseMultiple = readonly [number, number, number, number, number, number];

/** For shorter messages, folding saves less than the CRC of its result costs. */
export const FOLDED_BYTES_MIN: number = 16 << 10;

const WORD_BYTES = 16;
/** The kernel takes four words at a time. */
const BLOCK_BYTES = 4 * WORD_BYTES;
/** The kernel's memory: zeros, a remainder followed by the next piece of the message, the next remainder. */
const WORK_AT = 4 << 10;
const PIECE_BYTES = 24 << 10;
const REMAINDER_AT = 2 * WORK_AT + PIECE_BYTES;

let shared: { readonly fold: Kernel['fold']; readonly memory: Buffer } | null | undefined;

/** Null without WebAssembly or its SIMD instructions, or without address space for the memory. */
function openKernel(): NonNullable<typeof shared> | null {
  const code = Buffer.from(FOLD_WASM, 'base64');
  if (typeof WebAssembly === 'undefined' || !WebAssembly.validate(code)) return null;
  try {
    const { fold, memory } = new WebAssembly.Instance(new WebAssembly.Module(code)).exports;
    return { fold, memory: Buffer.from(memory.buffer) };
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

/**
 * Returns bytes whose CRC, continued from 0xFFFFFFFF, equals that of `bytes` continued from `seed`. They are
 * valid until the next call. Undefined if this platform cannot run the kernel.
 */
export function foldMessage(bytes: Uint8Array, seed: number, multiple: SparseMultiple): Buffer | undefined {
  assert(bytes.length >= FOLDED_BYTES_MIN, 'a folded message is longer than its remainder');
  if (shared === undefined) shared = openKernel();
  if (shared === null) return undefined;
  const { fold, memory } = shared;
  const [degree, ...others] = multiple;
  const distances = others.map((exponent) => (degree - exponent) * WORD_BYTES);
  const remainderBytes = BLOCK_BYTES * Math.ceil((degree * WORD_BYTES) / BLOCK_BYTES);
  const end = bytes.length - (bytes.length % BLOCK_BYTES);
  for (let at = 0, held = 0; at < end; at += PIECE_BYTES, held = remainderBytes) {
    const piece = bytes.subarray(at, Math.min(end, at + PIECE_BYTES));
    memory.set(piece, WORK_AT + held);
    // The register of a CRC begins as the seed's complement. XORing that into the message does the same.
    if (at === 0) memory.writeInt32LE(memory.readInt32LE(WORK_AT) ^ ~seed, WORK_AT);
    const quotientEnd = WORK_AT + held + piece.length - remainderBytes;
    memory.copyWithin(REMAINDER_AT, quotientEnd, quotientEnd + remainderBytes);
    memory.fill(0, quotientEnd, quotientEnd + remainderBytes);
    fold(WORK_AT, WORK_AT, quotientEnd - WORK_AT, ...distances);
    fold(REMAINDER_AT, quotientEnd, remainderBytes, ...distances);
    memory.copyWithin(WORK_AT, REMAINDER_AT, REMAINDER_AT + remainderBytes);
  }
  memory.set(bytes.subarray(end), WORK_AT + remainderBytes);
  return memory.subarray(WORK_AT, WORK_AT + remainderBytes + bytes.length - end);
}
