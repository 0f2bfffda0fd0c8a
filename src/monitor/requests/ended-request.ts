/** A client's request as the figures know it: where it went, and how it ended for the client. */
import { isOverBudget } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';

/** `read` is a read by key. `query` is any other read of items, for one page. */
export type RequestKind = 'read' | 'write' | 'query';

export interface Ending {
  /** The HTTP status, or the one that means the same as the error of another protocol. */
  readonly status: number;
  /** The client has passed a limit of its own, so its 429 or 408 counts against no SLA. */
  readonly isOwnLimit?: boolean | undefined;
}

export interface EndedRequest extends Ending {
  /** Names or rids; empty if unknown. */
  readonly database: string;
  readonly container: string;
  readonly operation: string;
  /** `connection`: the client was disconnected before any API could read its request. */
  readonly kind: RequestKind | 'connection';
  readonly charge: number;
  /** The latency SLA leaves the request out: it may wait on purpose, or do any amount of work. */
  readonly isUntimed?: boolean | undefined;
}

/** docs/reference/management-routes.md says what each outcome means for availability. */
export type Outcome = 'ok' | 'refused' | 'throttled' | 'timedOut' | 'failed';

export const UNSERVED_OPERATIONS = {
  read: 'unservedRead',
  write: 'unservedWrite',
  connection: 'unservedConnection',
} as const;

export const REFUSED_CONNECTION: EndedRequest = unservedRequest('connection', '', '');

/** A request that an outage has kept from its API. */
export function unservedRequest(
  kind: keyof typeof UNSERVED_OPERATIONS,
  database: string,
  container: string,
): EndedRequest {
  return { database, container, operation: UNSERVED_OPERATIONS[kind], kind, status: 503, charge: 0 };
}

/** For an error in any protocol's form, or its message. */
export function isOwnLimit(error: unknown): boolean {
  if (typeof error === 'string') return isOverBudget(error);
  if (error instanceof DatabaseError && error.code === 'ScriptTimeout') return true;
  return error instanceof Error && isOverBudget(error.message);
}

export function outcomeOf({ status, isOwnLimit }: Ending): Outcome {
  if (status < 400) return 'ok';
  if (status === 429) return 'throttled';
  if (status === 408 && !isOwnLimit) return 'timedOut';
  return status >= 500 ? 'failed' : 'refused';
}
