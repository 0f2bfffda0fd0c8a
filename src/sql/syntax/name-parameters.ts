/**
 * Parameters that stand for property names, as in `c[@field]`. The parser reads such a property like
 * `c["name"]`, so that indexes and policies apply to it. A query is therefore compiled for each set of names.
 */
import type { QuerySpec } from '../query-spec.ts';

/** Property names by the names of their parameters. */
export type NameParameters = ReadonlyMap<string, string>;

export const NO_NAMES: NameParameters = new Map();

/** A parameter in brackets after an operand. It may also match in a string literal, which does no harm. */
const SUBSCRIPT = /[\w\])}]\s*\[\s*(@\w+)\s*\]/g;
/** Compiling hashes the name at every mention, so a longer name is looked up for each row instead. */
const NAME_LENGTH_MAX = 255;

export function nameParametersOf(text: string, parameters: QuerySpec['parameters']): NameParameters {
  if (parameters.length === 0 || !text.includes('[')) return NO_NAMES;
  const mentioned = new Set<string | undefined>();
  // The closing bracket of one match may begin the next, as in `c[@a][@b]`.
  SUBSCRIPT.lastIndex = 0;
  for (let match = SUBSCRIPT.exec(text); match !== null; match = SUBSCRIPT.exec(text)) {
    mentioned.add(match[1]);
    SUBSCRIPT.lastIndex--;
  }
  const names = new Map<string, string>();
  for (const { name, value } of parameters) {
    if (!mentioned.has(name)) continue;
    if (typeof value === 'string' && value.length <= NAME_LENGTH_MAX) names.set(name, value);
    else names.delete(name);
  }
  return names;
}

/** The cache key of the query that is compiled from `text` with these property names. */
export function cacheKeyOf(text: string, names: NameParameters): string {
  return names.size === 0 ? text : `${JSON.stringify([...names])}\0${text}`;
}
