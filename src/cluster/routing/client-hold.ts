import { type Runtime, sleep } from '../../runtime/index.ts';

/** As long as a shard that stops waits for its calls. */
const DRAIN_MS = 3_000;
const POLL_MS = 2;
/** Below the request timeouts of the official clients. */
const HOLD_MS_MAX = 20_000;

/** Keeps a node's HTTP requests waiting while its only shard reopens as one of several. */
export class ClientHold {
  /** The requests that the shard's APIs are answering. */
  running = 0;
  readonly #runtime: Runtime;
  #held: { readonly ended: Promise<void>; readonly end: () => void } | undefined;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** Resolves when requests may pass again; undefined if they may now. */
  get ended(): Promise<void> | undefined {
    return this.#held?.ended;
  }

  /** Holds new requests, and waits briefly for those in flight. */
  async begin(): Promise<void> {
    const runtime = this.#runtime;
    const cancel = runtime.after(HOLD_MS_MAX, () => this.end());
    let end: () => void = cancel;
    const ended = new Promise<void>((resolve) => {
      end = () => {
        cancel();
        resolve();
      };
    });
    this.#held = { ended, end };
    const endMs = runtime.monotonicMs() + DRAIN_MS;
    while (this.running > 0 && runtime.monotonicMs() < endMs) await sleep(runtime, POLL_MS);
  }

  end(): void {
    this.#held?.end();
    this.#held = undefined;
  }
}
