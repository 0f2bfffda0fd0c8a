/**
 * Locks that order the contending traversals of one process, first come, first served. A traversal takes
 * locks in the order of `Purpose`, and all keys of one purpose at once, so no deadlock can form.
 */
import type { ContainerPath } from '../../../engine/index.ts';

type Purpose = 'repeat request' | 'merge' | 'repeat step' | 'write';

export interface LockRequest {
  readonly purpose: Purpose;
  readonly path: ContainerPath;
  readonly keys: readonly string[];
  readonly isShared?: boolean;
}

interface Queue {
  length: number;
  /** Resolves when everyone now in the queue has released the lock. */
  all?: Promise<unknown>;
  /** Resolves when the last exclusive holder in the queue has released it. */
  exclusive?: Promise<unknown>;
}

export class Locks {
  readonly #queues = new Map<string, Queue>();

  async hold<T>({ purpose, path, keys, isShared }: LockRequest, task: () => Promise<T>): Promise<T> {
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    const places = [...new Set(keys)].map((key) => {
      const name = `${purpose}/${path.database}/${path.container}/${key}`;
      const queue = this.#queues.get(name) ?? { length: 0 };
      const ahead = isShared ? queue.exclusive : queue.all;
      queue.length++;
      queue.all = queue.all?.then(() => released) ?? released;
      if (!isShared) queue.exclusive = queue.all;
      this.#queues.set(name, queue);
      return { name, queue, ahead };
    });
    try {
      for (const { ahead } of places) if (ahead !== undefined) await ahead;
      return await task();
    } finally {
      release();
      for (const { name, queue } of places) if (--queue.length === 0) this.#queues.delete(name);
    }
  }
}
