/**
 * Translates an update's operators into a program that other regions can replay (decision 054). The writing
 * region fixes the element of each index and of the positional `$`, and the value of `$currentDate`. Replay
 * evaluates `$[]` and array filters again, unless an index follows them.
 */

import { isHeavy, mapSteps, type Steps, stringifySteps } from '../../../base/index.ts';
import {
  type Effect,
  type Instruction,
  isAmount,
  isBeyondEnd,
  type UpdateProgram,
} from '../../../resource/index.ts';
import {
  type Doc,
  doc,
  isDoc,
  isIndex,
  isNumeric,
  itemPath,
  jsonSteps,
  type MaybeValue,
  toNumber,
  toProperties,
  typeName,
  type Value,
} from '../bson/index.ts';
import { type Context, childOf, isDecimal, splitPath } from '../expression/index.ts';
import { Draft } from './draft.ts';
import { outsideArrays, PATH_WORK, type Path, type Touch } from './edits.ts';
import { MODIFIERS } from './modifiers.ts';
import { addressIn, type Clause } from './tracking.ts';
import { compileArrayFilters, expandPath, isArrayPart, pathOrderSteps } from './update-paths.ts';

/** The operator of an instruction that holds a whole update, whose parts cannot run one after another. */
export const WHOLE_UPDATE = 'update';

const COMPARING = new Set(['$min', '$max', '$push', '$addToSet', '$pull', '$pullAll', WHOLE_UPDATE]);
const EFFECTS: Readonly<Record<string, Effect>> = {
  $set: 'assign',
  $unset: 'assign',
  $max: 'raise',
  $min: 'lower',
};

export interface ProgramSource {
  /** Must have compiled without an error. */
  readonly update: Doc;
  readonly arrayFilters: readonly Value[];
  readonly context: Context;
  /** The paths that the filter fixes by equality. */
  readonly fixedPaths: () => Path[];
}

/** What an update has done in the writing region. */
export interface Execution {
  readonly original: Doc;
  readonly result: Doc;
  /** The index for `$`. */
  readonly position: number | undefined;
  /** The clauses that changed `original`. */
  readonly touches: readonly Touch[];
}

const needsWhole = ({ operator, parts }: Clause): boolean =>
  operator === '$rename' || parts.some(isArrayPart);
const valueAt = (root: Doc, parts: Path): MaybeValue => parts.reduce<MaybeValue>(childOf, root);

export function* programOf(source: ProgramSource, execution: Execution): Steps<UpdateProgram> {
  const { original, result } = execution;
  const clauses = indexedClauses(source, execution);
  if (clauses.some(needsWhole)) {
    const whole = wholeInstruction(clauses, source, original);
    const addresses = clauses.flatMap((clause) => addressIn(original, clause) ?? []);
    return { language: 'mongo', instructions: [addresses.length > 0 ? { ...whole, addresses } : whole] };
  }
  // Replay runs the clauses in turn, so each address describes its element as the earlier clauses left it.
  let draft: Draft | undefined;
  const sorted = yield* pathOrderSteps(clauses);
  const setting = yield* settingOf(clauses, source.context, execution);
  const instructions = yield* mapSteps(sorted, PATH_WORK, (clause) => {
    const address = addressIn(draft?.root ?? original, clause);
    if (address === undefined) return instructionOf(clause, setting);
    const value = valueAt(result, clause.parts);
    if (clause !== sorted.at(-1) && value !== valueAt(draft?.root ?? original, clause.parts)) {
      draft ??= new Draft(original);
      draft.set(clause.parts, value);
    }
    // The next such increment finds the element that this one makes, so the two cannot share an address.
    const instruction = instructionOf(clause, setting, !isBeyondEnd(address));
    return Object.assign(instruction, { addresses: [address] });
  });
  return { language: 'mongo', instructions };
}

/** The clauses, with an index for each `$`. */
function indexedClauses(source: ProgramSource, { original, position }: Execution): Clause[] {
  const clauses = clausesOf(source).map((clause) => {
    const depth = clause.parts.indexOf('$');
    if (depth < 0) return clause;
    const { operator, parts, operand } = atPosition(clause, position);
    const element = valueAt(original, parts.slice(0, depth + 1));
    const names = fixedNames(element, parts.slice(0, depth), source.fixedPaths());
    return { operator, parts, operand, chosenBy: { depth, names } };
  });
  const hasInnerIndex = ({ parts }: Clause) =>
    parts.some(isArrayPart) && parts.findLastIndex(isIndex) > parts.findIndex(isArrayPart);
  if (!clauses.some(hasInnerIndex)) return clauses;
  const filters = compileArrayFilters(source.arrayFilters, source.context);
  return clauses.flatMap((clause) =>
    expandPath(original, clause.parts, filters, position, new Map()).map((parts) => ({ ...clause, parts })),
  );
}

/** The program of an upsert that inserts. It has no addresses, because its writer has seen no element. */
export function* unaddressedProgramOf(source: ProgramSource, execution: Execution): Steps<UpdateProgram> {
  const clauses = clausesOf(source);
  if (clauses.some(needsWhole))
    return { language: 'mongo', instructions: [wholeInstruction(clauses, source, execution.original)] };
  const setting = yield* settingOf(clauses, source.context, execution);
  const instructions = yield* mapSteps(yield* pathOrderSteps(clauses), PATH_WORK, (clause) =>
    instructionOf(clause, setting),
  );
  return { language: 'mongo', instructions };
}

/** The fields of an element of the array at a path that a filter fixes. */
function fixedNames(element: MaybeValue, array: Path, fixedPaths: readonly Path[]): string[] {
  return fixedPaths
    .filter((path) => array.every((part, at) => path[at] === part))
    .flatMap((path) => path.slice(array.length, array.length + 1))
    .filter((name) => isDoc(element) && element.has(name));
}

function atPosition(clause: Clause, position: number | undefined): Clause {
  return { ...clause, parts: clause.parts.map((part) => (part === '$' ? String(position) : part)) };
}

export function clausesOf({ update, context }: Pick<ProgramSource, 'update' | 'context'>): Clause[] {
  const clauses: Clause[] = [];
  for (const [operator, fields] of update) {
    if (operator === '$setOnInsert') continue;
    for (const [path, operand] of fields as Doc) {
      const parts = splitPath(path);
      const now =
        operator === '$currentDate' ? MODIFIERS.$currentDate?.(operand, path, context)(undefined) : undefined;
      clauses.push(
        now === undefined ? { operator, parts, operand } : { operator: '$set', parts, operand: now },
      );
    }
  }
  return clauses;
}

/** What the instructions of one update share. */
interface Setting {
  readonly context: Context;
  readonly original: Doc;
  /** The dotted paths that `$min` and `$max` have changed. */
  readonly bounded: ReadonlySet<string> | undefined;
  /** The texts of the large operands. */
  readonly texts: ReadonlyMap<Clause, string> | undefined;
}

function* settingOf(
  clauses: readonly Clause[],
  context: Context,
  { original, touches }: Execution,
): Steps<Setting> {
  let bounded: Set<string> | undefined;
  let texts: Map<Clause, string> | undefined;
  for (const { operator, parts } of touches)
    if (operator === '$min' || operator === '$max')
      bounded = (bounded ?? new Set<string>()).add(parts.join('.'));
  for (const clause of clauses) {
    if (!isHeavy(clause.operand)) continue;
    const json = yield* jsonSteps(operandFields(clause.operator, clause.operand, context));
    texts = (texts ?? new Map<Clause, string>()).set(clause, (yield* stringifySteps(json)).toString());
  }
  return { context, original, bounded, texts };
}

function instructionOf(
  clause: Clause,
  { context, original, bounded, texts }: Setting,
  mayCombine = true,
): Instruction {
  const { operator, parts, operand } = clause;
  const outside = outsideArrays(original, parts);
  const paths = [itemPath(outside)];
  const amount = operator === '$inc' && mayCombine ? amountOf(operand) : undefined;
  if (amount !== undefined)
    return { operator, target: parts, operand: typeName(operand), effect: 'add', amount, paths };
  const effect = (outside === parts && EFFECTS[operator]) || 'other';
  // A `$min` or `$max` that changed nothing here must not supersede earlier ones.
  const isIdle = (effect === 'raise' || effect === 'lower') && !bounded?.has(parts.join('.'));
  return {
    operator,
    target: parts,
    operand: texts?.get(clause) ?? operandText(operator, operand, context),
    effect: isIdle ? 'other' : effect,
    paths,
    ...(keepsElements({ operator, parts, operand }) && { keepsElements: true }),
  };
}

/**
 * See `Instruction.keepsElements`. A scalar that replaces a whole array qualifies: no element is left that a
 * positional `$` could match by mistake.
 */
function keepsElements({ operator, operand }: Clause): boolean {
  if (operator === '$push') return !isDoc(operand) || !operand.has('$each') || operand.size === 1;
  if (['$set', '$min', '$max'].includes(operator)) return !isDoc(operand) && !Array.isArray(operand);
  return ['$addToSet', '$inc', '$mul', '$bit'].includes(operator);
}

function amountOf(operand: Value): string | undefined {
  if (!isNumeric(operand) || Object.is(toNumber(operand), -0)) return undefined;
  const text = String(typeof operand === 'bigint' || isDecimal(operand) ? operand : toNumber(operand));
  return isAmount(text) ? text : undefined;
}

/** The inverse of `clausesOf`. */
export function updateOf(clauses: readonly Clause[]): Doc {
  const update: Doc = new Map();
  for (const { operator, parts, operand } of clauses)
    update.set(operator, ((update.get(operator) ?? new Map()) as Doc).set(parts.join('.'), operand));
  return update;
}

function wholeInstruction(
  clauses: readonly Clause[],
  { arrayFilters, context }: ProgramSource,
  original: Doc,
): Instruction {
  const paths: Path[] = [];
  for (const { operator, parts, operand } of clauses) {
    for (const path of operator === '$rename' ? [parts, splitPath(operand as string)] : [parts])
      paths.push(itemPath(outsideArrays(original, path)));
  }
  const whole = doc({ update: updateOf(clauses), arrayFilters: [...arrayFilters] });
  const operand = operandText(WHOLE_UPDATE, whole, context);
  return {
    operator: WHOLE_UPDATE,
    target: [],
    operand,
    effect: 'other',
    paths,
    ...(clauses.every(keepsElements) && { keepsElements: true }),
  };
}

/** An instruction's operand as JSON: `v` is the operand, and `c` the collation if it matters. */
function operandText(operator: string, operand: Value, context: Context): string {
  return JSON.stringify(toProperties(operandFields(operator, operand, context)));
}

function operandFields(operator: string, operand: Value, { collation }: Context): Doc {
  const fields: Doc = new Map([['v', operand]]);
  if (collation !== undefined && COMPARING.has(operator)) fields.set('c', collation.spec);
  return fields;
}
