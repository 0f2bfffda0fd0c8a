/** Input that has arrived in chunks, and is read from the front. */
export class ByteQueue {
  #chunks: Buffer[] = [];
  #length = 0;

  get length(): number {
    return this.#length;
  }

  push(data: Buffer): void {
    if (data.length === 0) return;
    this.#chunks.push(data);
    this.#length += data.length;
  }

  /** A buffer that starts with the first `count` bytes; undefined until so many have arrived. */
  peek(count: number): Buffer | undefined {
    if (this.#length < count) return undefined;
    if ((this.#chunks[0] as Buffer).length < count)
      this.#chunks = [Buffer.concat(this.#chunks, this.#length)];
    return this.#chunks[0];
  }

  /** All bytes, which stay in the queue. */
  toBase64(): string {
    return Buffer.concat(this.#chunks, this.#length).toString('base64');
  }

  /** Removes the first `count` bytes, once so many have arrived. */
  take(count: number): Buffer | undefined {
    const data = this.peek(count);
    if (data === undefined) return undefined;
    this.#length -= count;
    if (data.length === count) this.#chunks.shift();
    else this.#chunks[0] = data.subarray(count);
    return data.subarray(0, count);
  }
}
