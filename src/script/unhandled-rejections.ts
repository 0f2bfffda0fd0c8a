/** The rejected promises of a realm that have no handler. A script may still attach one until it ends. */
import type { JSValueHandle, QuickJS } from 'quickjs-wasi';

/** Further rejections are only counted, so that a script cannot fill the host's heap with them. */
const KEPT_MAX = 1_000;

export class UnhandledRejections {
  #count = 0;
  /** By identity, oldest first. Holding the promise keeps its identity from being used again. */
  readonly #kept = new Map<number, readonly [promise: JSValueHandle, reason: JSValueHandle]>();

  /** Called when a promise is rejected without a handler, and again if it gets one later. */
  note(promise: JSValueHandle, reason: JSValueHandle, isHandled: boolean): void {
    this.#count += isHandled ? -1 : 1;
    if (isHandled) this.#forget(promise.identity);
    else if (this.#kept.size < KEPT_MAX) this.#kept.set(promise.identity, [promise.dup(), reason.dup()]);
  }

  /**
   * Empty if every rejection is handled; otherwise the reason of the oldest, or undefined if it was not kept.
   */
  reasons(vm: QuickJS): JSValueHandle[] {
    return this.#count === 0 ? [] : [this.#kept.values().next().value?.[1] ?? vm.undefined];
  }

  clear(): void {
    this.#count = 0;
    for (const identity of this.#kept.keys()) this.#forget(identity);
  }

  #forget(identity: number): void {
    for (const handle of this.#kept.get(identity) ?? []) handle.dispose();
    this.#kept.delete(identity);
  }
}
