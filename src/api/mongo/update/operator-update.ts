/**
 * Applies an update made of operators (`$set`, `$inc`…) to a document, and records which paths it changed.
 */

import { isHeavy } from '../../../base/index.ts';
import type { ElementTracker } from '../../../resource/index.ts';
import { type Doc, fail, isDoc, isIdentical, type MaybeValue, toNumber, type Value } from '../bson/index.ts';
import {
  type Context,
  computedOnce,
  entryOf,
  gathered,
  indexWhere,
  inSteps,
  needDoc,
  needString,
  resumably,
} from '../expression/index.ts';
import type { Matcher } from '../match/index.ts';
import { Draft } from './draft.ts';
import { outsideArrays, PATH_WORK, type Path, type Touch } from './edits.ts';
import { MODIFIERS } from './modifiers.ts';
import { alwaysModifies, changedPaths, reportedPaths } from './reported-paths.ts';
import { announce, type Modification } from './tracking.ts';
import {
  type ArrayFilters,
  expandPath,
  inPathOrder,
  isPositional,
  pathOrderSteps,
  updatePath,
} from './update-paths.ts';

interface Step extends Touch, Modification {}

/** Operators that refuse a path through a scalar even though they would create nothing. */
export const NEEDS_VIABLE_PATH = new Set(['$pop', '$pull', '$pullAll']);

function renameSteps(from: string[], target: Value): Step[] {
  const to = updatePath(needString(target, '$rename', 2), new Map());
  if ([...from, ...to].some((part) => isPositional(part) || part.includes('\0')))
    fail('BadValue', 'The paths of $rename may not be positional or contain a null byte');
  const move: Step['modify'] = (old, original) => {
    const source = new Draft(original);
    source.checkViable(from);
    const value = source.get(from);
    if (value === undefined) return old;
    if ([from, to].some((parts) => outsideArrays(original, parts) !== parts))
      fail('BadValue', 'The source and the destination of $rename cannot be array elements');
    return value;
  };
  return inPathOrder(
    [
      { operator: '$rename', parts: to, modify: move },
      { operator: '$unset', parts: from, modify: () => undefined },
    ],
    'BadValue',
  );
}

function stepsOf(update: Doc, filters: ArrayFilters, context: Context): Step[] {
  const steps: Step[] = [];
  for (const [operator, fields] of update) {
    const build = entryOf(MODIFIERS, operator);
    if (!build && operator !== '$rename') fail('FailedToParse', `Unknown modifier: ${operator}`);
    for (const [path, operand] of needDoc(fields, operator, 9)) {
      const parts = updatePath(path, filters);
      if (build)
        steps.push({
          operator,
          parts,
          modify: build(operand, path, context),
          by: operator === '$inc' ? operand : undefined,
          pushed: operator === '$push' ? operand : undefined,
        });
      else steps.push(...renameSteps(parts, operand));
    }
  }
  const used = filters.size > 0 ? new Set(steps.flatMap(({ parts }) => parts)) : undefined;
  for (const name of filters.keys()) {
    if (!used?.has(name))
      fail(
        'FailedToParse',
        `The array filter for identifier '${name.slice(2, -1)}' was not used in the update`,
      );
  }
  return inPathOrder(steps);
}

/** An update of more paths takes over a millisecond. */
const SHORT_PATHS_MAX = 512;

interface Applied {
  readonly result: Doc;
  readonly touches: Touch[];
  readonly reported: Path[];
  readonly position: number | undefined;
  /** Whether it has many paths or large values, so that further passes should run in steps. */
  readonly isLong: boolean;
}

/** Compiles an update made of operators. */
export function compileOperators(
  update: Doc,
  filters: ArrayFilters,
  context: Context,
  matcher?: Pick<Matcher, 'position'>,
): (original: Doc, isInsert: boolean, elements?: ElementTracker) => Applied {
  const steps = stepsOf(update, filters, context);
  const isPlain = !steps.some(({ parts }) => parts.some(isPositional));
  const expand = (original: Doc, position: number | undefined) => {
    const selected = new Map<string, Set<number>>();
    if (isPlain) return { expanded: steps, selected };
    const plainStepsOf = (step: Step): Step[] =>
      expandPath(original, step.parts, filters, position, selected).map((parts) => ({ ...step, parts }));
    return resumably('$[]', () => ({
      expanded: inSteps(pathOrderSteps(gathered(steps, plainStepsOf))),
      selected,
    }));
  };
  const isWide = isHeavy(update);
  // The caller gives each document its timestamp, so their loops must not overlap.
  const dates = update.get('$currentDate');
  const mayStamp = isDoc(dates) && [...dates.values()].some(isDoc);
  return (original, isInsert, elements) => {
    const position = isPlain || isInsert ? undefined : matcher?.position(original);
    const { expanded, selected } = expand(original, position);
    const isLong = isWide || expanded.length > SHORT_PATHS_MAX || isHeavy(original);
    const run = (): Applied => {
      const { draft, touches, changed } = computedOnce(0, () => ({
        draft: new Draft(original),
        touches: [] as Touch[],
        changed: [] as Path[],
      }));
      indexWhere(expanded, (step) => {
        if (step.operator === '$setOnInsert' && !isInsert) return false;
        if (NEEDS_VIABLE_PATH.has(step.operator)) draft.checkViable(step.parts);
        const old = computedOnce(PATH_WORK, () => draft.get(step.parts));
        const value = step.modify(old, original);
        if (elements) announce(elements, draft.root, step, [old, value]);
        if (isIdentical(old, value) && !alwaysModifies(step.pushed, old) && !computesNaN(step, value))
          return false;
        if (value !== undefined && !isInsert) checkTopLevelName(step.parts[0] as string);
        draft.set(step.parts, value);
        touches.push(step);
        for (const path of changedPaths(step.parts, step.pushed, old, value)) changed.push(path);
        return false;
      });
      const reported = isPlain ? changed : inSteps(reportedPaths(changed, selected));
      return { result: draft.root, touches, reported, position, isLong };
    };
    return isLong && !mayStamp ? resumably(update, run) : run();
  };
}

/**
 * A NaN result always counts as a change: MongoDB compares it with the old number, and NaN equals nothing.
 */
function computesNaN({ operator }: Step, value: MaybeValue): boolean {
  return (operator === '$inc' || operator === '$mul') && Number.isNaN(toNumber(value));
}

/** Refuses a top-level field that would pass for an operator. */
export function checkTopLevelName(name: string): void {
  if (/^\$(?!(ref|id|db)$)/.test(name))
    fail(
      'DollarPrefixedFieldName',
      `The dollar ($) prefixed field '${name}' is not allowed in the update of an existing document`,
    );
}
