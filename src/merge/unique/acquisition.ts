/**
 * An *acquisition* names the write that gave an item its present unique values. It ranks the item in a race
 * for one of them (unique-claims.ts), and has the values to go back to if the item loses.
 */
import { compareDots, type Dot, sameDot, VersionVector } from '../../causality/index.ts';
import type { Acquisition, PreviousValues, Put } from '../operation.ts';
import type { StoredPut } from '../register.ts';

const PREVIOUS_MAX = { count: 4, length: 64 << 10 };

/** What the origin of a write knows for the fields that cluster version 3 added. */
export interface RaceFacts {
  /** The texts of the unique values that the write replaces; none if it keeps them, or inserts. */
  readonly replaced: readonly string[];
  /** The write's context, if it leaves its item hidden. */
  readonly concedes: VersionVector | undefined;
  readonly searchedKey: string | undefined;
  /** The hidden items that claim a value of the write. */
  readonly hidden: readonly StoredPut[];
  readonly ranksByPolicy: boolean;
  /** The write gains a value, and one region decides it. */
  readonly isDecided: boolean;
  readonly isStable: (dot: Dot) => boolean;
}

/** The acquisition of a new write. `shown` is the version that it replaces. */
export function acquisitionOf(
  { dot, context, time }: Pick<Put, 'dot' | 'context' | 'time'>,
  shown: StoredPut | undefined,
  keepsValues: boolean,
): Acquisition {
  if (shown === undefined) return { dot, context, time, isInsert: true };
  if (!keepsValues)
    return { dot, context, time: Math.max(time, (shown.acquisition?.time ?? 0) + 1), isInsert: false };
  return shown.acquisition ?? { dot: shown.dot, context: new VersionVector(), time: 0, isInsert: true };
}

/** Adds `race` to the result of `acquisitionOf`. */
export function withRace(own: Acquisition, shown: StoredPut | undefined, facts: RaceFacts): Acquisition {
  const { dot, context, race } = own;
  const { replaced, concedes, ranksByPolicy, isStable } = facts;
  const previous = shown?.acquisition?.race?.previous.filter(({ by }) => concedes || !isStable(by)) ?? [];
  previous.unshift(...replaced.map((text) => ({ by: dot, text })));
  const beaten = facts.hidden.map(acquiredBy);
  // A later time lets this copy prevail over concurrent ones that have beaten nothing.
  const hasNews = concedes !== undefined || beaten.some((one) => !hasBeaten(own, one));
  const isInsert = own.isInsert && concedes === undefined;
  const searchedKey = isInsert && shown && !isStable(dot) ? facts.searchedKey : undefined;
  return {
    dot,
    // An item that has seen its rival hold the value ranks below it, however late it is written.
    context: concedes ?? context,
    time: hasNews ? own.time + 1 : own.time,
    isInsert,
    race: {
      previous: bounded(previous),
      beaten: hasNews ? beaten : (race?.beaten ?? []),
      ranksByPolicy,
      searchedKey,
      ...((facts.isDecided || race?.isDecided) && { isDecided: true }),
    },
  };
}

/** The oldest values go last: no concurrent write can have taken what every region saw the item hold. */
function bounded(previous: PreviousValues[]): PreviousValues[] {
  const length = () => previous.reduce((sum, { text }) => sum + text.length, 0);
  while (previous.length > PREVIOUS_MAX.count || length() > PREVIOUS_MAX.length) previous.splice(-2, 1);
  return previous;
}

/** The write that gave the version its unique values. */
export function acquiredBy({ acquisition, dot }: Pick<StoredPut, 'acquisition' | 'dot'>): Dot {
  return acquisition?.dot ?? dot;
}

/** @internal */
export function hasBeaten(acquisition: Acquisition | undefined, rival: Dot): boolean {
  return acquisition?.race?.beaten.some((dot) => sameDot(dot, rival)) === true;
}

/** Whether the item is older than its unique values, so that losing them must not cost the item. */
export function isOlderItem(put: StoredPut | undefined): boolean {
  return put?.acquisition?.race !== undefined && !put.acquisition.isInsert;
}

/** @internal The acquisition of the version that results from merging these writes. */
export function latestAcquisition(writes: readonly Pick<Put, 'acquisition'>[]): Acquisition | undefined {
  let latest: Acquisition | undefined;
  for (const { acquisition: one } of writes) {
    if (one === undefined) continue;
    if (latest === undefined || (one.time - latest.time || compareDots(one.dot, latest.dot)) >= 0)
      latest = one;
  }
  return latest;
}
