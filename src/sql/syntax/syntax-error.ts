import { DatabaseError } from '../../errors/index.ts';

/** A span of the query text: offsets in UTF-16 units, `end` exclusive. */
export interface Location {
  readonly start: number;
  readonly end: number;
}

/** One error in the query text. */
export interface QueryFault {
  /** `SC` and four digits; the service has one code that is a number. */
  readonly code: string | number;
  readonly message: string;
  /** Undefined for the one error that the service reports without a location. */
  readonly location: Location | undefined;
}

/** Reports errors in the service's published format: a JSON list of codes, messages and locations. */
export function queryErrors(faults: readonly QueryFault[]): DatabaseError {
  const errors = faults.map(({ code, message, location }) => ({
    severity: 'Error',
    ...(location && { location: { start: location.start, end: location.end } }),
    code,
    message,
  }));
  return new DatabaseError('BadRequest', JSON.stringify({ errors }));
}

export function queryError(code: string, message: string, location: Location): DatabaseError {
  return queryErrors([{ code, message, location }]);
}

/** The error for an ORDER BY term that is not a property path, so that no index can serve it. */
export function orderError(detail?: string): DatabaseError {
  const message =
    'Unsupported ORDER BY clause. ORDER BY item expression could not be mapped to a document path.';
  return queryErrors([
    { code: 2206, message: detail ? `${message} ${detail}` : message, location: undefined },
  ]);
}

export function syntaxError(near: string, location: Location): DatabaseError {
  return queryError('SC1001', `Syntax error, incorrect syntax near '${near.slice(0, 100)}'.`, location);
}

export function duplicateName(name: string, location: Location): DatabaseError {
  return queryError(
    'SC2022',
    `Object creation error, property name '${name}' specified more than once.`,
    location,
  );
}

export type CountClause = 'TOP' | 'OFFSET' | 'LIMIT';

const COUNT_CODES = { TOP: 'SC2060', LIMIT: 'SC2061', OFFSET: 'SC2062' } as const;

/** The error for a count that is not an integer from 0 to `COUNT_MAX`. */
export function countError(clause: CountClause, location: Location): DatabaseError {
  const message =
    clause !== 'TOP'
      ? `The ${clause} count value exceeds the maximum allowed value.`
      : `The count value provided for a ${clause} clause must be an integer.`;
  return queryError(COUNT_CODES[clause], message, location);
}

/** The error for a construct that parses but cannot be executed: an error is better than wrong rows. */
export function unsupported(construct: string): DatabaseError {
  return new DatabaseError('BadRequest', `This query cannot be executed: ${construct} is not supported.`);
}
