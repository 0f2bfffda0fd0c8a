/**
 * A *birth* distinguishes an item from earlier items with the same id. It is the version vector of the item's
 * partition just after the create, with the create's own dot first: `2:15,1:40`. Unlike a rid it is part of
 * the body, so it survives an export and an import.
 *
 * While a delete of the id is not stable, writes to the deleted item may be missing from that vector. The
 * birth then also lists the numbers of the deleted items, the highest of each creator: `2:15,1:40,#3073`.
 */
import { dotOfEtag } from './etag.ts';
import { creatorOf, parseRid } from './rid.ts';

type Entry = readonly [origin: number, count: number];

/**
 * The birth of the next write of `origin` to a partition whose version vector is `applied`. `deleted` has the
 * numbers in the tombstones of the id, ascending.
 */
export function formatBirth(origin: number, applied: readonly Entry[], deleted: readonly number[]): string {
  const own = applied.find(([one]) => one === origin)?.[1] ?? 0;
  const entries = [[origin, own + 1], ...applied.filter(([one]) => one !== origin)];
  const highest = new Map(deleted.map((number) => [creatorOf(number), `#${number}`]));
  return [...entries.map((entry) => entry.join(':')), ...highest.values()].join();
}

/**
 * The dot of an item's create if it has a birth, and else that of its version. Undefined for a merged one.
 */
export function markOf(birth: unknown, etag: string): string | undefined {
  return typeof birth === 'string' ? birth.split(',', 1)[0] : dotOfEtag(etag)?.join(':');
}

/** Whether the item of `birth` was created after, and not concurrently with, the write that `mark` names. */
export function isBornAfter(birth: string, mark: string): boolean {
  const entries = birth.split(',');
  const [origin, count] = mark.split(':');
  const known = entries.find((entry) => entry.startsWith(`${origin}:`))?.split(':')[1];
  return entries[0] !== mark && Number(known) >= Number(count);
}

/** Whether `birth` lists the item that had `rid` as deleted. */
export function isSuccessorOf(birth: string, rid: string): boolean {
  const number = parseRid(rid)?.number;
  if (number === undefined) return false;
  const deleted = birth.split(',#').slice(1).map(Number);
  return deleted.some((highest) => number <= highest && creatorOf(number) === creatorOf(highest));
}
