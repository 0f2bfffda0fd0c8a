/**
 * The pipeline optimizer (decision 210): rules that each replace a few adjacent stages with equivalent ones.
 * They move conditions, sorts and limits toward the source, where a query can run them on indexes.
 */
import { type Doc, doc, firstName, isDoc, toNumber, type Value } from '../bson/index.ts';
import { readsVariable } from '../expression/index.ts';
import { conditionsOf, filterOfAll, originBefore, originBeforeGroup, splitFilter } from './field-origins.ts';
import { isOneToOne, limitOf } from './leading-stages.ts';
import { UnwoundLookup, unwindingOf } from './unwinding.ts';

/** Returns what replaces the two stages, or undefined if the rule does not apply. */
type Rule = (first: Doc, second: Doc, following: readonly Doc[]) => Doc[] | undefined;

/** The rules see this many stages after their two. */
const LOOKAHEAD = 8;
/** Rules may move each stage past every other, so a very long pipeline is optimized only in part. */
const REWRITES_MAX = 1_000;
/** A sort that keeps at most this many documents may hold them before a projection has made them smaller. */
const EARLY_SORTED_MAX = 200;

const matchOf = (filters: Doc[]): Doc[] =>
  filters.length > 0 ? [doc({ $match: filterOfAll(filters) })] : [];
const specOf = (stage: Doc, name: string): Doc | undefined => stage.get(name) as Doc | undefined;
const appended = (spec: Doc, stages: Doc[]): Value[] => [
  ...((spec.get('pipeline') ?? []) as Value[]),
  ...stages,
];

const mergeMatches: Rule = (first, second) => {
  const [a, b] = [specOf(first, '$match'), specOf(second, '$match')];
  return a && b && matchOf([a, b]);
};

const matchBeforeSort: Rule = (first, second) =>
  first.has('$sort') && second.has('$match') ? [second, first] : undefined;

/** Conditions on fields that a stage only passes on or renames. */
const matchBeforeStage: Rule = (first, second) => {
  const split = splitFilter(specOf(second, '$match'), originBefore(first));
  return split && [...matchOf(split.early), first, ...matchOf(split.late)];
};

/** Conditions on the key of a group. */
const matchBeforeGroup: Rule = (first, second) => {
  const group = specOf(first, '$group');
  const split = group && splitFilter(specOf(second, '$match'), originBeforeGroup(group));
  return split && [...matchOf(split.early), first, ...matchOf(split.late)];
};

/** Both inputs of a union get the filter. */
const matchIntoUnion: Rule = (first, second) => {
  const [union, filter] = [first.get('$unionWith'), specOf(second, '$match')];
  if (union === undefined || filter === undefined || hasText(filter)) return undefined;
  const spec = isDoc(union) ? union : doc({ coll: union });
  return [second, doc({ $unionWith: new Map(spec).set('pipeline', appended(spec, [second])) })];
};

function hasText(filter: Doc): boolean {
  return conditionsOf(filter).some(
    ([name, operand]) => name === '$text' || (/^\$n?or$/.test(name) && (operand as Doc[]).some(hasText)),
  );
}

/** The matches of a join then stream, and never form an array. */
const unwindInLookup: Rule = (first, second) => {
  const [spec, unwind] = [specOf(first, '$lookup'), second.get('$unwind')];
  if (spec === undefined || unwind === undefined || spec instanceof UnwoundLookup) return undefined;
  if (unwindingOf(unwind).parts.join('.') !== spec.get('as')) return undefined;
  return [doc({ $lookup: new UnwoundLookup(spec).set('unwinding', unwind) })];
};

/** Conditions on the joined document of an inner join. */
const matchIntoLookup: Rule = (first, second) => {
  const spec = specOf(first, '$lookup');
  if (!(spec instanceof UnwoundLookup) || !second.has('$match')) return undefined;
  const { isPreserving, indexParts } = unwindingOf(spec.get('unwinding') as Value);
  if (isPreserving || indexParts) return undefined;
  const prefix = `${spec.get('as')}.`;
  // Inside, the variables of `let` would hide others of the same name.
  if (readsVariable(second, [...(specOf(spec, 'let')?.keys() ?? [])])) return undefined;
  const split = splitFilter(specOf(second, '$match'), (path) =>
    path.startsWith(prefix) ? path.slice(prefix.length) : undefined,
  );
  const inner = split && new UnwoundLookup(spec).set('pipeline', appended(spec, matchOf(split.early)));
  return split && [doc({ $lookup: inner }), ...matchOf(split.late)];
};

/** A sort by fields that a stage only passes on or renames. */
const sortBeforeStage: Rule = (first, second, following) => {
  const sort = specOf(second, '$sort');
  if (sort === undefined) return undefined;
  const isJoin = first.has('$lookup') || first.has('$graphLookup');
  const isSmall = isOneToOne(first) && (limitOf(following) ?? Infinity) <= EARLY_SORTED_MAX;
  if (!isJoin && !isSmall) return undefined;
  const earlier = doc();
  for (const [path, direction] of sort) {
    const source = originBefore(first)(path);
    // A sort by `_id` alone treats arrays in its own way.
    if (source === undefined || isDoc(direction) || (source === '_id') !== (path === '_id')) return undefined;
    earlier.set(source, direction);
  }
  return earlier.size === sort.size ? [doc({ $sort: earlier }), first] : undefined;
};

const isSmallSample = (stage: Doc): boolean =>
  toNumber(specOf(stage, '$sample')?.get('size')) <= EARLY_SORTED_MAX;

/** `$limit`, `$skip` and `$sample` choose documents without reading them. */
const sliceBeforeStage: Rule = (first, second) =>
  isOneToOne(first) && (second.has('$limit') || second.has('$skip') || isSmallSample(second))
    ? [second, first]
    : undefined;

/** Two limits or two skips. */
const mergeSlices: Rule = (first, second) => {
  const name = firstName(first);
  if ((name !== '$limit' && name !== '$skip') || !second.has(name)) return undefined;
  const [a, b] = [toNumber(first.get(name)), toNumber(second.get(name))];
  return [doc().set(name, Math.min(Number.MAX_SAFE_INTEGER, name === '$skip' ? a + b : Math.min(a, b)))];
};

export const RULES: readonly Rule[] = [
  mergeMatches,
  matchBeforeSort,
  matchBeforeStage,
  matchBeforeGroup,
  matchIntoUnion,
  unwindInLookup,
  matchIntoLookup,
  sortBeforeStage,
  sliceBeforeStage,
  mergeSlices,
];

/**
 * Applies the rules until none applies. The stages must be valid. A nested pipeline is optimized when it
 * runs.
 */
export function optimize(given: readonly Doc[], rules = RULES): Doc[] {
  const stages = [...given];
  for (let at = 0, rewrites = 0; at + 1 < stages.length && rewrites < REWRITES_MAX;) {
    const following = stages.slice(at + 2, at + 2 + LOOKAHEAD);
    let replacement: Doc[] | undefined;
    for (const rule of rules) replacement ??= rule(stages[at] as Doc, stages[at + 1] as Doc, following);
    if (replacement === undefined) at++;
    else {
      stages.splice(at, 2, ...replacement);
      at = Math.max(0, at - 1);
      rewrites++;
    }
  }
  return stages;
}
