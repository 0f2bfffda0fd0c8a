/**
 * The catalogue of failures that a caller may act on.
 *
 * Clients decide by an error's status whether to retry, and where, and five protocols must tell them the
 * same. So all modules throw one class, `DatabaseError`, with a code from `catalogue.ts`, and each API maps
 * that to its own form. A broken invariant is no such error: it fails an `assert`.
 */
export { type Advice, CATALOGUE, type ErrorCode, type ErrorKind } from './catalogue.ts';
export { DatabaseError, type ErrorDetails } from './database-error.ts';
export { findCause } from './find-cause.ts';
export { HIDDEN_ID, isHiddenIdViolation, UniqueViolation, uniqueViolationOf } from './unique-violation.ts';
