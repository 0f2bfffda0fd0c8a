/** The stores of a process reuse their I/O buffers, because V8 answers new ones with full collections. */
import { beforeCopying, memoryCap } from '../../base/index.ts';

const SIZES = [
  { bytes: 32 << 10, sparesMax: 64, spares: [] as Buffer[] },
  { bytes: 320 << 10, sparesMax: 48, spares: [] as Buffer[] },
  /** Any item of the NoSQL API fits. */
  { bytes: 2560 << 10, sparesMax: 4, spares: [] as Buffer[] },
];

let spareBytes = 0;

export const NO_BYTES: Buffer = Buffer.alloc(0);

/** A buffer of at least `bytes`, with any content. */
export function takeBuffer(bytes: number): Buffer {
  for (const size of SIZES) {
    if (bytes > size.bytes) continue;
    const spare = size.spares.pop();
    spareBytes -= spare?.length ?? 0;
    return spare ?? Buffer.allocUnsafeSlow(size.bytes);
  }
  beforeCopying(bytes);
  return Buffer.allocUnsafeSlow(bytes);
}

/** Nothing may use the buffer afterwards, not even a read in the thread pool. */
export function returnBuffer(buffer: Buffer): void {
  if (spareBytes + buffer.length > memoryCap('spareBuffers')) return;
  for (const { bytes, spares, sparesMax } of SIZES) {
    if (buffer.length !== bytes || spares.length >= sparesMax) continue;
    spares.push(buffer);
    spareBytes += bytes;
  }
}
