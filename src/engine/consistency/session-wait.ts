/** How a request waits for writes that its region does not have yet. */
import type { Directory } from '../../account/index.ts';
import type { VersionVector } from '../../causality/index.ts';
import type { ErrorCode } from '../../errors/index.ts';
import type { PartitionReader } from '../../partition/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';
import type { ForwardedCall, Forwarder } from '../links/forwarder.ts';
import type { FeedResult, ItemResult, RequestContext } from '../messages.ts';
import { hedgedRequest } from './hedged-request.ts';
import type { LevelGate } from './level-gate.ts';
import { regionsThatLead } from './request-gate.ts';

export interface SessionWaitOptions {
  readonly runtime: Runtime;
  readonly region: string;
  readonly directory: Directory;
  /** Undefined in the layer that serves forwarded requests, which are never forwarded again. */
  readonly forwarder: Forwarder | undefined;
  readonly gate: LevelGate;
  /** Whether this region has a live replication session with that one. */
  readonly isConnected: (region: string) => boolean;
  /** How long a read waits for replication before each attempt to forward it, in milliseconds. */
  readonly sessionTimeoutMs: number;
  /** How long after its arrival a request stops waiting for its session token, in milliseconds. */
  readonly sessionDeadlineMs: number;
}

export interface SessionWait {
  readonly partition: PartitionReader;
  readonly demand: VersionVector;
  readonly request: RequestContext;
  /** The call that forwards the request to another region. Writes and transactions have none. */
  readonly call?: ForwardedCall;
  /** The caller can answer without the writes, so the wait ends after one short attempt to forward. */
  readonly isOptional?: boolean;
}

/** Whether the partition has the demanded writes now, or the answer of another region that has them. */
export type SessionOutcome = boolean | ItemResult | FeedResult;

/**
 * Errors after which the next region is asked. `OwnerNotFound`: the region does not know the container yet.
 */
const NO_ANSWER: readonly ErrorCode[] = [
  'ServiceUnavailable',
  'ReadSessionNotAvailable',
  'OwnerNotFound',
  'RegionGone',
];

/**
 * Races replication against forwarding until the deadline. Most clients drop their session token when a
 * request is refused, so for them only writes that are lost for good are a reason to give up earlier.
 */
export async function awaitSession(options: SessionWaitOptions, wait: SessionWait): Promise<SessionOutcome> {
  const { runtime, gate, sessionTimeoutMs } = options;
  const { partition, demand } = wait;
  const isLost = () => gate.isLost(partition.number, demand);
  if (isLost()) return false;
  const covering = partition.durable.covering(demand);
  if (covering === undefined) return true;
  const isHopeless = () => wait.request.movesWithSession === true && isCutOff(options, wait);
  if (isHopeless()) {
    covering.cancel();
    return false;
  }

  const leftMs = timeLeft(options, wait.request);
  // A short deadline still leaves half of its time for forwarding.
  const pauseMs = Math.min(sessionTimeoutMs, options.sessionDeadlineMs / 2);
  const timers: Cancel[] = [];
  const elapse = (ms: number) => new Promise<void>((resolve) => timers.push(runtime.after(ms, resolve)));
  let isOver = false;
  const keepForwarding = async () => {
    do {
      await elapse(pauseMs);
      if (isLost() || isHopeless()) break;
      const answer = await forward(options, wait, () => isOver);
      if (answer !== undefined) return answer;
    } while (!isOver && wait.isOptional !== true);
    return undefined;
  };
  try {
    const answer = await Promise.race([covering.promise, elapse(leftMs), keepForwarding()]);
    return answer ?? partition.vector.coversAll(demand);
  } finally {
    isOver = true;
    covering.cancel();
    for (const cancel of timers) cancel();
  }
}

/** Whether the region lacks writes of the demand, and reaches no other region. */
function isCutOff({ directory, region, isConnected }: SessionWaitOptions, wait: SessionWait): boolean {
  if (wait.partition.vector.coversAll(wait.demand)) return false;
  return !directory.state.regions.some(({ name }) => name !== region && isConnected(name));
}

function timeLeft(options: SessionWaitOptions, { requestedAtMs }: RequestContext): number {
  const { runtime, forwarder, sessionTimeoutMs, sessionDeadlineMs } = options;
  // The region that forwarded a request keeps the deadline, on its own clock, and asks again.
  if (forwarder === undefined) return sessionTimeoutMs;
  const usedMs = requestedAtMs === undefined ? 0 : runtime.monotonicMs() - requestedAtMs;
  return Math.max(0, sessionDeadlineMs - usedMs);
}

/** Asks each other region once, the origins of the missing writes first; undefined when none can answer. */
async function forward(
  { runtime, forwarder, directory, region, sessionDeadlineMs }: SessionWaitOptions,
  { partition, demand, call, isOptional }: SessionWait,
  isOver: () => boolean,
): Promise<ItemResult | FeedResult | undefined> {
  if (forwarder === undefined || call === undefined) return undefined;
  const timeoutMs = isOptional === true ? undefined : sessionDeadlineMs;
  const asks = regionsThatLead(directory.state, region, partition.vector, demand).map(
    (other) => async () => (isOver() ? undefined : forwarder.call(other, call, timeoutMs)),
  );
  return hedgedRequest(runtime, asks, NO_ANSWER);
}
