import { promisify } from 'node:util';
import {
  type BrotliOptions,
  brotliCompress,
  brotliCompressSync,
  brotliDecompress,
  brotliDecompressSync,
  constants,
} from 'node:zlib';

/** Brotli at its fastest. The caller must not change the bytes until the promise settles. */
export interface Compression {
  compress(bytes: Uint8Array): Promise<Buffer>;
  /** `length` is that of the result. */
  decompress(bytes: Uint8Array, length: number): Promise<Buffer>;
}

/** One output buffer with room to spare, so that a call takes one trip to the thread pool and no copy. */
function optionsFor(length: number): BrotliOptions {
  return { chunkSize: length + constants.Z_MIN_CHUNK };
}

function fastestFor({ length }: Uint8Array): BrotliOptions {
  return { ...optionsFor(length), params: { [constants.BROTLI_PARAM_QUALITY]: 0 } };
}

/** Works in the thread pool, and so finishes at a time that no simulation could repeat. */
export const POOLED_COMPRESSION: Compression = {
  compress: (bytes) => promisify(brotliCompress)(bytes, fastestFor(bytes)),
  decompress: (bytes, length) => promisify(brotliDecompress)(bytes, optionsFor(length)),
};

/** Gives the same results on the calling thread: for the simulator, and for tools that serve no requests. */
export const BLOCKING_COMPRESSION: Compression = {
  compress: async (bytes) => brotliCompressSync(bytes, fastestFor(bytes)),
  decompress: async (bytes, length) => brotliDecompressSync(bytes, optionsFor(length)),
};
