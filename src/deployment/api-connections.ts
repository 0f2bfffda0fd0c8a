/**
 * Tracks the open connections of one endpoint. Each is bound to the region that served the endpoint when it
 * opened.
 *
 * That region is the connection's *routing target*. When the endpoint leads to another one, as after a
 * failover, the connection is *stale*. It is then closed, so that its client connects again. A connection
 * that moves (see movable-connection.ts) is bound to its new target.
 */

import type { ApiName } from '../api/protocol/index.ts';
import type { RegionApis } from '../region/index.ts';
import type { Connection, ConnectionHandler, Hold } from '../runtime/index.ts';
import { MovableConnection, type MovePolicy } from './movable-connection.ts';

/** The APIs of the region that serves an endpoint. */
export interface ApiTarget extends Pick<RegionApis, 'accept' | 'handle'> {
  /**
   * Whether the connections to an earlier target of the endpoint may stay open. By default they are closed.
   */
  keeps?(earlier: ApiTarget): boolean;
  /** Set if Cassandra and Gremlin connections can move on to a later target that has the same policy. */
  readonly moves?: MovePolicy;
}

interface Binding {
  readonly api: ApiName;
  target: ApiTarget | undefined;
  handler?: ConnectionHandler | undefined;
}

/** A MongoDB driver can be told to repeat its request on a new connection. */
const MOVABLE_APIS: readonly ApiName[] = ['cassandra', 'gremlin'];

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
    const binding: Binding = { api, target };
    const moves = MOVABLE_APIS.includes(api) ? target?.moves : undefined;
    const bind = (client: Connection): ConnectionHandler | undefined => {
      binding.target = this.#target();
      return binding.target?.moves === moves ? binding.target?.accept(api, client) : undefined;
    };
    const handler = moves ? new MovableConnection(connection, bind, moves) : target?.accept(api, connection);
    binding.handler = handler;
    this.#bound.set(connection, binding);
    if (target === undefined) this.#onUnserved?.();
    const pass: ConnectionHandler['onData'] = (data, isText) => {
      const isCurrent = this.#isCurrent(binding) && !this.#isClosing;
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
    for (const [connection, binding] of this.#bound)
      if (binding.api === staleApi || !this.#isCurrent(binding)) endStale(connection, binding.handler);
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

  #isCurrent({ target: bound, handler }: Binding): boolean {
    if (handler instanceof MovableConnection && handler.isBetweenHandlers) return true;
    const target = this.#target();
    return target === bound || (bound !== undefined && target?.keeps?.(bound) === true);
  }
}
