/**
 * A command that replaces a collection by a copy of it drops the old container, and with it the writes
 * that have yet to arrive from other regions. So such a command first waits for those, or refuses.
 */
import { regionsWithOwnWrites } from '../../../account/index.ts';
import { isJsonObject } from '../../../base/index.ts';
import { parseSessionTokens } from '../../../causality/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { waitUntil } from '../../../runtime/index.ts';
import { MongoError } from '../bson/index.ts';
import { type Collection, UNSHARDED } from '../catalog/collection.ts';
import type { Operation, Services, WritePosition } from '../operation.ts';

const POLL_MS = 20;
const CORRECTION_POLL_MS = 250;
/** How long a command waits for a region that does not answer. */
export const SETTLE_MS_MAX = 10_000;

/**
 * The names of the regions that may have writes of their own to the collection.
 * @throws MongoError if one of them is not online.
 */
export function demandWritersOnline({ services }: Operation, { record }: Collection): string[] {
  const writers = regionsWithOwnWrites(services.engine.account, record);
  const absent = writers.find(({ phase }) => phase !== undefined);
  if (absent === undefined) return writers.map(({ name }) => name);
  throw new MongoError(
    'ConflictingOperationInProgress',
    `The region ${absent.name} is ${absent.phase}, and may have writes that this command would discard. ` +
      'Retry once that region is online or removed',
  );
}

/**
 * Waits until this region has the collection's writes that the write regions, and those in `also`, have now.
 * Each of them then knows the collection by its present name.
 * @throws MongoError that names a region which is not online, or does not answer; and as `awaitCorrections`.
 */
export async function awaitLateWrites(
  operation: Operation,
  collection: Collection,
  also: readonly string[] = [],
): Promise<void> {
  const { services } = operation;
  const { engine, runtime } = services;
  const waiting = { ...settling(operation), pollMs: POLL_MS, sinceMs: runtime.monotonicMs() };
  const scope = { path: collection.path, partitionKey: UNSHARDED };
  const headIn = (servedBy: string) =>
    engine.items
      .scan({ ...scope, servedBy, consistency: 'Eventual', itemCountMax: 1 })
      .catch((error: unknown) => (error instanceof DatabaseError ? undefined : Promise.reject(error)));
  const others = demandWritersOnline(operation, collection).filter((name) => name !== engine.region);
  for (const name of new Set([...others, ...also])) {
    // The first answer is the goal: under constant writes, this region would never reach the latest one.
    let head: WritePosition['head'] | undefined;
    const hasItsWrites = async () => {
      head ??= await headIn(name);
      return head !== undefined && (await hasReached(services, { scope, head }));
    };
    if (!(await waitUntil(runtime, hasItsWrites, waiting)))
      throw new MongoError('ExceededTimeLimit', `The region ${name} may have writes that the copy lacks`);
  }
  await awaitCorrections(operation, collection);
}

/** The session token of any read shows what this region has on disk for the partition. */
async function hasReached({ engine }: Services, { scope, head }: WritePosition): Promise<boolean> {
  try {
    const keys = [{ partitionKey: scope.partitionKey, id: '~' }];
    const read = await engine.items.readMany({ path: scope.path, keys, consistency: 'Eventual' });
    const [held, needed] = [read, head].map((one) => parseSessionTokens(one.sessionToken, [one.rangeId]));
    return held !== undefined && needed !== undefined && held.coversAll(needed);
  } catch (error) {
    if (error instanceof DatabaseError) return false;
    throw error;
  }
}

/**
 * Until a race is corrected, its writes are hidden or count twice, and a copy would keep them so.
 * @throws MongoError if one remains.
 */
async function awaitCorrections(operation: Operation, collection: Collection): Promise<void> {
  let race: string | undefined;
  const isCorrected = async () => {
    race = await openRaceIn(operation, collection);
    return race === undefined;
  };
  const waiting = { ...settling(operation), pollMs: CORRECTION_POLL_MS };
  await waitUntil(operation.services.runtime, isCorrected, waiting);
  if (race !== undefined) throw new MongoError('ConflictingOperationInProgress', race);
}

/** The limits of a wait for other regions, which also ends when the command is killed or times out. */
function settling(operation: Operation): { timeoutMs: number; afterSleep: () => Promise<void> } {
  return { timeoutMs: SETTLE_MS_MAX, afterSleep: () => operation.pause() };
}

/** The message for a race that is not corrected, if there is one. */
async function openRaceIn(
  { services }: Operation,
  { path, indexes }: Collection,
): Promise<string | undefined> {
  const { conflicts } = services.engine;
  if (await conflicts.awaitsCorrection(path))
    return 'A race for a unique value, or a retry, is not corrected yet. Retry once every region is online';
  const listed = indexes.some(({ isUnique }) => isUnique) ? await conflicts.list(path, true, true) : [];
  return listed.some(({ details }) => isJsonObject(details) && details.rule === 'uniqueKey')
    ? "A conflict over a unique value hides a document. Retry once the console's Conflicts page lists none"
    : undefined;
}
