import type { JsonObject } from '../../../src/base/index.ts';
import { sameDot } from '../../../src/causality/index.ts';
import { beats } from '../../kit/item-reference.ts';
import type { ModelPut } from './reference.ts';

/** Members that no two visible items of a logical partition may have the same, in worlds with unique keys. */
export const UNIQUE_MEMBERS = ['slot', 'seat'] as const;

/** What clients want an item to have there. */
export type UniqueValues = Readonly<Record<(typeof UNIQUE_MEMBERS)[number], string>>;

/** An item that would be visible if there were no unique keys. */
export interface Rival {
  readonly key: string;
  readonly put: ModelPut;
}

/**
 * Which items of one logical partition give way to others: those that have a value in common with a stronger
 * one that does not give way itself. The specification, written apart from the product.
 */
export function givingWay(rivals: readonly Rival[]): ReadonlySet<string> {
  const known = new Map<string, boolean>();
  const givesWay = (one: Rival): boolean => {
    const answer =
      known.get(one.key) ?? rivals.some((other) => isRivalOf(other, one, rivals) && !givesWay(other));
    known.set(one.key, answer);
    return answer;
  };
  return new Set(rivals.filter(givesWay).map(({ key }) => key));
}

/** Whether it would have to give way if somebody else, of `losing`, had not to. */
export function isSpared(one: Rival, rivals: readonly Rival[], losing: ReadonlySet<string>): boolean {
  return (
    !losing.has(one.key) && rivals.some((other) => losing.has(other.key) && isRivalOf(other, one, rivals))
  );
}

/** Whether `other` is stronger and has a value of `one`. */
function isRivalOf(other: Rival, one: Rival, rivals: readonly Rival[]): boolean {
  if (!sharesValue(other, one)) return false;
  const [own, theirs] = [rankOf(one, rivals), rankOf(other, rivals)];
  const since = ({ put }: Rival) => (own === SENIOR ? (put.acquisition?.time ?? 0) : 0);
  const lead = theirs - own || since(one) - since(other);
  return lead === 0 ? isStronger(other, one) : lead > 0;
}

function sharesValue(a: Rival, b: Rival): boolean {
  return valuesOf(a.put).some((value) => valuesOf(b.put).includes(value));
}

const SENIOR = 5;

/**
 * An unchanged holder, whose values a rival had seen it get and not lose, beats an item that was written
 * after its rival had lost. That beats a write with a condition, and that an update, which under the default
 * policy beats an insert.
 */
function rankOf(one: Rival, all: readonly Rival[]): number {
  const dotOf = ({ put }: Rival) => (put.acquisition ?? put).dot;
  const sawLose = (winner: Rival, loser: Rival) =>
    winner.put.acquisition?.race?.beaten.some((dot) => sameDot(dot, dotOf(loser)));
  const rivals = all.filter((other) => sharesValue(one, other));
  const later = rivals.filter(
    (other) => other.put.acquisition?.context.covers(dotOf(one)) && !sawLose(other, one),
  );
  if (later.length > 0) return later.some(({ put }) => put.acquisition.race) ? SENIOR : 4;
  if (rivals.some((other) => sawLose(one, other))) return 3;
  const { isInsert = true, race } = one.put.acquisition ?? {};
  if (race?.isDecided) return 2;
  return isInsert || race?.ranksByPolicy ? 0 : 1;
}

/** Items that one transaction wrote are told apart by their names. */
function isStronger(a: Rival, b: Rival): boolean {
  const isSameWrite = a.put.dot.origin === b.put.dot.origin && a.put.dot.n === b.put.dot.n;
  return isSameWrite ? a.key > b.key : beats(a.put, b.put);
}

const known = new WeakMap<Uint8Array, readonly string[]>();

function valuesOf({ body }: ModelPut): readonly string[] {
  let values = known.get(body);
  if (values === undefined) {
    const item = JSON.parse(Buffer.from(body).toString()) as JsonObject;
    values = UNIQUE_MEMBERS.map((member) => `${member} ${JSON.stringify(item[member] ?? null)}`);
    known.set(body, values);
  }
  return values;
}
