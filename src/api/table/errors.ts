import { DatabaseError, type ErrorCode } from '../../errors/index.ts';
import type { HttpResponse } from '../../runtime/index.ts';
import { odataError, TABLE_LAYOUT } from '../protocol/index.ts';

/** The status and the default message of each error code. */
const ERRORS = {
  InvalidInput: [400, 'One of the request inputs is not valid.'],
  InvalidUri: [400, 'The requested URI does not represent any resource on the server.'],
  InvalidResourceName: [400, TABLE_LAYOUT.nameRule],
  PropertiesNeedValue: [400, 'An entity needs a PartitionKey and a RowKey.'],
  PropertyNameInvalid: [400, 'The property name is invalid.'],
  PropertyNameTooLong: [400, 'A property name has at most 255 characters.'],
  TooManyProperties: [400, 'An entity has at most 252 properties besides its keys and Timestamp.'],
  KeyValueTooLarge: [400, 'The key is too large.'],
  EntityTooLarge: [400, 'The entity is larger than 2 MiB as stored.'],
  MissingRequiredHeader: [400, 'The If-Match header is required.'],
  InvalidQueryParameterValue: [400, 'A query parameter is not valid.'],
  InvalidDuplicateRow: [400, 'An entity can appear only once in a transaction.'],
  CommandsInBatchActOnDifferentPartitions: [400, 'A transaction covers one partition of one table.'],
  InvalidAuthenticationInfo: [401, 'The bearer token is not valid.'],
  AuthenticationFailed: [403, 'The signature of the request is missing or wrong.'],
  AuthorizationFailure: [403, 'The shared access signature does not cover this resource.'],
  AuthorizationPermissionMismatch: [403, 'The credential does not permit this operation.'],
  AuthorizationResourceTypeMismatch: [403, 'The shared access signature does not cover this resource type.'],
  AuthorizationServiceMismatch: [403, 'The shared access signature does not cover the Table service.'],
  AuthorizationProtocolMismatch: [403, 'The shared access signature requires HTTPS.'],
  AuthorizationSourceIPMismatch: [403, 'Shared access signatures with an IP range are not supported.'],
  TableNotFound: [404, 'The table specified does not exist.'],
  ResourceNotFound: [404, 'The specified resource does not exist.'],
  UnsupportedHttpVerb: [405, 'The resource does not support this HTTP method.'],
  OperationTimedOut: [408, 'The operation timed out.'],
  TableAlreadyExists: [409, 'The table specified already exists.'],
  EntityAlreadyExists: [409, 'The specified entity already exists.'],
  UpdateConditionNotSatisfied: [412, 'The update condition specified in the request was not satisfied.'],
  RequestBodyTooLarge: [413, 'The request body is too large.'],
  AtomFormatNotSupported: [415, 'Only application/json is supported.'],
  TooManyRequests: [429, 'The request rate is too large.'],
  InternalError: [500, 'The server encountered an internal error.'],
  NotImplemented: [501, 'The requested operation is not supported.'],
  ServerBusy: [503, 'The server is currently unable to receive requests.'],
} as const;

type TableErrorCode = keyof typeof ERRORS;

export class TableError extends Error {
  override readonly name = 'TableError';
  readonly code: TableErrorCode;
  /** The offset of a syntax error in a filter. */
  readonly position: number | undefined;

  constructor(code: TableErrorCode, message: string = ERRORS[code][1], position?: number) {
    super(message);
    this.code = code;
    this.position = position;
  }
}

/** Engine errors that are not listed are transient, and become `ServerBusy`. */
const ENGINE_ERRORS: Partial<Record<ErrorCode, TableErrorCode>> = {
  BadRequest: 'InvalidInput',
  PartitionKeyMismatch: 'InvalidInput',
  Unauthorized: 'InvalidAuthenticationInfo',
  Forbidden: 'AuthorizationFailure',
  Conflict: 'EntityAlreadyExists',
  RequestTimeout: 'OperationTimedOut',
  RequestEntityTooLarge: 'EntityTooLarge',
  TooManyRequests: 'TooManyRequests',
  StalenessBoundReached: 'TooManyRequests',
  InternalServerError: 'InternalError',
  NotImplemented: 'NotImplemented',
};

export function hasCode(error: unknown, ...codes: ErrorCode[]): boolean {
  return error instanceof DatabaseError && codes.includes(error.code);
}

/** Whether the error is one to tell the client, as opposed to a fault of the server. */
export function isExpected(error: unknown): boolean {
  return error instanceof TableError || error instanceof DatabaseError;
}

function asTableError(error: unknown): TableError {
  if (error instanceof TableError) return error;
  if (!(error instanceof DatabaseError)) return new TableError('InternalError');
  if (error.code === 'NotFound') return new TableError('ResourceNotFound');
  if (error.code === 'OwnerNotFound') return new TableError('TableNotFound');
  return new TableError(ENGINE_ERRORS[error.code] ?? 'ServerBusy', error.message);
}

/** `prefix` starts the message; clients read the index of a transaction's failed operation from it. */
export function errorResponse(error: unknown, requestId: string, prefix = ''): HttpResponse {
  const { code, message } = asTableError(error);
  const response = odataError(ERRORS[code][0], code, `${prefix}${message}\nRequestID:${requestId}\n`);
  if (!(error instanceof DatabaseError) || error.retryAfterMs === undefined) return response;
  const ms = Math.ceil(error.retryAfterMs);
  const retry = ['x-ms-retry-after-ms', String(ms), 'retry-after', String(Math.ceil(ms / 1000))];
  return { ...response, headers: [...response.headers, ...retry] };
}
