/**
 * Converts the items that scripts write. A script holds numbers as doubles, so an item that it reads and
 * writes back would lose digits: 9007199254740993 would become 9007199254740992. Where a script has left a
 * number as it was, `withDigits` puts the original digits back.
 */
import {
  asBuffer,
  convertNumbers,
  isJsonObject,
  type Json,
  type JsonObject,
  parseExact,
  restoreDigits,
  restoreMovedIntegers,
} from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { ITEM_BYTES_MAX, type PartitionKey, setAt, valueAt } from '../../resource/index.ts';
import { isTooDeep } from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';

/** An item that a script gave as an object or as JSON text. @throws DatabaseError for anything else. */
export function itemIn(body: Json | undefined): JsonObject {
  const item = typeof body === 'string' ? parseItem(body) : body;
  if (isJsonObject(item)) return item;
  throw new DatabaseError('BadRequest', 'An item must be an object, or the JSON text of an object.');
}

function parseItem(text: string): Json | undefined {
  if (text.length > 2 * ITEM_BYTES_MAX) {
    throw new DatabaseError('RequestEntityTooLarge', 'Request size is too large');
  }
  let parsed: Json;
  try {
    parsed = JSON.parse(text) as Json;
  } catch {
    return undefined;
  }
  if (isTooDeep([parsed])) throw new DatabaseError('BadRequest', 'The item is nested too deeply.');
  // A number in the form in which a double prints may come from JSON.stringify. Keep it as a double, so that
  // `withDigits` can restore it.
  return convertNumbers(parsed, text, (literal) =>
    String(Number(literal)) === literal ? Number(literal) : parseExact(literal),
  );
}

/** Restores the digits of numbers that a script did not change, from the first original that has them. */
export function withDigits(body: Json, originals: readonly (Uint8Array | undefined)[]): Json {
  const exact = originals.flatMap((text) => (text ? [parseExact(asBuffer(text).toString())] : []));
  return exact.reduce(restoreMovedIntegers, exact.reduce(restoreDigits, body));
}

/** Whether the value has a number that a double may have rounded. */
export function hasLongNumber(value: Json): boolean {
  if (typeof value === 'number') return !Number.isSafeInteger(value);
  return typeof value === 'object' && value !== null && Object.values(value).some(hasLongNumber);
}

/**
 * Gives a zero in the partition key of `body` the sign that it has in `key`. Values cross the sandbox as
 * JavaScript's JSON, which writes -0 as 0, but the two are different partition key values.
 */
export function signZeros(body: JsonObject, paths: ContainerHandle['keyPaths'], key: PartitionKey): void {
  for (const [place, path] of paths.entries()) {
    const component = key[place];
    if (component === 0 && valueAt(body, path) === 0) setAt(body, path, component);
  }
}
