const ARENA_BYTES = 2 << 20;

interface Arena {
  readonly segment: number;
  /** Offset in the segment of the first byte. */
  readonly start: number;
  readonly buffer: Buffer;
  used: number;
}

/**
 * The newest bytes of the stream. Groups are encoded in it, written to disk from it, and read from it by
 * readers that follow the tail. It recycles its buffers. Otherwise every byte written would be allocated in
 * buffers that live long enough to force a major garbage collection every few seconds.
 */
export class TailCache {
  readonly #bytesMax: number;
  readonly #arenas: Arena[] = [];
  #bytes = 0;
  /** The buffer of the last evicted arena, kept for reuse. */
  #free: Buffer | undefined;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Reserves space for the `bytes` that will be written at `offset` of `segment`. Earlier reservations must
   * be on disk by now, because their memory may be reused. A group above the cache's limit is not kept.
   */
  reserve(segment: number, offset: number, bytes: number): Buffer {
    if (bytes > this.#bytesMax) return Buffer.allocUnsafeSlow(bytes);
    let arena = this.#arenas.at(-1);
    const follows = arena !== undefined && arena.segment === segment && arena.start + arena.used === offset;
    if (arena === undefined || !follows || arena.used + bytes > arena.buffer.length) {
      const buffer = this.#allocate(bytes);
      arena = { segment, start: offset, buffer, used: 0 };
      this.#arenas.push(arena);
      this.#bytes += buffer.length;
      this.#evict();
    }
    arena.used += bytes;
    return arena.buffer.subarray(arena.used - bytes, arena.used);
  }

  /**
   * All cached bytes from `offset` of `segment` on; undefined if that offset is not cached. They are valid
   * only until the next `reserve`, so copy what you need before any `await`.
   */
  find(segment: number, offset: number): Buffer | undefined {
    // Search from the newest, because readers of the cache are near the tail.
    for (let index = this.#arenas.length - 1; index >= 0; index--) {
      const arena = this.#arenas[index];
      if (arena === undefined || arena.segment < segment) return undefined;
      const from = offset - arena.start;
      if (arena.segment === segment && from >= 0 && from < arena.used) {
        return arena.buffer.subarray(from, arena.used);
      }
    }
    return undefined;
  }

  #allocate(bytes: number): Buffer {
    const size = Math.max(bytes, Math.min(ARENA_BYTES, this.#bytesMax >> 2));
    const free = this.#free;
    if (free?.length !== size) return Buffer.allocUnsafeSlow(size);
    this.#free = undefined;
    return free;
  }

  #evict(): void {
    while (this.#bytes > this.#bytesMax && this.#arenas.length > 1) {
      const { buffer } = this.#arenas.shift() as Arena;
      this.#bytes -= buffer.length;
      if (buffer.length <= ARENA_BYTES) this.#free = buffer;
    }
  }
}
