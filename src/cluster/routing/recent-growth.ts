import type { AccountState } from '../../account/index.ts';
import { type HttpResponse, type Runtime, sleep } from '../../runtime/index.ts';

/** Time for every region to reopen its shard, and for the read leases between them to return. */
const RECENT_MS = 10_000;
const RETRY_MS = 50;

type Answer = HttpResponse | Promise<HttpResponse>;

/** Just after an account has outgrown its only shard, repeats requests that get 503: they had no effect. */
export class RecentGrowth {
  readonly #runtime: Runtime;
  #wasWhole = false;
  #untilMs: number | undefined;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** Call it often, with the node's copy of the account. */
  note(account: AccountState | undefined): void {
    if (account === undefined) return;
    const isWhole = account.shards === undefined;
    if (this.#wasWhole && !isWhole) this.#untilMs = this.#runtime.monotonicMs() + RECENT_MS;
    this.#wasWhole = isWhole;
  }

  get isRecent(): boolean {
    if (this.#untilMs !== undefined && this.#runtime.monotonicMs() >= this.#untilMs)
      this.#untilMs = undefined;
    return this.#untilMs !== undefined;
  }

  async repeat(answer: () => Answer): Promise<HttpResponse> {
    for (;;) {
      const response = await answer();
      if (response.status !== 503 || !this.isRecent) return response;
      response.onSent?.();
      await sleep(this.#runtime, RETRY_MS);
    }
  }
}
