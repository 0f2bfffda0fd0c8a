import type { ResultHead } from '../../../engine/index.ts';
import { CATALOGUE, DatabaseError, type ErrorCode } from '../../../errors/index.ts';
import type { HttpRefusal, HttpResponse } from '../../../runtime/index.ts';
import { headerText } from './header-text.ts';
import { addDecider, commonHeaders, pathText, SCRIPT_LOG_HEADER } from './response.ts';

/**
 * Failures in the protocol's form: always a JSON object with a string `message`, or the JS SDK throws a
 * TypeError without a status.
 */

/** Request units of a failure that reached no partition. */
const FAILURE_CHARGE = 1;
/** The default `x-ms-retry-after-ms` of a 429. Without that header, the JS SDK retries with no delay. */
const RETRY_MS_DEFAULT = 100;

export interface FailedRequest {
  readonly activityId: string;
  readonly target: string;
}

/** The response for an error. Anything but a DatabaseError is an internal error: 500, with no details. */
export function failureResponse(request: FailedRequest, error: unknown): HttpResponse {
  const failure =
    error instanceof DatabaseError
      ? error
      : new DatabaseError('InternalServerError', 'An internal error occurred.');
  const { kind, additionalInfo } = failure;
  const head = headOfFailure(failure);
  const headers = commonHeaders(request, head?.charge ?? FAILURE_CHARGE);
  if (failure.substatus !== undefined) headers.push('x-ms-substatus', String(failure.substatus));
  const retryMs = failure.retryAfterMs ?? (kind.status === 429 ? RETRY_MS_DEFAULT : undefined);
  if (retryMs !== undefined) headers.push('x-ms-retry-after-ms', String(Math.ceil(retryMs)));
  if (failure.scriptLog !== undefined) headers.push(SCRIPT_LOG_HEADER, headerText(failure.scriptLog));
  if (head !== undefined) addHead(headers, head);
  const body = {
    code: kind.name,
    message: messageOf(failure, request),
    ...(additionalInfo === undefined ? {} : { additionalErrorInfo: additionalInfo }),
  };
  return { status: kind.status, headers, body: JSON.stringify(body) };
}

/** The response for input that the listener rejected before it had a whole request. */
export function refusalResponse(activityId: string, status: HttpRefusal): HttpResponse {
  const error = REFUSALS[status];
  const response = failureResponse({ activityId, target: '' }, new DatabaseError(error.code, error.message));
  return { ...response, status };
}

const REFUSALS = {
  400: { code: 'BadRequest', message: 'The request is not well-formed HTTP.' },
  408: { code: 'RequestTimeout', message: 'The request was not received in time.' },
  413: { code: 'RequestEntityTooLarge', message: 'Request size is too large' },
  431: { code: 'BadRequest', message: 'The request headers are too large.' },
} as const;

/** The partition's position, if the error came from one. Clients keep the session tokens of some failures. */
export function headOfFailure(failure: DatabaseError): ResultHead | undefined {
  return (failure as { head?: ResultHead }).head;
}

function addHead(headers: string[], head: ResultHead): void {
  const lsn = String(head.lsn);
  addDecider(headers, head);
  headers.push('x-ms-session-token', head.sessionToken, 'x-ms-content-path', head.containerRid);
  headers.push('x-ms-alt-content-path', pathText(head.containerPath));
  headers.push('x-ms-documentdb-partitionkeyrangeid', head.rangeId, 'lsn', lsn, 'x-ms-cosmos-llsn', lsn);
}

type Phrases = Readonly<Partial<Record<ErrorCode, readonly string[]>>>;

const NOT_FOUND = 'Resource Not Found. Learn more: https://aka.ms/cosmosdb-tsg-not-found';
const NOT_MET = 'Operation cannot be performed because one of the specified precondition is not met.';

/** Azure's sentences, which programs look for. They follow the error's own message. */
const ITEM_PHRASES: Phrases = {
  NotFound: [NOT_FOUND],
  Conflict: [],
  PreconditionFailed: [NOT_MET],
};
const RESOURCE_PHRASES: Phrases = {
  ...ITEM_PHRASES,
  OwnerNotFound: [NOT_FOUND],
  Conflict: ['Resource with specified id, name, or unique index already exists.'],
};
/** By the beginning of the error's own message. */
const REQUEST_PHRASES = Object.entries({
  'The input content is invalid': [
    'One of the specified inputs is invalid',
    'The request payload is invalid. Ensure to provide a valid request payload.',
  ],
  'Invalid Continuation Token': ['The continuation token specified in the request is malformed.'],
  'Id contains illegal chars': ['The input name presented contains invalid character.'],
});

/** Wraps the message as the hosted service does for most failures, since client code looks for that form. */
function messageOf(failure: DatabaseError, { activityId, target }: FailedRequest): string {
  const { kind, message } = failure;
  // Programs tell a missing item from a missing container by this type.
  const isOfItem = failure.code in ITEM_PHRASES && headOfFailure(failure) !== undefined;
  const phrases =
    REQUEST_PHRASES.find(([start]) => message.startsWith(start))?.[1] ??
    (isOfItem ? ITEM_PHRASES : RESOURCE_PHRASES)[failure.code] ??
    [];
  const type = isOfItem ? ', ResourceType: Document' : '';
  const end = `\r\nActivityId: ${activityId}, Request URI: ${target}${type}`;
  if (kind.status === CATALOGUE.Unauthorized.status || kind.status === CATALOGUE.Forbidden.status)
    return message + end;
  // The message of an error in a query's text is already a JSON object.
  const errors = message.startsWith('{') ? message : JSON.stringify({ Errors: [message, ...phrases] });
  return `Message: ${errors}${end}`;
}
