/** How a request finds the region that decides it, and waits while that duty moves. */
import {
  type AccountState,
  type ContainerRecord,
  type Decider,
  deciderOf,
  RareContainers,
} from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Runtime, sleep } from '../../runtime/index.ts';
import { numbersOf } from '../catalog/region-partitions.ts';
import { isUncommitted } from '../requests/uncommitted.ts';
import type { Outages } from './outages.ts';

/** A request waits for a handover, or repeats a transaction, during this share of its timeout. */
export const RETRY_SHARE = 0.8;
const RETRY_MS = 20;
/** How long a request tries to reach a region, which may just be restarting or reconnecting. */
const REACH_MS = 900;

const withTerm = new RareContainers(({ term }) => term !== undefined);
const homed = new WeakMap<AccountState['containers'], ReadonlyMap<number, ContainerRecord>>();

/** The containers that have a home, or are losing it, by the numbers of their partitions. */
export function homedPartitions(account: AccountState): ReadonlyMap<number, ContainerRecord> {
  const { containers } = account;
  let known = homed.get(containers);
  if (known === undefined) {
    const records = withTerm.of(account);
    known = new Map(records.flatMap((record) => [...numbersOf(record)].map((number) => [number, record])));
    homed.set(containers, known);
  }
  return known;
}

export function decidesNow({ region, awaited }: Decider, here: string): boolean {
  return region === here && awaited.length === 0;
}

/** Whether `region` is the partition's home now; undefined if it has none. `state` is its shard's view. */
export function isHomeOf(state: AccountState, region: string, partition: number): boolean | undefined {
  const container = homedPartitions(state).get(partition);
  return container && decidesNow(deciderOf(state, { region, container }), region);
}

/** The fence of homes. Call it in the step that logs a write. @throws DatabaseError `HomeMoved` */
export function demandHome(state: AccountState, region: string, partition: number): void {
  if (isHomeOf(state, region, partition) === false) throw homeMoved(region);
}

export function homeMoved(region: string): DatabaseError {
  return new DatabaseError('HomeMoved', `The region '${region}' does not decide this write now.`);
}

export function isHomeMoved(error: unknown): boolean {
  return error instanceof DatabaseError && error.code === 'HomeMoved';
}

/** The refusal of a transaction that runs in `region`, and would write to a container of another home. */
export function otherHome(container: string, home: string, region: string): DatabaseError {
  return new DatabaseError(
    'BadRequest',
    `The transaction runs in '${region}', and cannot write to '${container}', whose home is '${home}'.`,
  );
}

/** Whether a region has turned a request away without effect, because it does not decide it. */
export function isRefusal(error: unknown, { kind }: Pick<Decider, 'kind'>): error is DatabaseError {
  if (!(error instanceof DatabaseError)) return false;
  // A region of cluster version 3 refuses a serial request with `RetryWith`.
  if (error.code === 'RetryWith') return kind === 'serial' && !isUncommitted(error);
  return ['HomeMoved', 'WriteForbidden', 'RegionGone', 'RegionDown'].includes(error.code);
}

interface Errand<A> {
  readonly outages: Outages;
  /** When the request arrived, on the monotonic clock. */
  readonly sinceMs: number;
  /** Asked before each attempt. Its errors end the request. */
  readonly find: () => Decider;
  readonly attempt: (decider: Decider) => Promise<A>;
}

/**
 * Repeats an attempt until the region that decides accepts it.
 * @throws DatabaseError `ServiceUnavailable` if none does in time. The request has then had no effect.
 * The error has a `retryAfterMs` while the decider may soon be back.
 */
export async function untilDecided<A>(
  { runtime, operationTimeoutMs }: { readonly runtime: Runtime; readonly operationTimeoutMs: number },
  { outages, sinceMs, find, attempt }: Errand<A>,
): Promise<A> {
  let unreachedMs: number | undefined;
  for (; ; await sleep(runtime, RETRY_MS)) {
    const [decider, startMs] = [find(), runtime.monotonicMs()];
    let refusal: DatabaseError | undefined;
    try {
      if (decider.awaited.length === 0) {
        const answer = await attempt(decider);
        outages.end(decider.region);
        return answer;
      }
    } catch (error) {
      if (!isRefusal(error, decider)) throw error;
      refusal = error;
    }
    unreachedMs = refusal?.code === 'RegionDown' ? (unreachedMs ?? startMs) : undefined;
    const endMs = Math.min(sinceMs + operationTimeoutMs * RETRY_SHARE, (unreachedMs ?? Infinity) + REACH_MS);
    // Another region's 403/3 would make the client avoid this one, for its other containers too.
    if (runtime.monotonicMs() + 2 * RETRY_MS < endMs) continue;
    const retryAfterMs = outages.note(decider.region, sinceMs);
    const message = refusal === undefined ? handoverMessage(decider) : refusedMessage(decider, refusal);
    throw new DatabaseError(
      'ServiceUnavailable',
      message,
      retryAfterMs === undefined ? {} : { retryAfterMs },
    );
  }
}

function refusedMessage({ kind }: Decider, { code, message }: DatabaseError): string {
  if (code !== 'RegionDown' || (kind !== 'serial' && kind !== 'home')) return message;
  const role = kind === 'home' ? "is this container's home" : 'decides the requests with a condition';
  return `${message} It ${role}. This attempt had no effect.`;
}

function handoverMessage({ region, awaited }: Decider): string {
  return (
    `The decision of this write is moving to '${region}', which waits for the writes of '${awaited[0]}'. ` +
    'If that region is lost, take it offline.'
  );
}
