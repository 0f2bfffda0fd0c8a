/**
 * Turns a client's *resume filter* into a position in the order of ORDER BY.
 *
 * A client that merges the sorted rows of several ranges resumes by sending each range the sort values of its
 * last row, and perhaps that item's rid. Rows with equal values are ordered by item number, which a rid
 * contains. Without a rid, the position lies before or after all such ties.
 */
import { DatabaseError } from '../../../errors/index.ts';
import { parseRid } from '../../../resource/index.ts';
import { bandSize, type ItemNumber, type SortPosition } from '../../../scan/index.ts';
import type { CompiledQuery } from '../../binder/compiled-query.ts';
import type { ResumeFilter } from '../../query-spec.ts';
import type { Execution } from '../execution.ts';

/** Above every item number. A continuation stores it plus one. */
const NUMBER_MAX = Number.MAX_SAFE_INTEGER - 1;

/** @throws DatabaseError `BadRequest` unless the query sorts items by as many keys as the filter has. */
export function checkResumeFilter(
  { order, ranking, isGathering }: CompiledQuery,
  { values }: ResumeFilter,
): void {
  if (order.length > 0 && order.length === values.length && ranking === undefined && !isGathering) return;
  const message =
    "'resumeFilter' needs a query that sorts items by properties, and one value for each of them.";
  throw new DatabaseError('BadRequest', message);
}

/** The position after which the rows of the filter begin. */
export async function resumePosition(
  execution: Execution,
  { values, rid, exclude }: ResumeFilter,
): Promise<SortPosition> {
  const keys = values.map(({ item }) => item);
  const step = execution.compiled.order[0]?.isDescending === true ? -1 : 1;
  const [beforeTies, afterTies] = step === 1 ? [-1, NUMBER_MAX] : [NUMBER_MAX, -1];
  if (rid === undefined) return { keys, number: exclude ? afterTies : beforeTies };
  const number = await numberOf(execution, rid);
  // The client skips the ties that it has seen.
  if (number === undefined) return { keys, number: beforeTies };
  return { keys, number: Math.min(NUMBER_MAX, exclude ? number : number - step) };
}

/**
 * The item number of a rid. A merged range numbers each partition's items in a separate band, so there the
 * item must be looked up, and the result is undefined if it was deleted.
 */
async function numberOf(execution: Execution, rid: string): Promise<ItemNumber | undefined> {
  const parsed = parseRid(rid);
  if (parsed?.kind !== 'document')
    throw new DatabaseError('BadRequest', "The 'rid' of 'resumeFilter' is not that of an item.");
  const { apart } = execution.source;
  if (apart === undefined) return parsed.number;
  const items = await execution.load(apart.map((_, band) => band * bandSize(apart.length) + parsed.number));
  return items.find((item) => item?.text.includes(`"_rid":"${rid}"`))?.number;
}
