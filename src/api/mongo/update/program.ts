/**
 * An update's operators as a program that other regions can replay (decision 054). This region settles the
 * positional `$` and `$currentDate`. Replay evaluates `$[]` and array filters again.
 */
import { type Effect, type Instruction, isAmount, type UpdateProgram } from '../../../resource/index.ts';
import {
  type Doc,
  doc,
  isNumeric,
  itemPath,
  toNumber,
  toProperties,
  typeName,
  type Value,
} from '../bson/index.ts';
import { type Context, isDecimal, splitPath } from '../expression/index.ts';
import { outsideArrays, type Path, type Touch } from './edits.ts';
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
  /** Has been compiled without an error. */
  readonly update: Doc;
  readonly arrayFilters: readonly Value[];
  readonly context: Context;
}

/** `position` stands for `$`, and `touches` are the clauses that changed `original`. */
export function programOf(
  source: ProgramSource,
  original: Doc,
  position: number | undefined,
  touches: readonly Touch[],
): UpdateProgram {
  const clauses = clausesOf(source, position);
  const isWhole = clauses.some(({ operator, parts }) => operator === '$rename' || parts.some(isArrayPart));
  const instructions = isWhole
    ? [wholeInstruction(clauses, source, original)]
    : inPathOrder(clauses).map((clause) => instructionOf(clause, source.context, original, touches));
  return { language: 'mongo', instructions };
}

function clausesOf({ update, context }: ProgramSource, position: number | undefined): Clause[] {
  const clauses: Clause[] = [];
  for (const [operator, fields] of update) {
    if (operator === '$setOnInsert') continue;
    for (const [path, operand] of fields as Doc) {
      const parts = splitPath(path).map((part) => (part === '$' ? String(position) : part));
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
  // A bound that changed nothing here does not supersede the bounds before it.
  const isIdle =
    (effect === 'raise' || effect === 'lower') &&
    !touches.some((touch) => touch.parts.join('.') === parts.join('.'));
  return {
    operator,
    target: parts,
    operand: operandText(operator, operand, context),
    effect: isIdle ? 'other' : effect,
    paths,
  };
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
): Instruction {
  const update: Doc = new Map();
  const paths: Path[] = [];
  for (const { operator, parts, operand } of clauses) {
    update.set(operator, ((update.get(operator) ?? new Map()) as Doc).set(parts.join('.'), operand));
    for (const path of operator === '$rename' ? [parts, splitPath(operand as string)] : [parts])
      paths.push(itemPath(outsideArrays(original, path)));
  }
  const operand = operandText(WHOLE_UPDATE, doc({ update, arrayFilters: [...arrayFilters] }), context);
  return { operator: WHOLE_UPDATE, target: [], operand, effect: 'other', paths };
}

/** The properties `v`, the operand, and `c`, the collation if it matters. */
function operandText(operator: string, operand: Value, { collation }: Context): string {
  const fields: Doc = new Map([['v', operand]]);
  if (collation !== undefined && COMPARING.has(operator)) fields.set('c', collation.spec);
  return JSON.stringify(toProperties(fields));
}
