/** Lists the plans over sorted indexes that can answer a query, and ranks them. */
import type { Steps } from '../../../../base/index.ts';
import type { IndexTraits } from '../../../../engine/index.ts';
import type { SortedView } from '../../catalog/sorted-definition.ts';
import { type Condition, conjunctionOf } from './conditions.ts';
import { type AccessRequest, accessesOf, type IndexAccess, unionOfAccesses } from './index-access.ts';

export interface Planning extends AccessRequest {
  readonly views: readonly SortedView[];
  readonly traitsOf: (view: SortedView) => IndexTraits;
}

/** How deep `$or` may nest and still be planned. */
const CHOICE_DEPTH_MAX = 3;
const BRANCHES_PER_STEP = 16;
/** With more plans for the branches of an `$or`, estimating them all would cost more than it saves. */
const RIVALS_MAX = 128;

/** The candidate plans, without those that another plan equals or beats in every respect. */
export function* candidatesOf(planning: Planning, depth = 0): Steps<IndexAccess[]> {
  const { views, traitsOf, conjunction } = planning;
  const all: IndexAccess[] = [];
  for (const view of views) all.push(...(yield* accessesOf(view, traitsOf(view), planning)));
  const single = all.find(({ isSingle }) => isSingle);
  if (single !== undefined) return [single];
  const kept = all.filter(
    (one, at) =>
      !all.some((other, to) => to !== at && dominates(other, one) && (to < at || !dominates(one, other))),
  );
  if (depth >= CHOICE_DEPTH_MAX || planning.isHinted) return kept;
  for (const branches of conjunction.choices.slice(0, CHOICE_DEPTH_MAX)) {
    const rivals: IndexAccess[][] = [];
    for (const branch of branches) {
      const isWhole = conjunction.isWhole && conjunction.choices.length === 1;
      const own = conjunctionOf(branch, { conditions: [...conjunction.conditions], choices: [], isWhole });
      const narrow = (yield* candidatesOf({ ...planning, conjunction: own }, depth + 1)).filter(isNarrow);
      // If one branch reads all that a plan without the `$or` reads, the union is no better than that plan.
      const added = own.conditions.slice(conjunction.conditions.length);
      if (narrow.every((one) => all.some((plain) => hasSameBounds(one, plain, added)))) break;
      const best = narrow.reduce((leader, one) => (meritOf(one) > meritOf(leader) ? one : leader));
      rivals.push([best, ...narrow.filter((one) => one !== best && one.orderedFields >= best.orderedFields)]);
      if (rivals.length % BRANCHES_PER_STEP === 0) yield;
    }
    if (rivals.length < branches.length) continue;
    const union = unionOfAccesses(rivals.map(([best]) => best as IndexAccess));
    const count = rivals.flat().length;
    kept.push(count > rivals.length && count <= RIVALS_MAX ? { ...union, rivals } : union);
  }
  return kept;
}

/** Whether the plan reads less than a whole index of all documents. */
export function isNarrow({ leadingFields, boundedFields, views }: IndexAccess): boolean {
  return leadingFields.length > 0 || boundedFields[0] === '$or' || views.some(isSubset);
}

function isSubset({ index }: SortedView): boolean {
  return index.isSparse || index.partialFilter !== undefined;
}

function dominates(one: IndexAccess, other: IndexAccess): boolean {
  // Two plans of one index differ in their bounds, which only estimates can compare.
  if (one.views[0] === other.views[0]) return false;
  if (one.orderedFields < other.orderedFields || other.views.some(isSubset)) return false;
  return other.boundedFields.every((field) => one.leadingFields.includes(field));
}

/** Whether a plan with the `added` conditions makes no use of them. */
function hasSameBounds(one: IndexAccess, plain: IndexAccess, added: readonly Condition[]): boolean {
  const { views, boundedFields } = one;
  if (views.length > 1 || views[0] !== plain.views[0]) return false;
  return (
    boundedFields.length === plain.boundedFields.length &&
    boundedFields.every((field) => plain.boundedFields.includes(field)) &&
    !added.some(({ field }) => boundedFields.includes(field))
  );
}

function meritOf({ leadingFields, boundedFields, orderedFields }: IndexAccess): number {
  return 4 * leadingFields.length + 2 * orderedFields + boundedFields.length;
}

export interface Ranked {
  readonly access: IndexAccess;
  /** The entries in its bounds. */
  readonly entries: number;
  /** The documents that it will probably read. */
  readonly cost: number;
}

/**
 * Ranks plans, cheapest first. A plan in sort order stops at `limit`; its cost assumes evenly spread matches.
 */
export function ranked(
  accesses: readonly IndexAccess[],
  estimates: readonly number[],
  { sortFields, limit = Infinity }: { readonly sortFields: number; readonly limit?: number | undefined },
): Ranked[] {
  const sized = accesses.map((access, at) => {
    const sought = access.views.length > 1 ? 0 : access.boundedFields.length - access.leadingFields.length;
    return { access, entries: (estimates[at] ?? 0) / 2 ** sought };
  });
  const matches = Math.max(1, Math.min(...sized.map(({ entries }) => entries)));
  const costs = sized.map(({ access, entries }) => {
    const share = Math.min(1, (limit * (access.orderedFields < sortFields ? 4 : 1)) / matches);
    return { access, entries, cost: access.orderedFields > 0 ? 0.75 * share * entries : entries };
  });
  return costs.sort((a, b) => a.cost - b.cost || meritOf(b.access) - meritOf(a.access));
}

/** The union of each branch's smallest plan. `estimates` has the entries of all `rivals`, in their order. */
export function smallestUnion(
  rivals: NonNullable<IndexAccess['rivals']>,
  estimates: readonly number[],
): IndexAccess {
  const rest = [...estimates];
  const smallest = rivals.map((plans) => ranked(plans, rest.splice(0, plans.length), { sortFields: 0 })[0]);
  return unionOfAccesses(smallest.map((one) => (one as Ranked).access));
}
