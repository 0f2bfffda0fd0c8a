import { DatabaseError } from '../../errors/index.ts';

/** Where in the query text something stands: offsets in UTF-16 units, `end` exclusive. */
export interface Location {
  readonly start: number;
  readonly end: number;
}

/** One fault of the query text. */
export interface QueryFault {
  /** `SC` and four digits; the service has one code that is a number. */
  readonly code: string | number;
  readonly message: string;
  /** Undefined for the one whose place the service does not tell. */
  readonly location: Location | undefined;
}

/** Faults of the query text in the published body form: a list of coded errors with their places. */
export function queryErrors(faults: readonly QueryFault[]): DatabaseError {
  const errors = faults.map(({ code, message, location }) => ({
    severity: 'Error',
    ...(location && { location: { start: location.start, end: location.end } }),
    ...{ code, message },
  }));
  return new DatabaseError('BadRequest', JSON.stringify({ errors }));
}

export function queryError(code: string, message: string, location: Location): DatabaseError {
  return queryErrors([{ code, message, location }]);
}

/** Of an order by what no index holds. */
export function orderError(): DatabaseError {
  const message =
    'Unsupported ORDER BY clause. ORDER BY item expression could not be mapped to a document path.';
  return queryErrors([{ code: 2206, message, location: undefined }]);
}

export function syntaxError(near: string, location: Location): DatabaseError {
  return queryError('SC1001', `Syntax error, incorrect syntax near '${near.slice(0, 100)}'.`, location);
}

export type CountClause = 'TOP' | 'OFFSET' | 'LIMIT';

const COUNT_CODES = { TOP: 'SC2060', LIMIT: 'SC2061', OFFSET: 'SC2062' } as const;

/** Of a count that is no integer, or none from 0 to `COUNT_MAX`. */
export function countError(clause: CountClause, value: unknown, location: Location): DatabaseError {
  const isTooLarge = clause !== 'TOP' && Number.isInteger(value) && Number(value) > 0;
  const message = isTooLarge
    ? `The ${clause} count value exceeds the maximum allowed value.`
    : `The count value provided for a ${clause} clause must be an integer.`;
  return queryError(COUNT_CODES[clause], message, location);
}

/** What parses but cannot be executed: refused by name, because wrong rows would be worse than none. */
export function unsupported(construct: string): DatabaseError {
  return new DatabaseError('BadRequest', `This query cannot be executed: ${construct} is not supported.`);
}
