/** Replays the programs of patch-program.ts. A *workspace* is a parsed item on which they run in turn. */
import {
  isHeavy,
  isJsonObject,
  type Json,
  type JsonObject,
  parseExact,
  parseSteps,
  type Steps,
  stringifyJson,
  stringifySteps,
} from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { ownTtl, SYSTEM_PROPERTIES } from '../item-text.ts';
import { isArrayIndex, type ValueTree } from './element-address.ts';
import { applyInPlace, type PatchOperation, pointedValue, type UndoLog } from './item-patch.ts';
import { APPEND, type Appendage, ENSURE, jsonTree, PRUNE, UNSET } from './patch-program.ts';
import type { Instruction, ReplayOptions, Workspace } from './update-program.ts';

type Path = readonly string[];

/** Caches parsed operands: a contended item replays the same instructions whenever an update arrives. */
const operands = new WeakMap<Instruction, Json>();

function operandOf(instruction: Instruction): Json {
  if (!operands.has(instruction))
    operands.set(instruction, parseExact(instruction.amount ?? instruction.operand));
  return operands.get(instruction) as Json;
}

export function* openPatchWorkspace(itemText: Buffer): Steps<Workspace> {
  return new PatchWorkspace(yield* parseSteps(itemText, { parse: parseExact }));
}

class PatchWorkspace implements Workspace {
  readonly #item: JsonObject;
  readonly #tree: ValueTree;
  /** Both belong to the current call of `run`. */
  #undo: UndoLog = [];
  #options: ReplayOptions = {};

  constructor(item: JsonObject) {
    for (const name of SYSTEM_PROPERTIES) delete item[name];
    this.#item = item;
    this.#tree = jsonTree(item);
  }

  *run(instructions: readonly Instruction[], options: ReplayOptions = {}): Steps<boolean> {
    this.#undo = [];
    this.#options = options;
    try {
      for (const instruction of instructions) {
        this.#runOne(instruction);
        yield;
      }
      return true;
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      for (const restore of this.#undo.reverse()) restore();
      return false;
    }
  }

  #runOne(instruction: Instruction): void {
    const { operator, target } = instruction;
    const value = operandOf(instruction);
    if (operator === APPEND) this.#append(target, value as unknown as Appendage);
    else if (operator === 'move') this.#move(instruction, value as string[]);
    else if (operator === 'remove' || operator === UNSET || operator === PRUNE) this.#remove(instruction);
    else {
      const path = this.#locate(instruction, 0, target);
      if (path === undefined) return;
      if (operator !== ENSURE) this.#apply(operator as PatchOperation['op'], path, value);
      else if (pointedValue(this.#item, path) === undefined) this.#apply('set', path, value);
    }
  }

  #locate({ addresses }: Instruction, at: number, path: Path, isRemoval = false): Path | undefined {
    const [address, { elements }] = [addresses?.[at], this.#options];
    return address && elements ? elements.locate(this.#tree, address, isRemoval) : path;
  }

  #remove(instruction: Instruction): void {
    const { operator, target } = instruction;
    const path = this.#locate(instruction, 0, target, true);
    if (path === undefined) return;
    const old = pointedValue(this.#item, path);
    if (old === undefined && (operator !== 'remove' || this.#options.removesAbsent)) return;
    const isEmpty = () => (Array.isArray(old) || isJsonObject(old)) && Object.keys(old).length === 0;
    if (operator !== PRUNE || isEmpty()) this.#apply('remove', path, undefined);
  }

  #move(instruction: Instruction, source: Path): void {
    const from = this.#locate(instruction, 1, source);
    if (from === undefined) return;
    const value = pointedValue(this.#item, from);
    this.#apply('remove', from, undefined);
    const path = this.#locate(instruction, 0, instruction.target);
    if (path === undefined) throw new DatabaseError('BadRequest', 'The target of the move is gone.');
    this.#apply('add', path, value);
  }

  #append(path: Path, { elements, key }: Appendage): void {
    const keyOf = (element: Json, name: string): string =>
      stringifyJson(isJsonObject(element) ? (element[name] ?? null) : null);
    for (const element of elements) {
      const array = pointedValue(this.#item, path);
      if (array === undefined) this.#apply('set', path, [element]);
      else if (!Array.isArray(array)) throw new DatabaseError('BadRequest', 'The property is not an array.');
      else if (key === undefined || !array.some((other) => keyOf(other, key) === keyOf(element, key)))
        this.#apply('add', [...path, '-'], element);
      else this.#options.elements?.append(this.#tree, path, 0);
    }
  }

  #apply(op: PatchOperation['op'], path: Path, value: Json | undefined): void {
    const { elements } = this.#options;
    if (elements !== undefined) {
      const [parent, leaf] = [path.slice(0, -1), path.at(-1) ?? ''];
      const isInArray = Array.isArray(pointedValue(this.#item, parent));
      if (isInArray && leaf === '-') elements.append(this.#tree, parent, 1);
      else if (isInArray && isArrayIndex(leaf) && (op === 'add' || op === 'remove'))
        elements.rearrange(this.#tree, parent, <T>(tokens: readonly (T | undefined)[]) =>
          op === 'add' ? tokens.toSpliced(Number(leaf), 0, undefined) : tokens.toSpliced(Number(leaf), 1),
        );
      else elements.assign(this.#tree, path, value, op !== 'incr');
    }
    applyInPlace(this.#item, { op, path, from: undefined, value }, this.#undo);
  }

  *finish(): ReturnType<Workspace['finish']> {
    const item = this.#item;
    const text = isHeavy(item)
      ? yield* stringifySteps(item, stringifyJson)
      : Buffer.from(stringifyJson(item));
    return { text, ttl: ownTtl(item) };
  }
}
