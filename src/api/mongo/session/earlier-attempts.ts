/**
 * Fences earlier attempts of a retryable command. Another shard or region may have executed one, or may still
 * be running it, and the command must take effect only once.
 *
 * To *fence* is to make a shard refuse those attempts from now on. An attempt that has already succeeded has
 * left a *retry record* with its write. This region then waits until replication brings that record, so that
 * the retry finds it.
 */
import { parseSessionTokens } from '../../../causality/index.ts';
import type { RetryRequest, RetryResult } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { sleep, waitUntil } from '../../../runtime/index.ts';
import { MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';

export const WAIT_MS = 10_000;
const POLL_MS = 50;
/** After this silence a region counts as dead, as it does for the balancers that move its clients. */
const SILENCE_MS = 2_000;
/** Even a silent region gets this long, because a third region may still reach it. */
const DETOUR_MS = 500;

export interface Search {
  readonly collections: readonly Collection[];
  /** The regions to ask. Undefined means whichever region leads each shard on behalf of this one. */
  readonly regions: readonly (string | undefined)[];
  /** Whether to ask again while a region does not answer, as during its restart. */
  readonly isPersistent: boolean;
  /** How long a region has to answer, if less than `WAIT_MS`. */
  readonly waitMs?: number;
  /** Whether to stop waiting for a region that is silent or has lost its logs. A slow one keeps its time. */
  readonly skipsSilent?: boolean;
}

/**
 * Stops the attempts in `regions`, and waits until this region has what they wrote.
 * Returns the regions that did not answer. @throws MongoError if their writes do not arrive in time.
 */
export async function endEarlierAttempts(
  operation: Operation,
  { collections, regions, isPersistent, skipsSilent, waitMs = WAIT_MS }: Search,
): Promise<Search['regions']> {
  const { runtime } = operation.services;
  const endMs = runtime.monotonicMs() + Math.min(WAIT_MS, waitMs, operation.remainingMs);
  const endIn = async (servedBy: string | undefined, collection: Collection): Promise<boolean> => {
    for (;;) {
      const forwardTimeoutMs = Math.max(POLL_MS, endMs - runtime.monotonicMs());
      const asking = ask(operation, collection, { fence: 'set', servedBy, forwardTimeoutMs });
      const answer = await (skipsSilent && servedBy ? unlessSilent(operation, servedBy, asking) : asking);
      if (answer?.rows.length) await awaitWrites(operation, collection, answer.sessionToken);
      if (answer !== undefined) return true;
      if (!isPersistent || runtime.monotonicMs() >= endMs) return false;
      await sleep(runtime, 4 * POLL_MS);
    }
  };
  const answers = await Promise.all(
    regions.map((region) => Promise.all(collections.map((collection) => endIn(region, collection)))),
  );
  return regions.filter((_, at) => answers[at]?.includes(false));
}

/**
 * Undefined once the region is silent, or reports that it has been without its logs for a whole lease: it
 * cannot answer then. The question stays on its way, to fence a region that wakes.
 */
function unlessSilent<Answer>(
  { services }: Operation,
  region: string,
  asking: Promise<Answer>,
): Promise<Answer | undefined> {
  const { runtime, silencesMs, isRegionLapsed } = services;
  const detourEndMs = runtime.monotonicMs() + DETOUR_MS;
  const isSilent = () =>
    runtime.monotonicMs() >= detourEndMs && (silencesMs?.()?.[region] ?? 0) >= SILENCE_MS;
  return new Promise((resolve, reject) => {
    const check = (): void => {
      if (isRegionLapsed?.(region) || isSilent()) resolve(undefined);
      else cancel = runtime.after(POLL_MS, check);
    };
    let cancel = runtime.after(POLL_MS, check);
    void asking.then(resolve, reject).then(() => cancel());
  });
}

/**
 * Asks the engine for the command's retry record in a collection. Undefined if the engine gives no answer.
 */
export async function ask(
  { retry, services }: Operation,
  { path }: Collection,
  options: Omit<RetryRequest, 'path' | 'retry'>,
): Promise<RetryResult | undefined> {
  try {
    return (
      retry &&
      (await services.engine.items.readRetry({ path, retry: { ...retry, statement: 0 }, ...options }))
    );
  } catch (error) {
    if (error instanceof DatabaseError) return undefined;
    throw error;
  }
}

async function awaitWrites(operation: Operation, collection: Collection, needed: string): Promise<void> {
  const { runtime, catalog } = operation.services;
  const timeoutMs = Math.min(WAIT_MS, operation.remainingMs);
  const haveArrived = async () => {
    const held = (await ask(operation, collection, {}))?.sessionToken;
    const { partitions } = (catalog.find(collection.path) ?? collection).record;
    const isCovered = ({ id, parents }: (typeof partitions)[number]) => {
      const demand = parseSessionTokens(needed, [id, ...parents]);
      return demand === undefined || parseSessionTokens(held ?? '', [id])?.coversAll(demand) === true;
    };
    return held !== undefined && partitions.every(isCovered);
  };
  if (await waitUntil(runtime, haveArrived, { pollMs: POLL_MS, timeoutMs, skipsLateCheck: true })) return;
  throw new MongoError(
    'HostUnreachable',
    'Another region has executed this command, and its write has not arrived',
  );
}
