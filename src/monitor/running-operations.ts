import { DatabaseError } from '../errors/index.ts';
import type { Runtime } from '../runtime/index.ts';
import { cut, NAME_LENGTH_MAX, type OperationReport, SHAPE_LENGTH_MAX } from './operation-report.ts';

export type RunningFacts = Pick<OperationReport, 'api' | 'database' | 'container' | 'operation' | 'shape'>;

export interface RunningOperation extends RunningFacts {
  readonly id: string;
  readonly durationMs: number;
  readonly cancellable: boolean;
}

/** A request under way, as its API enters it. */
export interface RunningEntry {
  /** By the monotonic clock. */
  readonly startedMs: number;
  /** Called only for a listing, so that a request pays nothing for it. */
  readonly describe: () => RunningFacts;
  /** Undefined for a request that cannot stop halfway. */
  readonly cancel: (() => void) | undefined;
}

export const CANCELLED_MESSAGE = 'An operator has cancelled the request.';
const LISTED_MAX = 100;

export function isCancellation(error: unknown): boolean {
  return error instanceof Error && error.message === CANCELLED_MESSAGE;
}

/** The requests under way in the APIs that one process serves for a region. */
export class RunningOperations {
  readonly #runtime: Pick<Runtime, 'monotonicMs' | 'uuid'>;
  /** Oldest first. An entry gets its id when it is first listed. */
  readonly #ids = new Map<RunningEntry, string | undefined>();

  constructor(runtime: Pick<Runtime, 'monotonicMs' | 'uuid'>) {
    this.#runtime = runtime;
  }

  /** Returns the function that the API calls when the request ends. */
  begin(entry: RunningEntry): () => void {
    this.#ids.set(entry, undefined);
    return () => void this.#ids.delete(entry);
  }

  /**
   * Lists the read of one page. If it is cancelled, the result rejects at once, so the client asks for no
   * further page. The engine's own time limit ends the read.
   */
  page<T>(startedMs: number, describe: () => RunningFacts, read: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const fail = (error: unknown) => {
        end();
        reject(error);
      };
      const end = this.begin({
        startedMs,
        describe,
        cancel: () => fail(new DatabaseError('BadRequest', CANCELLED_MESSAGE)),
      });
      read.then((result) => {
        end();
        resolve(result);
      }, fail);
    });
  }

  /** The oldest requests. */
  list(): RunningOperation[] {
    return [...this.#ids].slice(0, LISTED_MAX).map(([entry, id = this.#runtime.uuid()]) => {
      this.#ids.set(entry, id);
      const { api, database, container, operation, shape } = entry.describe();
      return {
        id,
        api,
        database: cut(database, NAME_LENGTH_MAX),
        container: cut(container, NAME_LENGTH_MAX),
        operation: cut(operation, NAME_LENGTH_MAX),
        shape: cut(shape, SHAPE_LENGTH_MAX),
        durationMs: Math.round(this.#runtime.monotonicMs() - entry.startedMs),
        cancellable: entry.cancel !== undefined,
      };
    });
  }

  /** False unless such a request is under way here, and can be cancelled. */
  cancel(id: string): boolean {
    const [entry] = [...this.#ids].find(([, own]) => own === id) ?? [];
    entry?.cancel?.();
    return entry?.cancel !== undefined;
  }
}
