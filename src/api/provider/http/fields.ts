/**
 * Typed members of request bodies, named in any letter case. Null counts as absent, and a member of another
 * type is a 400.
 */
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import { badRequest } from './errors.ts';

function reader<T extends Json>(type: string, fits: (value: Json) => boolean) {
  return (parent: JsonObject | undefined, name: string): T | undefined => {
    const spelled = () => Object.keys(parent ?? {}).find((key) => key.toLowerCase() === name.toLowerCase());
    const value = parent?.[name] ?? parent?.[spelled() ?? name] ?? undefined;
    if (value !== undefined && !fits(value)) throw badRequest(`'${name}' must be ${type}.`);
    return value as T | undefined;
  };
}

const isText = (value: Json) => typeof value === 'string';

export const text = reader<string>('a string', isText);
export const flag = reader<boolean>('true or false', (value) => typeof value === 'boolean');
export const integer = reader<number>('an integer', Number.isSafeInteger);
export const object = reader<JsonObject>('an object', isJsonObject);
export const texts = reader<string[]>(
  'a list of strings',
  (value) => Array.isArray(value) && value.every(isText),
);
export const objects = reader<JsonObject[]>(
  'a list of objects',
  (value) => Array.isArray(value) && value.every(isJsonObject),
);
export const tagMap = reader<JsonObject>(
  'an object of at most 50 strings of at most 256 characters',
  (value) =>
    isJsonObject(value) &&
    Object.keys(value).length <= 50 &&
    Object.entries(value)
      .flat()
      .every((part) => isText(part) && part.length <= 256),
);

/** Reads a member that must be present. */
export function required<T>(
  read: (parent: JsonObject | undefined, name: string) => T | undefined,
  parent: JsonObject | undefined,
  name: string,
): T {
  const value = read(parent, name);
  if (value === undefined) throw badRequest(`'${name}' is required.`);
  return value;
}
