/**
 * A client's TCP or WebSocket connection to a region that may be paused, stopping, or still loading the API's
 * code. For each piece of input the *gate* is asked: the input passes to the API, waits, or closes the
 * connection. An API's handler may *linger* in place of that close: it then keeps the connection and still
 * gets its input. A *retired* handler runs no more requests.
 */
import {
  type AcceptConnection,
  type Connection,
  type ConnectionHandler,
  type Runtime,
  relayed,
} from '../../runtime/index.ts';
import { QuietClose } from './quiet-close.ts';

export interface Gate {
  readonly runtime: Pick<Runtime, 'after'>;
  /** The API; a promise while it loads or the region is paused; undefined if the region does not serve. */
  enter(): AcceptConnection | Promise<unknown> | undefined;
  onFault(error: unknown): void;
  onClose(connection: GatedConnection): void;
}

/** The state of a conversation that has had no input. */
const UNBEGUN = '';

/** Sits between a client connection and its API, and holds input back while the API cannot take it. */
export class GatedConnection implements ConnectionHandler {
  readonly #connection: Connection;
  readonly #gate: Gate;
  #handler: ConnectionHandler | undefined;
  #held: [data: Buffer, isText: boolean][] | undefined;
  /** Resolves when the gate has let `#held` pass, or has held it again. */
  #entering: Promise<void> | undefined;
  #isSuspended = false;
  #isLeaving = false;
  #isPausedByApi = false;
  #lingering: Promise<void> | undefined;
  #quietClose: QuietClose | undefined;
  #isRetired = false;
  #isClosed = false;

  constructor(connection: Connection, gate: Gate) {
    this.#connection = connection;
    this.#gate = gate;
  }

  onData(data: Buffer, isText: boolean): void {
    if (this.#isClosed) return;
    this.#quietClose?.noteInput();
    if (this.#isRetired) {
      this.#handler?.onData(data, isText);
      return;
    }
    if (this.#held !== undefined) {
      this.#held.push([data, isText]);
      return;
    }
    const accept = this.#lingering === undefined ? this.#gate.enter() : undefined;
    if (accept === undefined) {
      // A handler that retires refuses the request in its protocol, so that the client can retry it.
      if (!this.retire()) this.close();
      this.#handler?.onData(data, isText);
    } else if (accept instanceof Promise) {
      this.#held = [[data, isText]];
      this.#connection.pause();
      this.#entering = accept.then(() => this.#passHeld()).catch((error: unknown) => this.#fail(error));
    } else {
      try {
        this.#handler ??= accept(this.#forApi());
        this.#handler.onData(data, isText);
        if (this.#quietClose?.isUrgent && this.#handler?.suspend) void this.#closeWhenAnswered();
      } catch (error) {
        this.#fail(error);
      }
    }
  }

  onShutdown(): Promise<void> | undefined {
    return this.#handler?.onShutdown?.();
  }

  linger(): Promise<void> | undefined {
    this.#lingering ??= this.#handler?.linger?.();
    return this.#lingering;
  }

  /** A retired handler runs no request, so its input passes the gate even while the region is paused. */
  retire(): boolean {
    this.#isRetired ||= this.#held === undefined && this.#handler?.retire?.() === true;
    return this.#isRetired;
  }

  isBusy(): boolean {
    return this.#isSuspended || this.#handler?.isBusy?.() === true;
  }

  /** The API will stop soon. The connection moves to another if it can, and otherwise ends. */
  leave(): void {
    this.#isLeaving = true;
    if (this.#connection.move === undefined) this.release();
    else this.#connection.move();
  }

  async suspend(): Promise<string | undefined> {
    this.#isSuspended = true;
    while (this.#entering !== undefined && !this.#isClosed) await this.#entering;
    const state = this.#handler === undefined ? UNBEGUN : await this.#handler.suspend?.();
    return this.#isClosed ? undefined : state;
  }

  async restore(state: string): Promise<boolean> {
    try {
      let accept = this.#gate.enter();
      for (; accept instanceof Promise; accept = this.#gate.enter()) await accept;
      if (accept === undefined || this.#isLeaving || this.#isClosed) return false;
      if (state === UNBEGUN) return true;
      this.#handler = accept(this.#forApi());
      return (await this.#handler.restore?.(state)) === true;
    } catch (error) {
      this.#fail(error);
      return false;
    }
  }

  release(): void {
    if (this.#isClosed) return;
    this.#quietClose ??= new QuietClose({
      runtime: this.#gate.runtime,
      isIdle: () => this.#held === undefined && this.#handler?.isIdle?.() === true,
      close: (isQuiet) => {
        if (isQuiet || !this.retire()) this.#drop();
      },
    });
    this.#handler?.release?.();
  }

  onClose(): void {
    const handler = this.#handler;
    this.#quietClose?.cancel();
    this.#isClosed = true;
    this.#handler = undefined;
    this.#gate.onClose(this);
    try {
      handler?.onClose();
    } catch (error) {
      this.#gate.onFault(error);
    }
  }

  /** Closes the connection, unless its handler lingers. */
  close(): void {
    if (this.linger() === undefined) this.#drop();
  }

  /** Runs no further request, so that those which the close fails have had no effect. */
  async #closeWhenAnswered(): Promise<void> {
    this.#held = [];
    this.#connection.pause();
    this.#isSuspended = true;
    await this.#handler?.suspend?.();
    this.#isSuspended = false;
    if (this.#handler?.isIdle?.() === false) this.#passHeld();
    else if (!this.#isClosed) this.#drop();
  }

  #drop(): void {
    this.#connection.close();
    this.onClose();
  }

  #fail(error: unknown): void {
    this.#drop();
    this.#gate.onFault(error);
  }

  #passHeld(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    this.#entering = undefined;
    if (!this.#isPausedByApi) this.#connection.resume();
    for (const [data, isText] of held) this.onData(data, isText);
  }

  /** An API that streams replies passes the gate here, because its client sends nothing. */
  async #drained(): Promise<void> {
    await this.#connection.drained();
    while (!this.#isClosed) {
      const accept = this.#gate.enter();
      if (accept === undefined) this.close();
      if (!(accept instanceof Promise)) return;
      await accept;
    }
  }

  /** The connection reads only while neither the API nor the gate has paused it. */
  #forApi(): Connection {
    const connection = this.#connection;
    return {
      ...relayed(connection),
      write: (data) => {
        this.#quietClose?.noteOutput();
        return connection.write(data);
      },
      drained: () => this.#drained(),
      close: () => {
        this.#isClosed = true;
        connection.close();
      },
      pause: () => {
        this.#isPausedByApi = true;
        connection.pause();
      },
      resume: () => {
        this.#isPausedByApi = false;
        if (this.#held === undefined) connection.resume();
      },
    };
  }
}
