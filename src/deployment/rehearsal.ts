/**
 * A planned change pauses a region's writes until another region has them. The *rehearsal* first waits for
 * the same while writes go on, so a region that is down, cut off or far behind causes a refusal, and no
 * pause.
 */
import type { AccountState, RegionRecord } from '../account/index.ts';
import type { RegionStatus } from '../api/management/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { hasAllOf, lacksRangesOf } from '../region/index.ts';
import type { Runtime } from '../runtime/index.ts';

export interface Polling {
  readonly runtime: Runtime;
  /** The statuses of those of the regions that answer, in the same order. */
  readonly ask: (regions: readonly string[]) => Promise<RegionStatus[]>;
  /** Waits between two polls; rejects when the server stops. */
  readonly pause: () => Promise<void>;
}

interface Rehearsal {
  readonly from: string;
  /** One of them is enough. */
  readonly into: readonly string[];
  readonly timeoutMs: number;
  /** What the error says before its reason. */
  readonly refusal: string;
}

/**
 * Waits until a region of `into` has the writes that `from` has now.
 * @throws DatabaseError `ServiceUnavailable`, at once if either side does not answer.
 */
export async function rehearse({ runtime, ask, pause }: Polling, rehearsal: Rehearsal): Promise<void> {
  const { from, into, timeoutMs, refusal } = rehearsal;
  const refuse = (reason: string) => new DatabaseError('ServiceUnavailable', `${refusal}: ${reason}.`);
  const named = into.length === 1 ? `'${into[0]}'` : 'the other regions';
  const deadlineMs = runtime.monotonicMs() + timeoutMs;
  let [goal] = await ask([from]);
  if (goal === undefined) throw refuse(`'${from}' does not answer`);
  let others = await ask(into);
  if (others.length === 0) throw refuse(`${named} ${into.length === 1 ? 'does' : 'do'} not answer`);
  for (; ; others = await ask(into)) {
    const written: RegionStatus = goal;
    if (others.some((other) => hasAllOf(other, written))) return;
    if (runtime.monotonicMs() >= deadlineMs)
      throw refuse(`${named} did not get the writes of '${from}' in time`);
    await pause();
    // The goal is useless if it names a range that has been split since.
    if (others.some((other) => lacksRangesOf(other, written))) goal = (await ask([from]))[0] ?? written;
  }
}

/**
 * Refuses to remove a member of the quorum set while the write region is down. The removal can fail, and
 * only the write region could let it into the set again.
 */
export async function demandWayBack(
  { ask }: Polling,
  { consistency, quorum, regions }: AccountState,
  { name, origin }: RegionRecord,
): Promise<void> {
  if (consistency.level !== 'Strong' || !quorum.origins.includes(origin)) return;
  if ((await ask([regions[0]?.name ?? '']))[0]?.isServing === true) return;
  throw new DatabaseError(
    'ServiceUnavailable',
    `The region '${name}' was kept: the write region is down, and may have to fail over to it.`,
  );
}
