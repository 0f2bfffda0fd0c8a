/**
 * A vertex keeps the values of a property as an array of *entries*. Dropping one value or editing its
 * meta-properties replicates as operations on that entry, so that concurrent changes of the others stay.
 */
import {
  finish,
  isJsonObject,
  type Json,
  type JsonObject,
  parseExact,
  stringifyJson,
} from '../../../base/index.ts';
import {
  appendInstruction,
  ENSURE,
  type Instruction,
  openPatchWorkspace,
  PRUNE,
  patchInstruction,
} from '../../../resource/index.ts';
import { isEqual } from '../language/values.ts';
import type { Assignment } from './edits.ts';
import { fromJson } from './type-tags.ts';

type Operation = Parameters<typeof patchInstruction>[1];

/** Each instruction parses the property once more, so a larger change is an assignment of the property. */
const PARSED_CHARACTERS_MAX = 4 << 20;

const operation = (op: Operation['op'], path: string[], value?: Json): Operation => ({
  op,
  path,
  from: undefined,
  value,
});

/**
 * The instructions that turn the entries `old` into `now`, by `assignments` of the cardinality `list` or
 * `set` and by edits of single entries. Undefined if they would not give exactly that.
 */
export function entryInstructions(
  name: string,
  [old, now]: readonly [JsonObject[], JsonObject[]],
  assignments: readonly Assignment[],
  metaNames: ReadonlyMap<Json | undefined, readonly string[]>,
): Instruction[] | undefined {
  const left = new Map(now.map((entry) => [entry.id, entry]));
  const operations = old
    .map((entry, at) => {
      const next = left.get(entry.id);
      left.delete(entry.id);
      const path = [name, String(at)];
      return next ? metaOperations(path, entry, next, metaNames.get(entry.id)) : [operation('remove', path)];
    })
    .reverse()
    .flat();
  if (now.length - left.size < old.length) operations.push(operation(PRUNE, [name]));
  const text = stringifyJson(old.length > 0 ? { [name]: old } : {});
  if (operations.length * text.length > PARSED_CHARACTERS_MAX) return undefined;
  const workspace = finish(openPatchWorkspace(Buffer.from(text)));
  const instructions = operations.map((one) => {
    const item = parseExact(finish(workspace.finish()).text.toString()) as JsonObject;
    const instruction = patchInstruction(item, one);
    finish(workspace.run([instruction], { removesAbsent: true }));
    return instruction;
  });
  // A value that the set already has here may have been dropped in another region.
  const isRepeated = ({ _value = null, _type }: JsonObject) =>
    assignments.some(
      ({ cardinality, value }) => cardinality === 'set' && isEqual(fromJson(_value, _type), value),
    );
  const isSet = assignments.every(({ cardinality }) => cardinality === 'set');
  const elements = now.filter((entry) => left.has(entry.id) || (isSet && isRepeated(entry)));
  const additions =
    elements.length === 0
      ? []
      : [appendInstruction(name, isSet ? { elements, key: '_value' } : { elements })];
  finish(workspace.run(additions));
  const isExact =
    finish(workspace.finish()).text.toString() === stringifyJson(now.length > 0 ? { [name]: now } : {});
  return isExact ? [...instructions, ...additions] : undefined;
}

/** `assigned` are the meta-properties that the traversal has set, if only to the values that they had. */
function metaOperations(
  entry: string[],
  old: JsonObject,
  now: JsonObject,
  assigned: readonly string[] = [],
): Operation[] {
  const metaOf = ({ _meta }: JsonObject) => new Map(Object.entries(isJsonObject(_meta) ? _meta : {}));
  const [before, after, path] = [metaOf(old), metaOf(now), [...entry, '_meta']];
  const isChanged = (name: string) =>
    stringifyJson(before.get(name) ?? null) !== stringifyJson(after.get(name) ?? null);
  const names = [...new Set([...before.keys(), ...after.keys()])].filter(
    (name) => assigned.includes(name) || isChanged(name),
  );
  if (names.length === 0) return [];
  const changes = names.map((name) =>
    operation(after.has(name) ? 'set' : 'remove', [...path, name], after.get(name)),
  );
  return [operation(ENSURE, path, {}), ...changes, operation(PRUNE, path)];
}
