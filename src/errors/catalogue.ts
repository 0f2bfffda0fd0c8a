/** What a caller who meets the error should do. */
export type Advice =
  | 'fix-request'
  | 'depends-on-data'
  | 'read-again'
  | 'other-replica'
  | 'after-refresh'
  | 'after-delay'
  | 'other-region'
  | 'unknown-outcome'
  | 'report';

/**
 * Every failure a caller may act on. Kinds that call for the same action share one code. `name` is the word
 * that the SQL protocol shows in a body's `code`; other APIs map `status` themselves.
 */
export interface ErrorKind {
  readonly status: number;
  readonly substatus?: number;
  readonly name: string;
  readonly advice: Advice;
}

export const CATALOGUE = {
  BadRequest: { status: 400, name: 'BadRequest', advice: 'fix-request' },
  PartitionKeyMismatch: { status: 400, substatus: 1001, name: 'BadRequest', advice: 'fix-request' },
  CrossPartitionQueryNotServable: { status: 400, substatus: 1004, name: 'BadRequest', advice: 'fix-request' },
  IntendedContainerMismatch: { status: 400, substatus: 1024, name: 'BadRequest', advice: 'after-refresh' },
  Unauthorized: { status: 401, name: 'Unauthorized', advice: 'fix-request' },
  Forbidden: { status: 403, name: 'Forbidden', advice: 'fix-request' },
  WriteForbidden: { status: 403, substatus: 3, name: 'Forbidden', advice: 'other-region' },
  RegionGone: { status: 403, substatus: 1008, name: 'Forbidden', advice: 'other-region' },
  NotFound: { status: 404, name: 'NotFound', advice: 'depends-on-data' },
  ReadSessionNotAvailable: { status: 404, substatus: 1002, name: 'NotFound', advice: 'other-replica' },
  OwnerNotFound: { status: 404, substatus: 1003, name: 'NotFound', advice: 'depends-on-data' },
  MethodNotAllowed: { status: 405, name: 'MethodNotAllowed', advice: 'fix-request' },
  RequestTimeout: { status: 408, name: 'RequestTimeout', advice: 'unknown-outcome' },
  ScriptTimeout: { status: 408, name: 'RequestTimeout', advice: 'fix-request' },
  Conflict: { status: 409, name: 'Conflict', advice: 'depends-on-data' },
  NameCacheStale: { status: 410, substatus: 1000, name: 'Gone', advice: 'after-refresh' },
  PartitionKeyRangeGone: { status: 410, substatus: 1002, name: 'Gone', advice: 'after-refresh' },
  ReplicaOutdated: { status: 410, substatus: 1007, name: 'Gone', advice: 'after-refresh' },
  PreconditionFailed: { status: 412, name: 'PreconditionFailed', advice: 'read-again' },
  RequestEntityTooLarge: { status: 413, name: 'RequestEntityTooLarge', advice: 'fix-request' },
  ResponseTooLarge: { status: 413, substatus: 3402, name: 'RequestEntityTooLarge', advice: 'fix-request' },
  TooManyRequests: { status: 429, substatus: 3200, name: '429', advice: 'after-delay' },
  StalenessBoundReached: { status: 429, substatus: 3250, name: '429', advice: 'after-delay' },
  RetryWith: { status: 449, name: 'RetryWith', advice: 'after-delay' },
  InternalServerError: { status: 500, name: 'InternalServerError', advice: 'report' },
  NotImplemented: { status: 501, name: 'NotImplemented', advice: 'fix-request' },
  ServiceUnavailable: { status: 503, name: 'ServiceUnavailable', advice: 'other-region' },
  // The Java client retries a write in another region only after this substatus.
  RegionDown: { status: 503, substatus: 1022, name: 'ServiceUnavailable', advice: 'other-region' },
  // The region repeats such a write in the container's present home, if it can.
  HomeMoved: { status: 503, name: 'ServiceUnavailable', advice: 'other-region' },
} as const satisfies Record<string, ErrorKind>;

export type ErrorCode = keyof typeof CATALOGUE;
