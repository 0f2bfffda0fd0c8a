/**
 * Turns NoSQL patches and Table merges into *programs*, and runs them. A program is an update in a form that
 * another region can run again on its own version of the item, to merge concurrent updates. Here each
 * *instruction* is one patch operation. Its `effect` tells the merge how repeats of it combine, and its
 * `paths` what it touches. A *workspace* is a parsed item on which programs run, each all or nothing.
 */
import { isJsonObject, type Json, type JsonObject, parseExact, stringifyJson } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { ownTtl, SYSTEM_PROPERTIES } from '../item-text.ts';
import { applyInPlace, arrayAround, type PatchOperation, type UndoLog } from './item-patch.ts';
import { valueAt } from './path-edit.ts';
import { type Instruction, isAmount, type UpdateProgram, type Workspace } from './update-program.ts';

/** The program of a patch of `item`. */
export function programOfPatch(item: JsonObject, operations: readonly PatchOperation[]): UpdateProgram {
  return { language: 'patch', instructions: operations.map((operation) => instructionOf(item, operation)) };
}

/** Unlike `remove`, it does not fail if the property is missing. */
const UNSET = 'unset';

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

const APPEND = 'append';

export interface Appendage {
  readonly elements: Json[];
  /** If set, an element is left out when the array has one with the same value of this member. */
  readonly key?: string;
}

/** The instruction that appends to a top-level array, which it creates if necessary. */
export function appendInstruction(name: string, appendage: Appendage): Instruction {
  const operand = stringifyJson({ ...appendage });
  return { operator: APPEND, target: [name], operand, effect: 'other', paths: [[name]] };
}

function append(item: JsonObject, { path, value }: PatchOperation, undo: UndoLog): void {
  const { elements, key } = value as unknown as Appendage;
  const keyOf = (element: Json, name: string): string =>
    stringifyJson(isJsonObject(element) ? (element[name] ?? null) : null);
  for (const element of elements) {
    const array = valueAt(item, path);
    if (array === undefined) applyInPlace(item, { op: 'set', path, from: undefined, value: [element] }, undo);
    else if (!Array.isArray(array)) throw new DatabaseError('BadRequest', 'The property is not an array.');
    else if (key === undefined || !array.some((other) => keyOf(other, key) === keyOf(element, key)))
      applyInPlace(item, { op: 'add', path: [...path, '-'], from: undefined, value: element }, undo);
  }
}

function instructionOf(item: JsonObject, { op, path, from, value }: PatchOperation): Instruction {
  const array = arrayAround(item, path);
  const paths = [array ?? path];
  if (from !== undefined) paths.push(arrayAround(item, from) ?? from);
  const operand = op === 'remove' ? 'null' : stringifyJson(from ? [...from] : (value ?? null));
  if (op === 'incr' && isAmount(operand))
    return { operator: op, target: path, operand: '', effect: 'add', amount: operand, paths };
  const isAssignment = array === undefined && (op === 'set' || op === 'add' || op === 'replace');
  return { operator: op, target: path, operand, effect: isAssignment ? 'assign' : 'other', paths };
}

/** Caches parsed instructions, since a contended item replays the same ones whenever an update arrives. */
const parsed = new WeakMap<Instruction, PatchOperation>();

function operationOf(instruction: Instruction): PatchOperation {
  let operation = parsed.get(instruction);
  if (operation === undefined) {
    const op = instruction.operator === UNSET ? 'remove' : (instruction.operator as PatchOperation['op']);
    const value = parseExact(instruction.amount ?? instruction.operand);
    operation = {
      op,
      path: instruction.target,
      from: op === 'move' ? (value as string[]) : undefined,
      value,
    };
    parsed.set(instruction, operation);
  }
  return operation;
}

export function openPatchWorkspace(itemText: string): Workspace {
  const item = parseExact(itemText) as JsonObject;
  for (const name of SYSTEM_PROPERTIES) delete item[name];
  return {
    run(instructions) {
      const undo: UndoLog = [];
      try {
        for (const instruction of instructions) {
          if (instruction.operator === UNSET && valueAt(item, instruction.target) === undefined) continue;
          (instruction.operator === APPEND ? append : applyInPlace)(item, operationOf(instruction), undo);
        }
        return true;
      } catch (error) {
        if (!(error instanceof DatabaseError)) throw error;
        for (const restore of undo.reverse()) restore();
        return false;
      }
    },
    finish: () => ({ text: stringifyJson(item), ttl: ownTtl(item) }),
  };
}
