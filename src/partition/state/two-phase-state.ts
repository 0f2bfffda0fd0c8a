/**
 * A partition's two-phase state is a pure function of the unfenced records in its log. It is part of the
 * position, so checkpoints carry it to restarts, splits, moves and seeds.
 *
 * A transaction across shards has a *transaction part* in each partition that it writes. The state lists the
 * parts that are prepared here and not yet *finished* (committed or aborted), and recent commits, about which
 * another shard may still ask. A commit is forgotten once all its parts are known to be finished. Later
 * commits tell that: each of their parts has a *decision floor*, below which its partition had finished
 * everything. A record is *fenced* if a forced failover has cancelled it.
 */
import type { Origin } from '../../causality/index.ts';
import type { Position } from '../codec/record.ts';
import type {
  CommitRecord,
  PreparedPart,
  PrepareRecord,
  RememberedCommit,
  TwoPhaseRecord,
  TwoPhaseState,
} from '../codec/two-phase-record.ts';

/**
 * Commits with ranges that were split or dropped are never known to be finished. This bounds their number.
 */
const COMMITS_MAX = 1024;

/** A part that a partition must have finished, because another partition shows its transaction. */
export interface RequiredPart extends PreparedPart {
  readonly id: string;
  /** Of two required parts of one range and origin, the one with the higher order implies the other. */
  readonly order: number;
}

export function withRecord({ prepared, committed }: TwoPhaseState, record: TwoPhaseRecord): TwoPhaseState {
  // The writes are copied, or they would keep a whole chunk of the log in memory.
  if (record.phase === 'prepare')
    return { prepared: [...prepared, { ...record, writes: Uint8Array.from(record.writes) }], committed };
  return {
    prepared: prepared.filter(({ id }) => id !== record.id),
    committed: record.phase === 'commit' ? withCommit(committed, record) : committed,
  };
}

/** Forgets the commits whose parts are all below the floors of the new one. No message is needed for that. */
function withCommit(committed: readonly RememberedCommit[], record: CommitRecord): RememberedCommit[] {
  const floors = new Map(record.parts.map((part) => [rangeNameOf(part), part.floor]));
  const kept = committed.flatMap((old) => {
    const unfinished = old.unfinished.filter((index) => {
      const part = old.parts[index] as PreparedPart;
      return part.n >= (floors.get(rangeNameOf(part)) ?? 0);
    });
    if (unfinished.length === 0) return [];
    return unfinished.length === old.unfinished.length ? old : { ...old, unfinished };
  });
  return [...kept.slice(1 - COMMITS_MAX), { ...record, unfinished: [...record.parts.keys()] }];
}

/** Equal for the parts of one range and origin. */
export function rangeNameOf({ family, first, last, origin }: PreparedPart): string {
  return `${family} ${origin} ${first} ${last}`;
}

/** The origin that prepared the part. */
export function preparerOf({ vote }: PrepareRecord): Origin {
  return (vote.parts[0] as PreparedPart).origin;
}

/** Whether a partition of the part's range has committed or aborted it. */
export function hasFinished(
  { vector, twoPhase }: Pick<Position, 'vector' | 'twoPhase'>,
  part: Pick<RequiredPart, 'id' | 'origin' | 'n'>,
): boolean {
  return vector.covers(part) && !twoPhase.prepared.some(({ id }) => id === part.id);
}

export function requiredPartsOf(commit: CommitRecord & Partial<RememberedCommit>): RequiredPart[] {
  const { id, order, parts, unfinished } = commit;
  return parts.flatMap((part, index) =>
    unfinished?.includes(index) === false ? [] : { ...part, id, order },
  );
}

/** Drops the parts that others imply. */
export function latestParts(parts: readonly RequiredPart[]): RequiredPart[] {
  const latest = new Map<string, RequiredPart>();
  for (const part of parts) {
    const name = rangeNameOf(part);
    if (part.order > (latest.get(name)?.order ?? 0)) latest.set(name, part);
  }
  return [...latest.values()];
}
