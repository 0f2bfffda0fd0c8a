import { MongoError } from './bson/index.ts';

export function interrupted(): MongoError {
  return new MongoError('Interrupted', 'operation was interrupted');
}

/** Carries a `killOp` request to an operation. A running operation notices it at its next `pause`. */
export class Interruption {
  isRequested = false;
  #wake: (() => void) | undefined;

  request(): void {
    this.isRequested = true;
    this.#wake?.();
  }

  /**
   * Settles like `wait`, but rejects at once on interruption. `wait` keeps running, so it must have no side
   * effects.
   */
  race<T>(wait: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#wake = () => reject(interrupted());
      wait.then(resolve, reject);
      if (this.isRequested) this.#wake();
    });
  }
}
