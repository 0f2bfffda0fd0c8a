/** The edits of an element as a program that other regions can replay (decision 054). */
import { type Json, type JsonObject, stringifyJson } from '../../../base/index.ts';
import {
  appendInstruction,
  type Instruction,
  programOfMerge,
  type UpdateProgram,
} from '../../../resource/index.ts';
import type { Edit } from './edits.ts';

/**
 * `group` has changed the fields `names` from `before` to `after`. Added values of a multi-property merge
 * with concurrent ones.
 */
export function programOfEdits(
  group: readonly Edit[],
  names: readonly string[],
  before: JsonObject,
  after: JsonObject,
): UpdateProgram {
  const fieldOf = (item: JsonObject, name: string) => (Object.hasOwn(item, name) ? item[name] : undefined);
  const instructions = names.flatMap((name) => {
    const value = fieldOf(after, name);
    const addition = after._isEdge ? undefined : additionOf(group, name, fieldOf(before, name), value);
    return addition ?? programOfMerge([[name, value]]).instructions;
  });
  return { language: 'patch', instructions };
}

/** Undefined unless the edits only added values to the property, with the cardinality `list` or `set`. */
function additionOf(
  group: readonly Edit[],
  name: string,
  old: Json | undefined = [],
  now: Json | undefined,
): Instruction | undefined {
  if (!Array.isArray(old) || !Array.isArray(now) || now.length === 0) return undefined;
  const cardinalities = group
    .filter(({ names }) => names.includes(name))
    .flatMap(({ assignments }) =>
      assignments
        ? assignments.filter((one) => one.name === name).map((one) => one.cardinality)
        : [undefined],
    );
  if (!cardinalities.every((one) => one === 'list' || one === 'set')) return undefined;
  if (stringifyJson(now.slice(0, old.length)) !== stringifyJson(old)) return undefined;
  const elements = now.slice(old.length);
  // Replay must add here what the edits added, so equal stored values rule out a set.
  const isSet = !cardinalities.includes('list') && new Set(now.map(storedText)).size === now.length;
  return appendInstruction(name, isSet ? { elements, key: '_value' } : { elements });
}

function storedText(entry: Json): string {
  return stringifyJson((entry as JsonObject | null)?._value ?? null);
}
