/**
 * With `enableQueryControl`, the JavaScript client makes tokens that list ranges by their bounds. After a
 * merge it applies what a token says of a former range to the whole merged one. It sends the token only with
 * its request for the plan, and a client that still knows the former ranges sends the same request.
 */
import { type ContainerRecord, rangesOf } from '../../../account/index.ts';
import { isJsonObject, type Json } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import { clientOf } from '../../protocol/index.ts';
import { headerOf } from '../http/request-headers.ts';

interface Entry {
  readonly min: string;
  readonly max: string;
  readonly isDone: boolean;
}

export interface QueryControlToken {
  readonly entries: readonly Entry[];
  /** For a sorted query: the sort values and the rid of the last row that the application has received. */
  readonly last: { readonly values: Json[]; readonly rid: string } | undefined;
}

/** Undefined for any other token, which the client or a later request refuses. */
export function queryControlTokenOf(request: HttpRequest): QueryControlToken | undefined {
  const token = headerOf(request, 'x-ms-continuation');
  if (token?.startsWith('{') !== true || !clientOf(request).hasQueryControlTokens) return undefined;
  let parsed: Json;
  try {
    parsed = JSON.parse(token) as Json;
  } catch {
    return undefined;
  }
  if (!isJsonObject(parsed) || !Array.isArray(parsed.rangeMappings)) return undefined;
  const entries = parsed.rangeMappings.filter(isJsonObject).flatMap(({ queryRange, continuationToken }) => {
    const { min, max } = isJsonObject(queryRange) ? queryRange : {};
    return typeof min === 'string' && typeof max === 'string' ? { min, max, isDone: !continuationToken } : [];
  });
  const { orderByItems: values, documentRid: rid } = parsed;
  return { entries, last: Array.isArray(values) && typeof rid === 'string' ? { values, rid } : undefined };
}

/** Whether the token lists a range that has since become a part of another. */
export function namesMergedPart({ entries }: QueryControlToken, container: ContainerRecord): boolean {
  return rangesOf(container).some(({ range }) =>
    entries.some(
      ({ min, max }) => min >= range.min && max <= range.max && (min > range.min || max < range.max),
    ),
  );
}

/** @throws DatabaseError `BadRequest` if the client may skip rows. */
export function demandAllRows(token: QueryControlToken, container: ContainerRecord): void {
  if (!mayLoseRows(token, container)) return;
  throw new DatabaseError(
    'BadRequest',
    'Invalid Continuation Token: it is from before a merge of partition key ranges, and the JavaScript ' +
      'client would skip the rest of the merged range. Begin the query again.',
  );
}

/**
 * Whether the client may skip rows. In an unsorted query it treats all keys up to the end of the last listed
 * range as done. If that range is now the lower part of a merged one, it never requests the upper part.
 */
function mayLoseRows({ entries, last }: QueryControlToken, container: ContainerRecord): boolean {
  if (last !== undefined) return false;
  return rangesOf(container).some(({ range }) => {
    const inside = entries.filter(({ min, max }) => min >= range.min && max <= range.max);
    return (
      inside.length > 0 && inside.every(({ isDone }) => isDone) && entries.every(({ max }) => max < range.max)
    );
  });
}
