import { isJsonObject, type Json, type JsonObject } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { NESTING_MAX } from './json-check.ts';

/**
 * Small typed readers of a request body. Each returns a value, or throws DatabaseError `BadRequest` with the
 * reason. A null object or list counts as omitted, since some clients send null for an omitted value.
 */

export function refuse(message: string): DatabaseError {
  return new DatabaseError('BadRequest', message);
}

/** Runs a check, and prefixes its error with a phrase of the hosted service that applications match on. */
export function withPhrase<T>(phrase: string, check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw error instanceof DatabaseError ? refuse(`${phrase}. ${error.message}`) : error;
  }
}

/** A value in a message: a string without quotes, anything else as JSON. */
export function plainText(value: Json | undefined): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}

export function objectAt(parent: JsonObject, name: string): JsonObject | undefined {
  const value = parent[name];
  if (value === undefined || value === null) return undefined;
  if (!isJsonObject(value)) throw refuse(`'${name}' must be an object.`);
  return value;
}

export function listAt(parent: JsonObject, name: string): Json[] | undefined {
  const value = parent[name];
  if (value === undefined || value === null) return undefined;
  if (!Array.isArray(value))
    throw refuse(`One of the specified inputs is invalid: '${name}' must be an array.`);
  return value;
}

export function objectsAt(parent: JsonObject, name: string): JsonObject[] | undefined {
  return listAt(parent, name)?.map((value) => {
    if (!isJsonObject(value)) throw refuse(`'${name}' must hold objects.`);
    return value;
  });
}

export function stringAt(parent: JsonObject, name: string): string {
  const value = parent[name];
  if (typeof value !== 'string' || value === '') throw refuse(`'${name}' must be a non-empty string.`);
  return value;
}

/** The one of `words` that the value names, ignoring case and underscores: Java may send `MULTI_HASH`. */
export function wordAt<T extends string>(parent: JsonObject, name: string, words: readonly T[]): T {
  const value = parent[name];
  const found =
    typeof value === 'string' &&
    words.find(
      (word) =>
        word.toLowerCase() === value.toLowerCase() || word.toUpperCase() === value.replaceAll('_', ''),
    );
  if (!found) throw refuse(`'${name}' must be one of ${words.join(', ')}, not ${JSON.stringify(value)}.`);
  return found;
}

/** A path to a property: `/a/b`, `/"odd name"`; no wildcard, no array step, no slash at its end. */
export const PLAIN_PATH = /^(?:\/(?:"(?:[^"\\]|\\.)+"|[^/"?*[\]]+))+$/s;

/** @throws DatabaseError `BadRequest` naming `what` when the value is not of the form of PLAIN_PATH. */
export function plainPath(value: unknown, what: string): string {
  if (typeof value === 'string' && PLAIN_PATH.test(value)) return value;
  throw refuse(`The path ${JSON.stringify(value)} of ${what} is not valid: expected a form like '/a/b'.`);
}

/**
 * Index rules form a tree that is built recursively at every start, and no item is nested more deeply than
 * this limit.
 * @throws DatabaseError `BadRequest` when a path has too many steps.
 */
export function checkIndexDepth(steps: number): void {
  if (steps > NESTING_MAX) throw refuse(`An indexing path leads deeper than ${NESTING_MAX} levels.`);
}
