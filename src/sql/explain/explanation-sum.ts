/**
 * An *explanation* tells how a query ran in one partition key range: its plan, the indexes that it used or
 * lacked, and the rows and time of each operator. A query over several ranges shows their sum.
 */
import { type EntriesRead, type Explanation, type PlanNode, sumSteps } from './explanation.ts';
import { OPERATORS, type OperatorTime } from './operator-times.ts';

/** Merges the explanations of one query over several ranges; undefined for an empty list. */
export function sumExplanations(all: readonly Explanation[]): Explanation | undefined {
  const [first, ...others] = all;
  if (first === undefined || others.length === 0) return first;
  const union = (list: 'usedIndexes' | 'aggregatedIndexes' | 'missingIndexes') =>
    [...new Set(all.flatMap((each) => each[list] ?? []))].sort();
  return {
    operators: sumOperators(all.flatMap(({ operators }) => operators)),
    plan: others.reduce((sum, { plan }) => sumPlans(sum, plan), first.plan),
    steps: sumSteps(all.flatMap(({ steps }) => steps)),
    usedIndexes: union('usedIndexes'),
    aggregatedIndexes: union('aggregatedIndexes'),
    usedComposites: differing(all.flatMap(({ usedComposites }) => usedComposites)),
    missingIndexes: union('missingIndexes'),
    missingComposites: differing(all.flatMap(({ missingComposites }) => missingComposites)),
  };
}

function sumOperators(all: readonly OperatorTime[]): OperatorTime[] {
  return OPERATORS.flatMap((operator) => {
    const own = all.filter((each) => each.operator === operator);
    if (own.length === 0) return [];
    const sum = (of: 'rows' | 'ms') => own.reduce((total, each) => total + each[of], 0);
    return { operator, rows: sum('rows'), ms: sum('ms') };
  });
}

/** Ranges of one container have the same indexes, and so the same plan. */
function sumPlans(a: PlanNode, b: PlanNode): PlanNode {
  const estimate = {
    atLeast: a.estimate.atLeast + b.estimate.atLeast,
    atMost: a.estimate.atMost + b.estimate.atMost,
  };
  const read = sumReads(a.read, b.read);
  const terms = a.terms?.map((term, place) => {
    const other = b.terms?.[place];
    return other === undefined ? term : sumPlans(term, other);
  });
  return { ...a, estimate, ...(read && { read }), ...(terms && { terms }) };
}

function sumReads(a: EntriesRead | undefined, b: EntriesRead | undefined): EntriesRead | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return { calls: a.calls + b.calls, entries: a.entries + b.entries, ms: a.ms + b.ms };
}

function differing(lists: readonly (readonly string[])[]): (readonly string[])[] {
  return [...new Map(lists.map((list) => [list.join(), list])).values()];
}
