/**
 * The succession of write regions through planned failovers. A planned failover drains the old write region
 * first, so all regions log the writes in one order, and an LSN names the same writes in each of them.
 *
 * Regions name writes by version vectors, which count the writes of each region (*origin*). With the
 * succession, `writesUpTo` can turn a plain LSN that a client holds into such a vector. Each *writer term*
 * records a new write region, and how long each partition's log was when it began.
 */

import { type Origin, VersionVector } from '../../causality/index.ts';
import { lineagesOf } from '../ranges.ts';
import type { AccountState, PartitionRecord, WriterTerm } from '../state.ts';

/** The origin of an account's first write region. */
const FIRST_ORIGIN = 1;
/** Bounds the account state. Writes after a later failover have no shared LSNs. */
const TERMS_MAX = 100;
/** For a partition of unknown length: no LSN that a client holds may change its meaning. */
const NEVER = Number.MAX_SAFE_INTEGER;

/** The length of a partition's log at a failover. */
export interface DrainedPartition {
  readonly container: string;
  readonly pkRangeId: string;
  readonly lsn: number;
}

/** The last write region that the succession knows. A forced failover does not extend the succession. */
export function lastWriterOf({ writerTerms }: AccountState): Origin {
  return writerTerms?.at(-1)?.origin ?? FIRST_ORIGIN;
}

/** The succession after the current write region has handed over to `origin`. */
export function withWriter(
  state: AccountState,
  origin: Origin,
  drained: readonly DrainedPartition[],
): readonly WriterTerm[] {
  const { writerTerms = [], regions, containers } = state;
  if (regions[0]?.origin !== lastWriterOf(state) || writerTerms.length >= TERMS_MAX) return writerTerms;
  const lengths = new Map(drained.map(({ container, pkRangeId, lsn }) => [`${container}/${pkRangeId}`, lsn]));
  const afterLsns: Record<number, number> = {};
  for (const { rid, partitions } of Object.values(containers)) {
    for (const { id, number } of partitions) afterLsns[number] = lengths.get(`${rid}/${id}`) ?? NEVER;
  }
  return [...writerTerms, { origin, afterLsns }];
}

/** The first `lsn` writes of a partition, if only the regions of the succession wrote them. */
export function writesUpTo(state: AccountState, record: PartitionRecord, lsn: number): VersionVector {
  const lineage = lineagesOf(record).flat();
  const counts = new Map<Origin, number>();
  let writer = FIRST_ORIGIN;
  let counted = 0;
  const countUpTo = (end: number): void => {
    if (end <= counted) return;
    counts.set(writer, (counts.get(writer) ?? 0) + end - counted);
    counted = end;
  };
  for (const { origin, afterLsns } of state.writerTerms ?? []) {
    countUpTo(Math.min(lsn, Math.max(...lineage.map((number) => afterLsns[number] ?? 0))));
    writer = origin;
  }
  countUpTo(lsn);
  return new VersionVector([...counts]);
}
