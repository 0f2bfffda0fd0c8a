/**
 * Translates an update's operators into a program that other regions can replay (decision 054). The writing
 * region fixes the element of the positional `$` and the value of `$currentDate`. Replay evaluates `$[]` and
 * array filters again.
 */
import { type Effect, type Instruction, isAmount, type UpdateProgram } from '../../../resource/index.ts';
import {
  type Doc,
  doc,
  isDoc,
  isNumeric,
  itemPath,
  toNumber,
  toProperties,
  typeName,
  type Value,
} from '../bson/index.ts';
import { type Context, isDecimal, splitPath } from '../expression/index.ts';
import { outsideArrays, type Path, type Touch } from './edits.ts';
import { anchorOf, isInside } from './element-anchor.ts';
import { MODIFIERS } from './modifiers.ts';
import { inPathOrder, isArrayPart } from './update-paths.ts';

/** The operator of an instruction that holds a whole update, whose parts cannot run one after another. */
export const WHOLE_UPDATE = 'update';

const COMPARING = new Set(['$min', '$max', '$push', '$addToSet', '$pull', '$pullAll', WHOLE_UPDATE]);
const EFFECTS: Readonly<Record<string, Effect>> = {
  $set: 'assign',
  $unset: 'assign',
  $max: 'raise',
  $min: 'lower',
};

interface Clause {
  readonly operator: string;
  readonly parts: Path;
  readonly operand: Value;
}

export interface ProgramSource {
  /** Must have compiled without an error. */
  readonly update: Doc;
  readonly arrayFilters: readonly Value[];
  readonly context: Context;
  /** The paths that the filter fixes by equality. */
  readonly fixedPaths: () => Path[];
}

/**
 * The program for an update. `position` is the index for `$`; `touches` are the clauses that changed
 * `original`.
 */
export function programOf(
  source: ProgramSource,
  original: Doc,
  position: number | undefined,
  touches: readonly Touch[],
): UpdateProgram {
  const given = clausesOf(source);
  const array = positionalArrayOf(given);
  const anchor =
    array && position !== undefined ? anchorOf(original, array, position, source.fixedPaths()) : undefined;
  const clauses = anchor ? given : given.map((clause) => atPosition(clause, position));
  if (clauses.some(({ operator, parts }) => operator === '$rename' || parts.some(isArrayPart)))
    return { language: 'mongo', instructions: [wholeInstruction(clauses, source, original, anchor)] };
  // The clauses inside the array run together, because one of them may change what identifies the element.
  const anchored = anchor && array ? clauses.filter(({ parts }) => isInside(parts, array)) : [];
  const instructions = inPathOrder(clauses.filter((clause) => !anchored.includes(clause))).map((clause) =>
    instructionOf(clause, source.context, original, touches),
  );
  if (anchor) instructions.push(wholeInstruction(anchored, source, original, anchor));
  return { language: 'mongo', instructions };
}

/** The path before `$`, if every clause with a `$` has the same. */
function positionalArrayOf(clauses: readonly Clause[]): Path | undefined {
  const [first, ...others] = clauses.flatMap(({ parts }) =>
    parts.includes('$') ? [parts.slice(0, parts.indexOf('$'))] : [],
  );
  return others.every((path) => path.join('.') === first?.join('.')) ? first : undefined;
}

function atPosition(clause: Clause, position: number | undefined): Clause {
  return { ...clause, parts: clause.parts.map((part) => (part === '$' ? String(position) : part)) };
}

function clausesOf({ update, context }: ProgramSource): Clause[] {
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

function instructionOf(
  { operator, parts, operand }: Clause,
  context: Context,
  original: Doc,
  touches: readonly Touch[],
): Instruction {
  const outside = outsideArrays(original, parts);
  const paths = [itemPath(outside)];
  const amount = operator === '$inc' ? amountOf(operand) : undefined;
  if (amount !== undefined)
    return { operator, target: parts, operand: typeName(operand), effect: 'add', amount, paths };
  const effect = (outside === parts && EFFECTS[operator]) || 'other';
  // A `$min` or `$max` that changed nothing here must not supersede earlier ones.
  const isIdle =
    (effect === 'raise' || effect === 'lower') &&
    !touches.some((touch) => touch.parts.join('.') === parts.join('.'));
  return {
    operator,
    target: parts,
    operand: operandText(operator, operand, context),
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

function wholeInstruction(
  clauses: readonly Clause[],
  { arrayFilters, context }: ProgramSource,
  original: Doc,
  anchor: Doc | undefined,
): Instruction {
  const update: Doc = new Map();
  const paths: Path[] = [];
  for (const { operator, parts, operand } of clauses) {
    update.set(operator, ((update.get(operator) ?? new Map()) as Doc).set(parts.join('.'), operand));
    for (const path of operator === '$rename' ? [parts, splitPath(operand as string)] : [parts])
      paths.push(itemPath(outsideArrays(original, path)));
  }
  const whole = doc({ update, arrayFilters: [...arrayFilters] });
  if (anchor) whole.set('anchor', anchor);
  const operand = operandText(WHOLE_UPDATE, whole, context);
  return {
    operator: WHOLE_UPDATE,
    target: [],
    operand,
    effect: 'other',
    paths,
    ...(anchor && { followsElement: true }),
    ...(clauses.every(keepsElements) && { keepsElements: true }),
  };
}

/** An instruction's operand as JSON: `v` is the operand, and `c` the collation if it matters. */
function operandText(operator: string, operand: Value, { collation }: Context): string {
  const fields: Doc = new Map([['v', operand]]);
  if (collation !== undefined && COMPARING.has(operator)) fields.set('c', collation.spec);
  return JSON.stringify(toProperties(fields));
}
