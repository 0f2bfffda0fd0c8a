/** The values of template expressions: their bounds, their secrecy, and their types. */
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import { ProviderError } from '../http/errors.ts';
import { sameName } from '../http/paths.ts';

/**
 * The placeholder for values that only a deployed resource can supply: in a dry run any resource, and
 * otherwise a foreign one that was skipped. In a dry run it also stands for secure parameters.
 */
export const UNKNOWN = '(known at deployment)';
export const VALUE_CHARACTERS_MAX = 1 << 20;
const DEPTH_MAX = 64;

/**
 * How secret a value's inputs were: not at all, account keys, or secure parameters. The highest level
 * applies.
 */
export const SECRECY = { none: 0, keys: 1, secure: 2 } as const;

export interface Tracked {
  readonly value: Json;
  readonly secrecy: number;
}

interface Measures {
  /** About the length of the value's JSON. */
  readonly characters: number;
  readonly depth: number;
  readonly isUnknown: boolean;
  readonly secrecy: number;
}

const measured = new WeakMap<object, Measures>();
const marked = new WeakMap<object, number>();

export function invalid(message: string): ProviderError {
  return new ProviderError(400, 'InvalidTemplate', message);
}

/**
 * Marks a new object with its own secrecy, so that reading one of its siblings does not count as reading a
 * secret.
 */
export function markSecret(value: JsonObject, secrecy: number): JsonObject {
  marked.set(value, secrecy);
  return value;
}

export function markOf(value: Json): number {
  return (isJsonObject(value) && marked.get(value)) || SECRECY.none;
}

/**
 * A value's size, depth and secrecy, and whether it contains UNKNOWN. Values are immutable and share their
 * parts, so each part is measured once and cached.
 */
export function measure(value: Json, level = 0): Measures {
  if (typeof value !== 'object' || value === null) {
    const isUnknown = typeof value === 'string' && value === UNKNOWN;
    return { characters: String(value).length + 1, depth: 0, isUnknown, secrecy: SECRECY.none };
  }
  const known = measured.get(value);
  if (level + (known?.depth ?? 1) > DEPTH_MAX) throw invalid(`A value is nested over ${DEPTH_MAX} deep.`);
  if (known !== undefined) return known;
  const sum = { characters: 2, depth: 1, isUnknown: false, secrecy: markOf(value) };
  for (const member of Array.isArray(value) ? value : Object.entries(value).flat()) {
    const part = measure(member, level + 1);
    sum.characters += part.characters;
    sum.depth = Math.max(sum.depth, part.depth + 1);
    sum.isUnknown ||= part.isUnknown;
    sum.secrecy = Math.max(sum.secrecy, part.secrecy);
  }
  measured.set(value, sum);
  return sum;
}

export function demandSize(characters: number): void {
  if (characters > VALUE_CHARACTERS_MAX) throw invalid('A value of the template exceeds 1 MiB.');
}

/** Templates ignore case in the names of members. */
export function memberOf(parent: Json | undefined, name: string): Json | undefined {
  if (!isJsonObject(parent)) return undefined;
  if (Object.hasOwn(parent, name)) return parent[name];
  return Object.entries(parent).find(([key]) => sameName(key, name))?.[1];
}

/** Equal values have the same text. */
export function canonical(value: Json | undefined): string {
  return JSON.stringify(value ?? null, (_, member: Json) =>
    isJsonObject(member)
      ? Object.fromEntries(Object.entries(member).sort(([a], [b]) => (a < b ? -1 : 1)))
      : member,
  );
}

export function typeOf(value: Json | undefined): string {
  if (value === null || value === undefined) return 'null';
  if (typeof value === 'number') return Number.isSafeInteger(value) ? 'int' : 'float';
  return Array.isArray(value) ? 'array' : typeof value === 'boolean' ? 'bool' : typeof value;
}

function expecting<T extends Json>(type: string): (value: Json | undefined) => T {
  return (value) => {
    if (typeOf(value) !== type) throw invalid(`Expected a value of type ${type}, not ${typeOf(value)}.`);
    return value as T;
  };
}

export const asString = expecting<string>('string');
export const asInt = expecting<number>('int');
export const asBool = expecting<boolean>('bool');
export const asArray = expecting<Json[]>('array');
export const asObject = expecting<JsonObject>('object');

/** Runs `work`, and prefixes the message of a refusal with `place`. */
export async function within<T>(place: string, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    const { status, body, message } = ProviderError.from(cause);
    if (status === 500) throw cause;
    // Stop adding prefixes to a long message: a chain of dependencies can be long, and the cause is at its
    // end.
    const placed = message.length > 1000 ? message : `${place}: ${message}`;
    throw new ProviderError(status, String(body.code), placed, { ...body, message: placed });
  }
}

/** A parameter or an output. */
export interface Result extends Tracked {
  readonly type: string;
}
