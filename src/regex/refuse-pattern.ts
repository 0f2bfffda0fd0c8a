import { DatabaseError } from '../errors/index.ts';

/** @returns a `BadRequest` error that says why the pattern is not supported. */
export function refusePattern(pattern: string, why: string): DatabaseError {
  const shown = pattern.length > 100 ? `${pattern.slice(0, 100)}…` : pattern;
  return new DatabaseError('BadRequest', `The regular expression '${shown}' is not supported: ${why}.`);
}
