import { type AccountState, type Directory, isGone, regionGone } from '../account/index.ts';
import {
  createHttpRefusal,
  createInterruptedRefusal,
  createRefusal,
  createRegionDownRefusal,
  isBatch,
  type Refusal,
  type SqlApi,
} from '../api/sql/index.ts';
import { Slots } from '../base/index.ts';
import type { HttpHandler, HttpRefusal, HttpRequest, HttpResponse, Runtime } from '../runtime/index.ts';

interface RegionGateOptions {
  readonly runtime: Runtime;
  readonly directory: Directory;
  readonly region: string;
}

/** The NoSQL API of one opening of the region. */
interface Target {
  readonly api: SqlApi;
  /** For each request in flight, the function that answers it if the region is killed. */
  readonly waiting: Slots<() => void>;
  hasStoreFailed: boolean;
}

/** Decides whether a client's request reaches the region, waits or is refused. It outlives restarts. */
export class RegionGate {
  /** False until a new or wiped region has caught up with its peers; see admission.ts. */
  isAdmitted = false;
  readonly #options: RegionGateOptions;
  readonly #turnAway: HttpHandler;
  readonly #refuseMalformed: (status: HttpRefusal) => HttpResponse;
  readonly #down: Refusal;
  readonly #interrupted: Refusal;
  #target: Target | undefined;
  #paused: { readonly ended: Promise<void>; readonly end: () => void } | undefined;
  #seen: { readonly state: AccountState; readonly isGone: boolean } | undefined;

  constructor(options: RegionGateOptions) {
    this.#options = options;
    this.#turnAway = createRefusal(options.runtime, regionGone(options.region));
    this.#refuseMalformed = createHttpRefusal(options.runtime);
    this.#down = createRegionDownRefusal(
      options.runtime,
      `The region '${options.region}' is not running.`,
      () => options.directory.state.regions.length > 1,
    );
    this.#interrupted = createInterruptedRefusal(options.runtime, this.#down);
  }

  open(api: SqlApi): void {
    this.#target = { api, waiting: new Slots(), hasStoreFailed: false };
  }

  /** Refuses new requests, and lets those in flight finish. */
  close(): void {
    this.#target = undefined;
  }

  /** Also answers the requests in flight and the paused ones. A write in flight gets 408, the others 503. */
  abandon(): void {
    const waiting = this.#target?.waiting;
    this.close();
    this.resume();
    for (const giveUp of waiting?.drain() ?? []) giveUp();
  }

  /** Requests that have met the failed store get 503, which clients retry, in place of 500. */
  noteStoreFailure(): void {
    if (this.#target !== undefined) this.#target.hasStoreFailed = true;
  }

  get hasRequests(): boolean {
    return this.#target?.waiting.isEmpty === false;
  }

  get isPaused(): boolean {
    return this.#paused !== undefined;
  }

  pause(): void {
    let end: () => void = () => undefined;
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    this.#paused ??= { ended, end };
  }

  resume(): void {
    this.#paused?.end();
    this.#paused = undefined;
  }

  /** For the other APIs: whether a request may pass, or the end of the pause after which to ask again. */
  readonly admits = (): boolean | Promise<void> =>
    this.#paused?.ended ?? (this.isAdmitted && !this.#isGone());

  readonly handle: HttpHandler = (request) => {
    if (this.#paused !== undefined) return this.#paused.ended.then(() => this.handle(request));
    const target = this.isAdmitted ? this.#target : undefined;
    if (this.#isGone()) return this.#seeOff(request, target);
    if (target === undefined) return this.#down(request);
    const answer = target.api.handler(request);
    return answer instanceof Promise
      ? this.#unlessKilled(request, target, answer)
      : this.#retryable(request, target, answer);
  };

  readonly refuse = (status: HttpRefusal): HttpResponse =>
    this.#target?.api.refuse(status) ?? this.#refuseMalformed(status);

  #retryable(request: HttpRequest, target: Target, response: HttpResponse): HttpResponse {
    if (response.status !== 500 || !target.hasStoreFailed) return response;
    // A single write reads the store before it is logged, so it had no effect. Part of a bulk request may
    // have.
    return (isBatch(request) ? this.#interrupted : this.#down)(request);
  }

  /**
   * A region that has left still serves the account document, by which clients find the other regions. It
   * refuses everything else, and closes the connection.
   */
  async #seeOff(request: HttpRequest, target: Target | undefined): Promise<HttpResponse> {
    const isForAccount = request.method === 'GET' && request.target === '/';
    const handle = isForAccount && target !== undefined ? target.api.handler : this.#turnAway;
    return { ...(await handle(request)), isLast: true };
  }

  #unlessKilled(request: HttpRequest, target: Target, answer: Promise<HttpResponse>): Promise<HttpResponse> {
    const { waiting } = target;
    return new Promise((resolve) => {
      let isAbandoned = false;
      const slot = waiting.add(() => {
        isAbandoned = true;
        resolve(this.#interrupted(request));
      });
      void answer.then((response) => {
        if (isAbandoned) return;
        waiting.remove(slot);
        resolve(this.#retryable(request, target, response));
      });
    });
  }

  /** Cached for each state of the account, because every request asks. */
  #isGone(): boolean {
    const { state } = this.#options.directory;
    if (state !== this.#seen?.state) this.#seen = { state, isGone: isGone(state, this.#options.region) };
    return this.#seen.isGone;
  }
}
