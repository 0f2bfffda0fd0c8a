/**
 * A *birth* distinguishes an item from earlier items with the same id. It is the version vector of the item's
 * partition just after the create, with the create's own dot first: `2:15,1:40`. Unlike a rid it is part of
 * the body, so it survives an export and an import.
 */
import { dotOfEtag } from './etag.ts';

type Entry = readonly [origin: number, count: number];

/** The birth of the next write of `origin` to a partition whose version vector is `applied`. */
export function formatBirth(origin: number, applied: readonly Entry[]): string {
  const own = applied.find(([one]) => one === origin)?.[1] ?? 0;
  const entries = [[origin, own + 1], ...applied.filter(([one]) => one !== origin)];
  return entries.map((entry) => entry.join(':')).join();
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
