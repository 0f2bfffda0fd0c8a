import type { Origin } from '../../causality/index.ts';

export interface RelayQuestion {
  /** The origin of the source that is being asked. */
  readonly home: Origin;
  readonly self: Origin;
  /** Origins of all current members. */
  readonly members: Iterable<Origin>;
  /** Origins of removed or wiped regions, whose writes survive only in the logs of other regions. */
  readonly retired: Iterable<Origin>;
  /** The members with which this region has a working session. */
  readonly reachable: ReadonlySet<Origin>;
  /** Origins whose entries are overdue for buffered entries or for a request. */
  readonly missed: Iterable<Origin>;
}

/**
 * The origins whose entries to request from a source, in ascending order. Each source sends its own writes.
 * The writes of a region that is unreachable, retired or too slow for the entries that depend on it are
 * requested from all sources. Without this relaying, causal delivery would stall. With it, any connected
 * graph of links is enough, and it costs nothing while all links are up.
 */
export function wantedOrigins(question: RelayQuestion): Origin[] {
  const wanted = new Set<Origin>([question.home, ...question.retired, ...question.missed]);
  for (const member of question.members) if (!question.reachable.has(member)) wanted.add(member);
  wanted.delete(question.self);
  return [...wanted].sort((a, b) => a - b);
}
