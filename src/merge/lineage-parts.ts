/**
 * A divisible lineage of upserts keeps its pending edits in *lineage parts*, one for each incarnation, so
 * that a delete drops the edits of its incarnations and no others.
 *
 * No edit removes an edit of another part, and the counters of a part hold only what that part added.
 * `joinParts` applies both effects across parts. A head stays for as long as it has seen the initial value of
 * a live part, even if its own incarnation is deleted: it may have replaced all heads of that part.
 *
 * For example, regions A and B each upsert the absent item with "add 1 to /n", and A deletes it before it
 * hears of B. A's part goes, and all regions end with B's item, in which /n has grown by 1.
 *
 * A *lineage* is the patches that merge with each other, and its *lineage heads* are the latest of them. An
 * *incarnation* is one life of the item, here begun by one upsert from its *initial value*.
 *
 * Once all initial values are stable, every later delete has seen them all, so garbage collection joins the
 * parts.
 *
 * Rejected: keeping the increments that a delete had not seen would bring the deleted item back. Replaying
 * the surviving patches would grow a counter by an entry for each increment while a region is away.
 */
import type { Json } from '../base/index.ts';
import { compareDots, type Dot, sameDot } from '../causality/index.ts';
import { INITIAL_VALUE, valueAt } from '../resource/index.ts';
import { initialValueOf, initialValuesOf, isDivisible } from './creation.ts';
import type { Counter, PendingEdit, PendingInitialValue } from './edit-kinds.ts';
import { exactSum, termsOf } from './exact-sum.ts';
import type { Delete } from './operation.ts';
import { PathTree } from './path-tree.ts';
import { compareEdits, comparePlaces, isSeenBy, makingParents } from './pending-edit.ts';
import { rebased } from './ranked-creates.ts';
import type { Register, StoredPut, Tombstone } from './register.ts';

function hasSeen({ dot, patch }: StoredPut, other: Dot): boolean {
  return isSeenBy(other, { dot, context: patch?.context });
}

/** The initial values of the live parts that a head has seen. */
export function initialValuesSeenBy(
  head: StoredPut,
  pending: readonly PendingEdit[] = [],
): PendingInitialValue[] {
  const base = head.patch?.base;
  if (base === undefined || !isDivisible(base)) return [];
  return initialValuesOf(pending, base).filter(({ dot }) => hasSeen(head, dot));
}

/** Whether the body of a head includes the part that the tombstone ends. */
export function includesDeleted(head: StoredPut, mark: Tombstone, { pending = [] }: Register): boolean {
  const initial = pending.find((one) => one.kind === 'deleted' && one.part === mark.incarnation);
  if (initial?.kind !== 'deleted' || head.patch === undefined || !sameDot(initial.base, head.patch.base))
    return false;
  return hasSeen(head, initial.dot) && !initial.by.some((dot) => hasSeen(head, dot));
}

/**
 * Drops the parts that a delete ends, and the heads that have seen no other part. An origin that has already
 * collected the parts into one names only that one, so a delete also ends the other parts that it has seen.
 */
export function withoutDeletedParts(state: Register, { incarnations, context, dot }: Delete): Register {
  const { siblings, withdrawn = [], pending = [] } = state;
  const isNamed = (part: number | undefined) => part !== undefined && incarnations.includes(part);
  const heads = [...siblings, ...withdrawn.map(({ put }) => put)];
  const bases = [
    ...heads.flatMap(({ incarnation, patch }) => (isNamed(incarnation) && patch ? patch.base : [])),
    ...pending.flatMap((one) => (isNamed(one.part) ? one.base : [])),
  ].filter(isDivisible);
  if (bases.length === 0) return state;
  const isHit = (base: Dot | undefined) => base !== undefined && bases.some((one) => sameDot(one, base));
  const live = pending.flatMap((one) =>
    one.kind === INITIAL_VALUE && isHit(one.base) && !context.covers(one.dot) ? [one.part] : [],
  );
  const isLive = ({ part }: Pick<Counter, 'part'>) => live.includes(part);
  const left = pending.flatMap((edit): PendingEdit[] => {
    const { base, part } = edit;
    if (!isHit(base)) return [edit];
    if (edit.kind === 'deleted') {
      const endsToo =
        context.covers(edit.dot) && !edit.by.some((other) => context.covers(other) || sameDot(other, dot));
      return [endsToo ? { ...edit, by: [...edit.by, dot].sort(compareDots) } : edit];
    }
    if (isLive(edit))
      return [edit.kind === 'placed' ? { ...edit, counters: edit.counters.filter(isLive) } : edit];
    if (edit.kind !== INITIAL_VALUE || part === undefined) return [];
    return [{ kind: 'deleted', base, path: [], dot: edit.dot, part, by: [dot] }];
  });
  const stays = (head: StoredPut) => !isHit(head.patch?.base) || initialValuesSeenBy(head, left).length > 0;
  return {
    ...state,
    siblings: siblings.filter(stays),
    withdrawn: withdrawn.filter(({ put }) => stays(put)),
    pending: left,
  };
}

/** The pending edits of one base, as if all live parts had been a single part. */
export function joinParts(pending: readonly PendingEdit[], base: Dot): readonly PendingEdit[] {
  const own = pending.filter((edit) => edit.kind !== 'deleted' && sameDot(edit.base, base));
  const initial = initialValueOf(own, base);
  if (initial?.part === undefined) return own;
  const placed = rebased(own, base).kept;
  const byPlace = new PathTree(placed);
  const joined: PendingEdit[] = [initial];
  for (const { part, ...edit } of placed) {
    if (byPlace.atOrAbove(edit.path).some((over) => over.part !== part && isSeenBy(edit.dot, over))) continue;
    joined.push({ ...edit, counters: joinCounters(edit.counters, edit.value, edit.path) });
  }
  const counts = own
    .filter((edit) => edit.kind === 'count')
    .filter(({ path }) => byPlace.atOrAbove(path).length === 0);
  for (const counter of joinCounters(counts, initial.value, []))
    joined.push({ kind: 'count', base, ...counter });
  return joined.sort(compareEdits);
}

/** Adds what the parts counted to the numbers in `start`, which is the value at `place`. */
function joinCounters(
  counters: readonly Counter[],
  start: Json | undefined,
  place: readonly string[],
): Counter[] {
  const joined = new Map<string, Counter>();
  for (const { path, terms, increments, makesParents } of counters) {
    const key = JSON.stringify(path);
    const known = joined.get(key);
    const before = known?.terms ?? termsOf(valueAt(start ?? null, path.slice(place.length)));
    const all = [...(known?.increments ?? []), ...increments].sort(
      (a, b) => a.origin - b.origin || a.n - b.n,
    );
    const last = all.filter(({ origin }, at) => all[at + 1]?.origin !== origin);
    const counter = { path, terms: exactSum([...before, ...terms]), increments: last };
    joined.set(key, makingParents(counter, makesParents ?? known?.makesParents));
  }
  return [...joined.values()].sort(comparePlaces);
}
