/**
 * With `enableQueryControl`, the JavaScript client makes tokens that list ranges by their bounds. After a
 * merge it applies what a token says of a former range to the whole merged one. If that entry holds none of
 * the server's continuations, no later request shows the mistake. But the client sends the token with its
 * request for the plan.
 */
import { type ContainerRecord, rangesOf } from '../../../account/index.ts';
import { isJsonObject, type Json } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';

interface Entry {
  readonly min: string;
  readonly max: string;
  readonly continuation: Json | undefined;
}

/** @throws DatabaseError `BadRequest` if the client would lose or repeat rows from this token on. */
export function checkQueryControlToken(token: string | undefined, container: ContainerRecord): void {
  const { entries = [], isSorted = false } = parseToken(token) ?? {};
  for (const { range, partitions } of rangesOf(container)) {
    const inside = entries.filter(({ min, max }) => min >= range.min && max <= range.max);
    if (partitions.length === 1 || inside.length === 0) continue;
    const open = inside.flatMap(({ continuation }) => continuation || []);
    // Without a sort, the client takes all keys up to the end of the last listed range for done.
    const isCovered = isSorted
      ? inside.some(({ min, max }) => min === range.min && max === range.max)
      : entries.some(({ max }) => max >= range.max);
    if ((open.length > 0 || isCovered) && new Set(open).size === open.length) continue;
    throw new DatabaseError(
      'BadRequest',
      'Invalid Continuation Token: its partition key range was merged since, and this client would lose or ' +
        'repeat rows. Begin the query again.',
    );
  }
}

/** Undefined for any other text, which the client or a later request refuses. */
function parseToken(token: string | undefined): { entries: Entry[]; isSorted: boolean } | undefined {
  if (token?.startsWith('{') !== true) return undefined;
  let parsed: Json;
  try {
    parsed = JSON.parse(token) as Json;
  } catch {
    return undefined;
  }
  if (!isJsonObject(parsed) || !Array.isArray(parsed.rangeMappings)) return undefined;
  const entries = parsed.rangeMappings.filter(isJsonObject).flatMap(({ queryRange, continuationToken }) => {
    const { min, max } = isJsonObject(queryRange) ? queryRange : {};
    return typeof min === 'string' && typeof max === 'string'
      ? { min, max, continuation: continuationToken }
      : [];
  });
  return { entries, isSorted: parsed.orderByItems !== undefined };
}
