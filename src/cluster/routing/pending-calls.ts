/** Only a backstop: the leader has its own deadlines, and a ping notices one that hangs. */
export const RELAY_TIMEOUT_MS = 660_000;

/**
 * The calls that wait for another node. A node that hangs neither answers nor closes its channel, so without
 * this they would wait for a timeout while its successor already serves.
 */
export class PendingCalls {
  readonly #pending = new Map<() => void, () => boolean>();

  /** The answer, or undefined as soon as the call `isMisdirected`. Its outcome is then unknown. */
  watch<T>(answer: Promise<T>, isMisdirected: () => boolean): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      const giveUp = (): void => resolve(undefined);
      this.#pending.set(giveUp, isMisdirected);
      void answer.then(resolve, reject).then(() => this.#pending.delete(giveUp));
    });
  }

  /** Call it whenever a leader may have changed. */
  review(): void {
    for (const [giveUp, isMisdirected] of this.#pending) if (isMisdirected()) giveUp();
  }
}
