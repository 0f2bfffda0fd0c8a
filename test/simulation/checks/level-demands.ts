import { VersionVector } from '../../../src/causality/index.ts';
import { demandOf, type OperationRecord } from './client-history.ts';

/** By how much a read may be behind what was acknowledged before it began; nothing for Strong. */
export interface Staleness {
  /** Writes of all regions together. */
  readonly operations: number;
  readonly ms: number;
}

/** What the state that a read shows must have. */
export interface Owed {
  readonly all: VersionVector;
  /** It may lack at most `spare` of the writes of `most`, whichever regions made them. */
  readonly most?: VersionVector;
  readonly spare?: number;
}

/** All that answers up to a moment had told of. */
interface Told {
  readonly atMs: number;
  readonly vector: VersionVector;
}

/**
 * What the state that a read shows has to cover, by the tokens of the writes that were acknowledged before.
 * Unlike the checkers of registers it needs no values, so it holds deletes and concurrent writers to the
 * level too. Reads that end after `untilMs`, or asked for less, owe nothing.
 */
export function levelDemands(
  records: readonly OperationRecord[],
  { operations, ms }: Staleness,
  untilMs: number,
): (read: OperationRecord) => Owed | undefined {
  const histories = toldBy(records);
  return ({ request, partition, invokedAtMs, completedAtMs, isVoid }) => {
    if (request.level !== undefined || isVoid || completedAtMs > untilMs) return undefined;
    const history = histories.get(partition) ?? [];
    return {
      all: toldBefore(history, invokedAtMs - ms),
      most: toldBefore(history, invokedAtMs),
      spare: operations,
    };
  };
}

/** By partition, in the order of time. */
function toldBy(records: readonly OperationRecord[]): Map<number, Told[]> {
  const histories = new Map<number, Told[]>();
  for (const record of records.toSorted((a, b) => a.completedAtMs - b.completedAtMs)) {
    const { request, outcome, partition, rangeId, completedAtMs, isVoid } = record;
    if (request.kind === 'read' || outcome?.kind !== 'ok' || isVoid) continue;
    const history = histories.get(partition) ?? [];
    histories.set(partition, history);
    const vector = demandOf(outcome.token, rangeId) ?? new VersionVector();
    vector.join(history.at(-1)?.vector ?? NOTHING);
    history.push({ atMs: completedAtMs, vector });
  }
  return histories;
}

function toldBefore(history: readonly Told[], atMs: number): VersionVector {
  let [low, high] = [0, history.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((history[middle] as Told).atMs < atMs) low = middle + 1;
    else high = middle;
  }
  return history[low - 1]?.vector ?? NOTHING;
}

const NOTHING = new VersionVector();
