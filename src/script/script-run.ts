import type { Json, JsonObject } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { ThreadWaits } from './thread-waits.ts';

/** The kind of a script, which determines the environment that it runs in. */
export type ScriptKind =
  /** Stored procedures and merge procedures: the context, and arguments. */
  | 'procedure'
  /** Triggers: the context, with the request (and for post-triggers the response) of the write. */
  | 'trigger'
  /** User-defined functions in queries: JavaScript built-ins only. */
  | 'function'
  /**
   * JavaScript built-ins only. The source answers its argument, hands the answer to the host as the `body` of
   * a request, and then answers the `resource` of the host's result in the same way, until there is none.
   */
  | 'responder';

export interface ScriptLimits {
  /** The limit on elapsed time from the first instruction, including waits for the database. */
  readonly timeMs: number;
  /** The limit on the memory that the script's realm allocates. */
  readonly memoryBytes: number;
  /**
   * A deterministic work limit, in interrupts of roughly ten thousand instructions each. It stops a run at
   * the same instruction every time, even when the clock does not advance, as in the simulator.
   */
  readonly interrupts: number;
  /** The maximum number of collection calls in one run; further calls are not accepted. */
  readonly requests: number;
}

/** The default limits: those of the hosted service, where it publishes any. */
export const SCRIPT_LIMITS: ScriptLimits = {
  timeMs: 5000,
  memoryBytes: 64 << 20,
  interrupts: 200_000,
  requests: 10_000,
};

/** The fraction of the time limit after which calls are refused, so that a script can finish gracefully. */
export const ACCEPT_SHARE = 0.8;

/** One collection call. `link` and the other fields come from the script and are not validated. */
export interface HostRequest {
  readonly op: 'create' | 'read' | 'replace' | 'upsert' | 'patch' | 'delete' | 'query' | 'list';
  readonly link: Json | undefined;
  readonly body: Json | undefined;
  readonly query: Json | undefined;
  readonly options: JsonObject;
}

/** The result of one request, as passed to the script's callback. `number` is an HTTP-like status. */
export type HostResult =
  | { readonly resource: Json | undefined }
  | { readonly notModified: true; readonly etag: string }
  | { readonly feed: readonly Json[]; readonly continuation: string | undefined }
  | { readonly error: { readonly number: number; readonly body: string } };

/**
 * Executes the database requests of one run. Errors caused by the script must be returned as results, not as
 * rejections. The host may handle only a prefix of the requests; the runner resubmits the rest.
 *
 * `endMs` is the run's deadline on the monotonic clock. At the deadline the run may end without waiting for
 * the results; it always ends if the host rejects with `outOfTime`.
 */
export type ScriptHost = (requests: readonly HostRequest[], endMs: number) => Promise<readonly HostResult[]>;

export function outOfTime(): DatabaseError {
  return new DatabaseError('ScriptTimeout', 'The script took too long and was ended; nothing was written.');
}

export interface ScriptRun {
  readonly kind: ScriptKind;
  /** Source text of a function. */
  readonly source: string;
  /** For a user-defined function: each row's arguments, each wrapped as `[value]`, or `[]` for undefined. */
  readonly arguments: readonly Json[];
  /** Pre-serialized JSON that replaces `arguments`, since large values are slow to serialize. */
  readonly argumentsText?: string;
  /** The container's links, as `getSelfLink` and `getAltLink` give them. */
  readonly selfLink?: string;
  readonly altLink?: string;
  /** `Geometry` makes `__.spatial` measure on a plane instead of the Earth. */
  readonly geospatialType?: string | undefined;
  /** The request of a trigger. */
  readonly requestBody?: Json | undefined;
  readonly operationType?: string;
  /** The response of a post-trigger. */
  readonly responseBody?: Json | undefined;
  readonly responseValues?: Readonly<Record<string, string>>;
  /** Whether `console`, `flatten()` and a trigger's calls without effect behave as in Azure. */
  readonly isStrict?: boolean;
  /** Whether to capture `console.log` output. */
  readonly isLogging?: boolean;
  readonly limits: ScriptLimits;
  /** A monotonic deadline at which the run times out regardless of `limits`, even if it is still waiting. */
  readonly endMs?: number;
  /** Records how long the run waits for a thread. */
  readonly waits?: ThreadWaits;
  /** Receives the request units of the run's computation, however the run ends. */
  readonly onWork?: ((units: number) => void) | undefined;
}

export type ScriptOutcome =
  | {
      readonly kind: 'done';
      /** The response body set by `setBody`; undefined if none was set. */
      readonly body: Json | undefined;
      readonly requestBody: Json | undefined;
      readonly log: string;
      /** Whether any collection call was refused, in which case the script's work may be incomplete. */
      readonly hasRefused: boolean;
    }
  | {
      readonly kind: 'failed';
      /**
       * `exception`: the script threw. `time`, `memory`: it exceeded that limit. `crash`: the sandbox itself
       * failed and was discarded.
       */
      readonly reason: 'exception' | 'time' | 'memory' | 'crash';
      readonly message: string;
      /** The `number` of the error that was thrown, if it is an integer. */
      readonly number: number | undefined;
      readonly log: string;
      /** Whether any collection call was refused, which may be why the script threw. */
      readonly hasRefused: boolean;
    };

/** The sandbox's only interface. */
export interface ScriptRunner {
  /**
   * Runs a script to completion. Any script failure resolves as a `failed` outcome.
   *
   * @throws DatabaseError `TooManyRequests` if too many runs are queued. Rejections of `host` propagate.
   */
  run(run: ScriptRun, host: ScriptHost): Promise<ScriptOutcome>;
  /** Fails in-flight runs and rejects new ones. */
  close(): void;
}
