/**
 * Keeps a client's connection open while the APIs behind it change, as when a shard is handed over. Neither
 * CQL nor Gremlin can ask a client to leave, and their drivers repeat no write, so a close fails requests.
 *
 * The APIs that are about to stop ask for a *move*. The connection then holds the client's input, lets them
 * answer what they have, and takes the state of the conversation to the APIs that serve next.
 */
import { type Connection, type ConnectionHandler, type Runtime, relayed, sleep } from '../runtime/index.ts';

export interface MovePolicy {
  readonly runtime: Runtime;
  /** If not, the connection ends between two requests. */
  isAllowed(): boolean;
  /** How long a conversation may wait for its next APIs. */
  readonly timeoutMs: number;
}

/** Undefined while no APIs serve. */
type Accept = (connection: Connection) => ConnectionHandler | undefined;

/** The connection's tie to one handler. */
interface Link {
  handler?: ConnectionHandler | undefined;
  isPaused: boolean;
  wantsMove: boolean;
}

const RETRY_MS = 50;

export class MovableConnection implements ConnectionHandler {
  /** No APIs have the conversation now. A handler that fails to take it does not end the connection. */
  isBetweenHandlers = false;
  readonly #client: Connection;
  readonly #accept: Accept;
  readonly #policy: MovePolicy;
  #link: Link | undefined;
  /** Set during a move. */
  #held: [data: Buffer, isText: boolean][] | undefined;
  #isReleased = false;
  #isClosed = false;

  constructor(client: Connection, accept: Accept, policy: MovePolicy) {
    this.#client = client;
    this.#accept = accept;
    this.#policy = policy;
    this.#attach();
  }

  onData(data: Buffer, isText: boolean): void {
    if (this.#held === undefined) this.#link?.handler?.onData(data, isText);
    else this.#held.push([data, isText]);
  }

  onShutdown(): Promise<void> | undefined {
    return this.#link?.handler?.onShutdown?.();
  }

  linger(): Promise<void> | undefined {
    return this.#link?.handler?.linger?.();
  }

  release(): void {
    this.#isReleased = true;
    if (this.#held === undefined) this.#link?.handler?.release?.();
  }

  onClose(): void {
    this.#isClosed = true;
    this.#detach();
  }

  #attach(): Link {
    const client = this.#client;
    const link: Link = { isPaused: false, wantsMove: false };
    const setPaused = (isPaused: boolean): void => {
      link.isPaused = isPaused;
      if (this.#link === link && this.#held === undefined) client[isPaused ? 'pause' : 'resume']();
    };
    this.#link = link;
    link.handler = this.#accept({
      ...relayed(client),
      write: (data) => this.#link !== link || client.write(data),
      pause: () => setPaused(true),
      resume: () => setPaused(false),
      close: () => {
        if (this.#link === link && !this.isBetweenHandlers) client.close();
      },
      move: () => {
        link.wantsMove = true;
        // The APIs may ask before `accept` has returned their handler.
        queueMicrotask(() => void this.#moveIfWanted());
      },
    });
    return link;
  }

  #detach(): void {
    const handler = this.#link?.handler;
    this.#link = undefined;
    handler?.onClose();
  }

  async #moveIfWanted(): Promise<void> {
    const former = this.#link;
    if (!former?.wantsMove || this.#held !== undefined) return;
    if (this.#isReleased || !this.#policy.isAllowed()) return former.handler?.release?.();
    const held: [data: Buffer, isText: boolean][] = [];
    this.#held = held;
    this.#client.pause();
    const state = await former.handler?.suspend?.();
    const next = state === undefined ? undefined : await this.#restoreElsewhere(state);
    if (next === undefined) return this.#client.close();
    this.#held = undefined;
    if (!next.isPaused) this.#client.resume();
    for (const [data, isText] of held) this.onData(data, isText);
    if (this.#isReleased) this.release();
    await this.#moveIfWanted();
  }

  /** Undefined if no APIs take the conversation in time, or the client leaves. */
  async #restoreElsewhere(state: string): Promise<Link | undefined> {
    const { runtime } = this.#policy;
    this.isBetweenHandlers = true;
    const cancel = runtime.after(this.#policy.timeoutMs, () => {
      this.onClose();
      this.#client.close();
    });
    while (!this.#isClosed) {
      this.#detach();
      if (await this.#attach().handler?.restore?.(state)) break;
      await sleep(runtime, RETRY_MS);
    }
    cancel();
    this.isBetweenHandlers = false;
    return this.#link;
  }
}
