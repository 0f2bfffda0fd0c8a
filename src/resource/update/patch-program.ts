/**
 * Turns NoSQL patches, Table merges and Gremlin's edits into *programs*. A program is an update in a form
 * that another region can run again on its own version of the item, to merge concurrent updates. Here each
 * *instruction* is one patch operation. Its `effect` tells the merge how repeats of it combine, and its
 * `paths` what it touches. Its `addresses` are those of its path and, for a move, of its source.
 */
import { isJsonObject, type Json, type JsonObject, stringifyJson } from '../../base/index.ts';
import { type Address, addressOf, isBeyondEnd, type ValueTree } from './element-address.ts';
import {
  applyInPlace,
  applyPatch,
  arrayAround,
  childOf,
  type PatchOperation,
  type UndoLog,
} from './item-patch.ts';
import { type Instruction, isAmount, type UpdateProgram } from './update-program.ts';
import { hashOfValue } from './value-hash.ts';

/** Removes a property, and does not fail if it is missing. */
export const UNSET = 'unset';
export const APPEND = 'append';
/** Sets a path that has no value. */
export const ENSURE = 'ensure';
/** Removes an object or an array that is empty. */
export const PRUNE = 'prune';

const namesOf = (value: Json): string[] => (isJsonObject(value) ? Object.keys(value) : []);

export function jsonTree(root: JsonObject): ValueTree {
  return { root, child: childOf, names: namesOf, hash: hashOfValue };
}

/** As `applyPatch`, with the patch's program. */
export function recordPatch(
  item: JsonObject,
  operations: readonly PatchOperation[],
  sharesArrays = false,
): Pick<ReturnType<typeof applyPatch>, 'edits'> & { readonly program: UpdateProgram } {
  const instructions: Instruction[] = [];
  const { edits } = applyPatch(
    item,
    operations,
    (operation) => {
      instructions.push(patchInstruction(item, operation));
    },
    sharesArrays,
  );
  return { edits, program: { language: 'patch', instructions } };
}

/** The program that sets top-level properties, and removes those whose value is undefined. */
export function programOfMerge(properties: readonly (readonly [string, Json | undefined])[]): UpdateProgram {
  const instructions = properties.map(([name, value]): Instruction => {
    const operator = value === undefined ? UNSET : 'set';
    return {
      operator,
      target: [name],
      operand: stringifyJson(value ?? null),
      effect: 'assign',
      paths: [[name]],
    };
  });
  return { language: 'patch', instructions };
}

export interface Appendage {
  readonly elements: Json[];
  /** If set, an element is left out when the array has one with the same value of this member. */
  readonly key?: string;
}

/** The instruction that appends to a top-level array, which it creates if necessary. */
export function appendInstruction(name: string, appendage: Appendage): Instruction {
  const operand = stringifyJson({ ...appendage });
  return { operator: APPEND, target: [name], operand, effect: 'other', paths: [[name]], keepsElements: true };
}

type Operation = Omit<PatchOperation, 'op'> & {
  readonly op: PatchOperation['op'] | typeof ENSURE | typeof PRUNE;
};

/** The instruction for an operation that is about to change `item`. */
export function patchInstruction(item: JsonObject, operation: Operation): Instruction {
  const { op, path, from, value } = operation;
  const instruction = unaddressed(item, operation);
  if (from === undefined && instruction.paths[0] === path) return instruction;
  const addresses = addressesOf(item, operation);
  const isScalar = !Array.isArray(value) && !isJsonObject(value);
  const isInPlace = op === 'incr' || ((op === 'set' || op === 'replace') && isScalar);
  return Object.assign(
    instruction,
    addresses.some(({ anchors }) => anchors.length > 0) ? { addresses } : undefined,
    isInPlace || (op === 'add' && path.at(-1) === '-') ? { keepsElements: true } : undefined,
    // The next such increment finds the element that this one makes, so the two cannot share an address.
    op === 'incr' && addresses.some(isBeyondEnd)
      ? { effect: 'other', amount: undefined, operand: stringifyJson(value ?? null) }
      : undefined,
  );
}

function addressesOf(item: JsonObject, { op, path, from }: Operation): Address[] {
  const tree = jsonTree(item);
  if (from === undefined) return [addressOf(tree, path, { isInsertion: op === 'add' })];
  // The target of a move is a path in the item without the source.
  const [source, undo] = [addressOf(tree, from), [] as UndoLog];
  applyInPlace(item, { op: 'remove', path: from, from: undefined, value: undefined }, undo);
  const target = addressOf(tree, path, { isInsertion: true });
  for (const restore of undo) restore();
  return [target, source];
}

function unaddressed(item: JsonObject, { op, path, from, value }: Operation): Instruction {
  const array = arrayAround(item, path);
  const paths = [array ?? path];
  if (from !== undefined) paths.push(arrayAround(item, from) ?? from);
  const operand = op === 'remove' ? 'null' : stringifyJson(from ? [...from] : (value ?? null));
  if (op === 'incr' && isAmount(operand))
    return { operator: op, target: path, operand: '', effect: 'add', amount: operand, paths };
  const isAssignment = array === undefined && (op === 'set' || op === 'add' || op === 'replace');
  return { operator: op, target: path, operand, effect: isAssignment ? 'assign' : 'other', paths };
}
