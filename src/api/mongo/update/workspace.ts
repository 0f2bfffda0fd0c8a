/**
 * Replays the update programs of program.ts when regions merge concurrent updates. Every process that hosts
 * partitions needs this, even if it does not serve the MongoDB API.
 */
import { isHeavy, LARGE_TEXT_BYTES, type Steps } from '../../../base/index.ts';
import { type Instruction, ownTtl, type ReplayOptions, type Workspace } from '../../../resource/index.ts';
import {
  Decimal128,
  type Doc,
  double,
  fail,
  fitsInt64,
  fromItemSteps,
  fromItemText,
  fromProperties,
  isDoc,
  isIdentical,
  isInt32,
  jsonOf,
  keyOf,
  MongoError,
  parseCollation,
  toItemBytes,
  toItemSteps,
  type Value,
} from '../bson/index.ts';
import { type Context, resumableSteps } from '../expression/index.ts';
import { Draft } from './draft.ts';
import { positionOf } from './element-anchor.ts';
import { MODIFIERS, type Modifier } from './modifiers.ts';
import { compileOperators, NEEDS_VIABLE_PATH } from './operator-update.ts';
import { clausesOf, updateOf, WHOLE_UPDATE } from './program.ts';
import { compileReshape, RESHAPE } from './reshape-program.ts';
import { announce, type Clause, relocated, treeOf } from './tracking.ts';
import { compileArrayFilters } from './update-paths.ts';

type Compiled =
  /** `prepare` returns the part of the work that may be suspended. */
  | { readonly kind: 'whole'; readonly prepare: (document: Doc, options: ReplayOptions) => () => Doc }
  | CompiledClause;

interface CompiledClause {
  readonly kind: 'field';
  readonly clause: Clause;
  readonly context: Context;
  readonly modify: Modifier;
  /** Set if the operator only adds elements at the end, which needs no copy of the array. */
  readonly appended: readonly Value[] | undefined;
}

/** A cache: a contended document replays the same instructions whenever another update arrives. */
const compiled = new WeakMap<Instruction, Compiled>();

function compile({ operator, target, operand: text, amount, addresses }: Instruction): Compiled {
  const fields = amount === undefined ? fromProperties(JSON.parse(text)) : undefined;
  if (operator === RESHAPE) return tracked(compileReshape(fields as Doc));
  const operand = amount === undefined ? (fields?.get('v') as Value) : numberOf(amount, text);
  const context: Context = { nowMs: 0, random: () => 0, collation: parseCollation(fields?.get('c')) };
  if (operator === WHOLE_UPDATE) return compileWhole(operand as Doc, addresses, context);
  return compileClause({ operator, parts: target, operand }, context);
}

function tracked(reshape: (document: Doc) => Doc): Compiled {
  return {
    kind: 'whole',
    prepare(document, { elements }) {
      const result = reshape(document);
      for (const name of elements ? new Set([...document.keys(), ...result.keys()]) : [])
        if (!isIdentical(document.get(name), result.get(name)))
          elements?.assign(treeOf(document), [name], result.get(name));
      return () => result;
    },
  };
}

function compileWhole(whole: Doc, addresses: Instruction['addresses'], context: Context): Compiled {
  const filters = [...compileArrayFilters(whole.get('arrayFilters') as Value[], context)];
  const anchor = whole.get('anchor') as Doc | undefined;
  let position: number | undefined;
  const runnerOf = (clauses: readonly Clause[]) => {
    const used = filters.filter(([name]) => clauses.some(({ parts }) => parts.includes(name)));
    return compileOperators(updateOf(clauses), new Map(used), context, { position: () => position });
  };
  const given = clausesOf({ update: whole.get('update') as Doc, context });
  const runGiven = runnerOf(given);
  return {
    kind: 'whole',
    prepare(document, { elements, onSkip, isDisplaced = false }) {
      position = anchor && positionOf(anchor, document, isDisplaced);
      const found = given.flatMap((clause) => relocated(clause, document, addresses, elements) ?? []);
      const clauses = onSkip
        ? found.filter((one) => succeeds(() => runnerOf([one])(document, false)))
        : found;
      if (clauses.length < found.length) onSkip?.();
      const isGiven = given.every((clause, at) => clause === clauses[at]);
      const [run, own] = [isGiven ? runGiven : runnerOf(clauses), position];
      return () => {
        // Another replay of this instruction may have run while this one was suspended.
        position = own;
        return run(document, false, elements).result;
      };
    },
  };
}

function succeeds(action: () => unknown): boolean {
  try {
    action();
    return true;
  } catch (error) {
    if (error instanceof MongoError) return false;
    throw error;
  }
}

function compileClause(clause: Clause, context: Context): CompiledClause {
  const { operator, parts, operand } = clause;
  const build = MODIFIERS[operator] ?? fail('FailedToParse', `Unknown modifier: ${operator}`);
  const appends = operator === '$push' || (operator === '$addToSet' && context.collation === undefined);
  return {
    kind: 'field',
    clause,
    context,
    modify: build(operand, parts.join('.'), context),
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

export function* openMongoWorkspace(itemText: Buffer): Steps<Workspace> {
  const isLarge = itemText.length >= LARGE_TEXT_BYTES;
  return new MongoWorkspace(
    isLarge ? yield* fromItemSteps(itemText) : fromItemText(itemText.toString()),
    isLarge,
  );
}

class MongoWorkspace implements Workspace {
  #draft: Draft;
  readonly #isLarge: boolean;
  /**
   * By top-level field: the element keys of the array that `$addToSet` extended. Any other write there clears
   * the entry.
   */
  readonly #sets = new Map<string | undefined, { readonly array: Value[]; readonly keys: Set<string> }>();

  constructor(document: Doc, isLarge: boolean) {
    this.#isLarge = isLarge;
    this.#draft = new Draft(document);
  }

  *run(instructions: readonly Instruction[], options: ReplayOptions = {}): Steps<boolean> {
    const before = this.#draft;
    before.beginReplay();
    try {
      for (const instruction of instructions) yield* this.#runOne(instruction, options);
      return true;
    } catch (error) {
      if (!(error instanceof MongoError)) throw error;
    }
    before.rollBack();
    this.#draft = before;
    this.#sets.clear();
    return false;
  }

  /** A tracker has side effects, which a resumed computation would repeat. */
  *#compute<T>(compute: () => T, hasTracker = false): Steps<T> {
    return this.#isLarge && !hasTracker ? yield* resumableSteps(compute) : compute();
  }

  *#runOne(instruction: Instruction, options: ReplayOptions): Steps<void> {
    if (this.#isLarge) yield;
    const step = compiled.get(instruction) ?? compile(instruction);
    compiled.set(instruction, step);
    if (step.kind === 'whole') {
      const run = step.prepare(this.#draft.root, options);
      this.#draft = new Draft(yield* this.#compute(run, options.elements !== undefined));
      this.#draft.beginReplay();
      return;
    }
    const clause = relocated(step.clause, this.#draft.root, instruction.addresses, options.elements);
    if (clause !== undefined)
      yield* this.#modify(clause === step.clause ? step : compileClause(clause, step.context), options);
  }

  *#modify(step: CompiledClause, { elements }: ReplayOptions): Steps<void> {
    const { operator, parts: target, operand: pushed } = step.clause;
    const draft = this.#draft;
    if (operator !== '$addToSet' || step.appended === undefined) this.#sets.delete(target[0]);
    if (NEEDS_VIABLE_PATH.has(operator)) draft.checkViable(target);
    const old = draft.get(target);
    if (step.appended !== undefined && Array.isArray(old)) {
      const array = draft.extensibleArray(target);
      const added = operator === '$push' ? step.appended : this.#missingIn(array, target[0], step.appended);
      elements?.append(treeOf(draft.root), target, added.length);
      for (const element of added) array.push(element);
      return;
    }
    this.#sets.delete(target[0]);
    const value = yield* this.#compute(() => step.modify(old));
    if (elements)
      announce(elements, draft.root, { operator, parts: target, pushed, modify: step.modify }, [old, value]);
    if (value !== old) draft.set(target, value);
  }

  #missingIn(array: Value[], field: string | undefined, elements: readonly Value[]): Value[] {
    const known = this.#sets.get(field);
    const keys = known?.array === array ? known.keys : new Set(array.map((element) => keyOf(element)));
    this.#sets.set(field, { array, keys });
    return elements.filter((element) => keys.size < keys.add(keyOf(element)).size);
  }

  *finish(): ReturnType<Workspace['finish']> {
    const { root } = this.#draft;
    const text = isHeavy(root) ? yield* toItemSteps(root) : toItemBytes(root);
    return { text, ttl: ownTtl({ ttl: jsonOf(root.get('ttl') ?? null) }) };
  }
}
