/** Orders the pipelined requests of one connection: only safe methods run in parallel (RFC 9112, 9.3.2). */
export class Pipeline {
  readonly #waiting: { readonly isSafe: boolean; readonly start: () => void }[] = [];
  #running = 0;
  #areRunningSafe = true;

  /** Calls `start` when it is the request's turn. */
  add(method: string | undefined, start: () => void): void {
    this.#waiting.push({ isSafe: method === 'GET' || method === 'HEAD', start });
    this.#advance();
  }

  /** Records that a started request has its response. */
  finish(): void {
    this.#running--;
    if (this.#waiting.length > 0) queueMicrotask(() => this.#advance());
  }

  #advance(): void {
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      if (this.#running > 0 && !(next.isSafe && this.#areRunningSafe)) return;
      this.#waiting.shift();
      this.#running++;
      this.#areRunningSafe = next.isSafe;
      next.start();
    }
  }
}
