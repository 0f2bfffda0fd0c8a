import type { Deployment } from '../api/management/index.ts';
import type { Logger } from '../base/index.ts';

/** How an open account ends: by closing, or by a failure after which it cannot guarantee durability. */
export class AccountLifetime {
  readonly #logger: Logger;
  readonly #isTenant: boolean;
  readonly #closers: (() => Promise<void>)[] = [];
  #deployment: Deployment | undefined;
  #failure: { readonly reason: unknown } | undefined;

  constructor(logger: Logger, isTenant: boolean) {
    this.#logger = logger;
    this.#isTenant = isTenant;
  }

  /** Closers run in reverse order. */
  onClose(...closers: (() => Promise<void>)[]): void {
    this.#closers.push(...closers);
  }

  /** Call once the regions are open. @throws the reason of a failure while they were opening. */
  watch(deployment: Deployment): void {
    if (this.#failure !== undefined) throw this.#failure.reason;
    this.#deployment = deployment;
  }

  readonly hasFailed = (): boolean => this.#failure !== undefined;

  /** Ends the process for the default account. A tenant's regions stop as in a crash, and answer 503. */
  readonly fail = (reason: unknown): void => {
    if (this.hasFailed()) return;
    this.#failure = { reason };
    this.#logger.error(
      `stopping: ${reason instanceof Error ? (reason.stack ?? reason.message) : String(reason)}`,
    );
    if (!this.#isTenant) process.exit(1);
    const deployment = this.#deployment;
    if (deployment !== undefined)
      void Promise.allSettled(deployment.regions.map((region) => deployment.kill(region)));
  };

  /** Listeners were opened last and so close first: requests in flight finish before anything they need. */
  async close(): Promise<void> {
    if (this.hasFailed()) return this.abandon();
    for (const close of this.#closers.splice(0).reverse()) await close();
  }

  /** Closes whatever can still be closed. */
  async abandon(): Promise<void> {
    for (const close of this.#closers.splice(0).reverse()) await close().catch(() => undefined);
  }
}
