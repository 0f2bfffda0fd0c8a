import { MongoError } from './bson/index.ts';

export function interrupted(): MongoError {
  return new MongoError('Interrupted', 'operation was interrupted');
}

/** Whether `killOp` has asked an operation to end. A working operation notices at its next pause. */
export class Interruption {
  isRequested = false;
  #wake: (() => void) | undefined;

  request(): void {
    this.isRequested = true;
    this.#wake?.();
  }

  /** Ends a wait at once when interrupted. What was awaited runs on, so it must change nothing. */
  race<T>(wait: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#wake = () => reject(interrupted());
      wait.then(resolve, reject);
      if (this.isRequested) this.#wake();
    });
  }
}
