/**
 * Tracks the open connections of one endpoint. Each is bound to the region that served the endpoint when it
 * opened.
 *
 * That region is the connection's *routing target*. When the endpoint leads to another one, as after a
 * failover, the connection is *stale*. It is then closed, so that its client connects again.
 */

import type { ApiName } from '../api/protocol/index.ts';
import type { RegionApis } from '../region/index.ts';
import type { Connection, ConnectionHandler, Hold } from '../runtime/index.ts';

/** The APIs of the region that serves an endpoint. */
export interface ApiTarget extends Pick<RegionApis, 'accept' | 'handle'> {
  /**
   * Whether the connections to an earlier target of the endpoint may stay open. By default they are closed.
   */
  keeps?(earlier: ApiTarget): boolean;
}

interface Binding {
  readonly api: ApiName;
  readonly target: ApiTarget | undefined;
  readonly handler: ConnectionHandler | undefined;
}

/** Whether the handler of a stale connection closes it itself. */
export function staysOpen(handler: ConnectionHandler | undefined): boolean {
  return handler?.retire?.() === true || handler?.linger?.() !== undefined;
}

/** Ends a stale connection in the way of its protocol. */
export function endStale(
  connection: Pick<Connection, 'close'>,
  handler: ConnectionHandler | undefined,
): void {
  if (!staysOpen(handler)) void Promise.resolve(handler?.onShutdown?.()).then(() => connection.close());
}

export class ApiConnections {
  readonly #target: () => ApiTarget | undefined;
  readonly #onUnserved: (() => void) | undefined;
  readonly #hold: Hold | undefined;
  readonly #bound = new Map<Connection, Binding>();
  #isClosing = false;

  /** `target` is undefined while the region is down. */
  constructor(target: () => ApiTarget | undefined, onUnserved?: () => void, hold?: Hold) {
    this.#hold = hold;
    this.#target = target;
    this.#onUnserved = onUnserved;
  }

  accept(api: ApiName, connection: Connection): ConnectionHandler {
    const target = this.#target();
    const handler = target?.accept(api, connection);
    this.#bound.set(connection, { api, target, handler });
    if (target === undefined) this.#onUnserved?.();
    const pass: ConnectionHandler['onData'] = (data, isText) => {
      const isCurrent = this.#isCurrent(target) && !this.#isClosing;
      if (handler !== undefined && (isCurrent || staysOpen(handler))) handler.onData(data, isText);
      else connection.close();
    };
    return {
      onData: (data, isText) => {
        const hold = this.#hold?.();
        if (hold === undefined) return pass(data, isText);
        const held = Buffer.from(data);
        void hold.then(() => this.#bound.has(connection) && pass(held, isText));
      },
      onClose: () => {
        this.#bound.delete(connection);
        handler?.onClose();
      },
    };
  }

  /** Drops the connections to a target that the endpoint no longer leads to, and all those of `staleApi`. */
  dropStale(staleApi?: ApiName): void {
    for (const [connection, { api, target, handler }] of this.#bound)
      if (api === staleApi || !this.#isCurrent(target)) endStale(connection, handler);
  }

  /** See `ConnectionHandler.release`. */
  release(): void {
    for (const { handler } of this.#bound.values()) handler?.release?.();
  }

  /** Resolves when the APIs have notified their clients of the shutdown. */
  async shutDown(): Promise<void> {
    this.#isClosing = true;
    await Promise.all(
      [...this.#bound.values()].map(({ handler }) => handler?.linger?.() ?? handler?.onShutdown?.()),
    );
  }

  #isCurrent(bound: ApiTarget | undefined): boolean {
    const target = this.#target();
    return target === bound || (bound !== undefined && target?.keeps?.(bound) === true);
  }
}
