/**
 * Replays the update programs of program.ts when regions merge concurrent updates. Every process that hosts
 * partitions needs this, even if it does not serve the MongoDB API.
 */
import { type Instruction, ownTtl, type Workspace } from '../../../resource/index.ts';
import {
  Decimal128,
  type Doc,
  double,
  fail,
  fitsInt64,
  fromItemText,
  fromProperties,
  isDoc,
  isInt32,
  jsonOf,
  keyOf,
  MongoError,
  parseCollation,
  toItemText,
  type Value,
} from '../bson/index.ts';
import type { Context } from '../expression/index.ts';
import { Draft } from './draft.ts';
import { positionOf } from './element-anchor.ts';
import { MODIFIERS, type Modifier } from './modifiers.ts';
import { compileOperators, NEEDS_VIABLE_PATH } from './operator-update.ts';
import { WHOLE_UPDATE } from './program.ts';
import { compileArrayFilters } from './update-paths.ts';

type Compiled =
  | { readonly kind: 'whole'; readonly run: (document: Doc, isDisplaced: boolean) => Doc }
  /** `appended` is set if the operator only adds elements at the end, which needs no copy of the array. */
  | { readonly kind: 'field'; readonly modify: Modifier; readonly appended: readonly Value[] | undefined };

/** A cache: a contended document replays the same instructions whenever another update arrives. */
const compiled = new WeakMap<Instruction, Compiled>();

function compile({ operator, target, operand: text, amount }: Instruction): Compiled {
  const fields = amount === undefined ? fromProperties(JSON.parse(text)) : undefined;
  const operand = amount === undefined ? (fields?.get('v') as Value) : numberOf(amount, text);
  const context: Context = { nowMs: 0, random: () => 0, collation: parseCollation(fields?.get('c')) };
  if (operator === WHOLE_UPDATE) {
    const filters = compileArrayFilters((operand as Doc).get('arrayFilters') as Value[], context);
    const anchor = (operand as Doc).get('anchor') as Doc | undefined;
    let position: number | undefined;
    const matcher = { position: () => position };
    const run = compileOperators((operand as Doc).get('update') as Doc, filters, context, matcher);
    return {
      kind: 'whole',
      run(document, isDisplaced) {
        position = anchor && positionOf(anchor, document, isDisplaced);
        return run(document, false).result;
      },
    };
  }
  const build = MODIFIERS[operator] ?? fail('FailedToParse', `Unknown modifier: ${operator}`);
  const appends = operator === '$push' || (operator === '$addToSet' && context.collation === undefined);
  return {
    kind: 'field',
    modify: build(operand, target.join('.'), context),
    appended: appends ? appendedBy(operand) : undefined,
  };
}

function appendedBy(operand: Value): readonly Value[] | undefined {
  if (!isDoc(operand) || !operand.has('$each')) return [operand];
  return operand.size === 1 ? (operand.get('$each') as Value[]) : undefined;
}

function numberOf(amount: string, type: string): Value {
  if (type === 'decimal') return Decimal128.parse(amount) as Decimal128;
  if (type === 'double') return double(Number(amount));
  if (type === 'int' && isInt32(Number(amount))) return Number(amount);
  return fitsInt64(BigInt(amount)) ? BigInt(amount) : fail('BadValue', 'The sum does not fit a long');
}

export function openMongoWorkspace(itemText: string): Workspace {
  return new MongoWorkspace(fromItemText(itemText));
}

class MongoWorkspace implements Workspace {
  #draft: Draft;
  /**
   * By top-level field: the element keys of the array that `$addToSet` extended. Any other write there clears
   * the entry.
   */
  readonly #sets = new Map<string | undefined, { readonly array: Value[]; readonly keys: Set<string> }>();

  constructor(document: Doc) {
    this.#draft = new Draft(document);
  }

  run(instructions: readonly Instruction[], isDisplaced = false): boolean {
    const before = this.#draft;
    before.beginReplay();
    try {
      for (const instruction of instructions) this.#runOne(instruction, isDisplaced);
      return true;
    } catch (error) {
      if (!(error instanceof MongoError)) throw error;
      before.rollBack();
      this.#draft = before;
      this.#sets.clear();
      return false;
    }
  }

  #runOne(instruction: Instruction, isDisplaced: boolean): void {
    const { operator, target } = instruction;
    const step = compiled.get(instruction) ?? compile(instruction);
    compiled.set(instruction, step);
    if (step.kind === 'whole') {
      this.#draft = new Draft(step.run(this.#draft.root, isDisplaced));
      this.#draft.beginReplay();
      return;
    }
    const draft = this.#draft;
    if (operator !== '$addToSet' || step.appended === undefined) this.#sets.delete(target[0]);
    if (NEEDS_VIABLE_PATH.has(operator)) draft.checkViable(target);
    const old = draft.get(target);
    if (step.appended !== undefined && Array.isArray(old)) {
      const array = draft.extensibleArray(target);
      for (const element of operator === '$push'
        ? step.appended
        : this.#missingIn(array, target[0], step.appended))
        array.push(element);
      return;
    }
    this.#sets.delete(target[0]);
    const value = step.modify(old);
    if (value !== old) draft.set(target, value);
  }

  #missingIn(array: Value[], field: string | undefined, elements: readonly Value[]): Value[] {
    const known = this.#sets.get(field);
    const keys = known?.array === array ? known.keys : new Set(array.map((element) => keyOf(element)));
    this.#sets.set(field, { array, keys });
    return elements.filter((element) => keys.size < keys.add(keyOf(element)).size);
  }

  finish(): ReturnType<Workspace['finish']> {
    const { root } = this.#draft;
    return { text: toItemText(root), ttl: ownTtl({ ttl: jsonOf(root.get('ttl') ?? null) }) };
  }
}
