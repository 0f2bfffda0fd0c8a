/**
 * Expresses an element's property edits as an update program, which regions replay in order to merge
 * concurrent writes (decision 054).
 */
import { isJsonObject, type Json, type JsonObject, stringifyJson } from '../../../base/index.ts';
import {
  appendInstruction,
  type Instruction,
  programOfMerge,
  type UpdateProgram,
} from '../../../resource/index.ts';
import type { Assignment, Edit } from './edits.ts';
import { entryInstructions } from './entry-instructions.ts';

/**
 * The program for the edits in `group`, which changed the fields `names` from `before` to `after`. Values
 * added to a multi-property become an append, so that they merge with concurrent additions.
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
    const old = fieldOf(before, name);
    if (after._isEdge) return programOfMerge([[name, value]]).instructions;
    const addition = additionOf(group, name, old, value);
    const isEachAdded =
      addition &&
      (value as Json[]).length - ((old ?? []) as Json[]).length === assignmentsOf(group, name).length;
    const byEntry = isEachAdded ? undefined : editsOfEntries(group, name, old, value);
    return byEntry ?? addition ?? programOfMerge([[name, value]]).instructions;
  });
  return { language: 'patch', instructions };
}

function assignmentsOf(group: readonly Edit[], name: string): Assignment[] {
  return group.flatMap(({ assignments = [] }) => assignments.filter((one) => one.name === name));
}

/** Whether the edits assign the property, and only with the cardinality `list`. */
export function addsToList(group: readonly Edit[], name: string): boolean {
  const assignments = assignmentsOf(group, name);
  return assignments.length > 0 && assignments.every(({ cardinality }) => cardinality === 'list');
}

/** Undefined if an edit replaces all values of the property. */
function editsOfEntries(
  group: readonly Edit[],
  name: string,
  old: Json = [],
  now: Json = [],
): Instruction[] | undefined {
  const assignments = assignmentsOf(group, name);
  if (assignments.some(({ cardinality }) => cardinality !== 'list' && cardinality !== 'set'))
    return undefined;
  const areEntries = (value: Json): value is JsonObject[] =>
    Array.isArray(value) && value.every(isJsonObject);
  if (!areEntries(old) || !areEntries(now)) return undefined;
  return entryInstructions(
    name,
    [old, now],
    assignments,
    new Map(group.flatMap(({ meta }) => (meta ? [meta] : []))),
  );
}

/** An append instruction, if the edits only added values with the cardinality `list` or `set`. */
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
  // A set append skips duplicates. If the stored values have any, replay could add less than the edits did.
  const isSet = !cardinalities.includes('list') && new Set(now.map(storedText)).size === now.length;
  return appendInstruction(name, isSet ? { elements, key: '_value' } : { elements });
}

function storedText(entry: Json): string {
  return stringifyJson((entry as JsonObject | null)?._value ?? null);
}
