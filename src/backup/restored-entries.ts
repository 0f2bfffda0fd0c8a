/**
 * Selects the log entries that a restore includes. A transaction across partitions has one *transaction part*
 * in each, and a restore includes all of its parts or none. For a commit across shards, it is enough to
 * include each part's prepare entry: the restored account finishes the rest.
 *
 * A *dot* (origin and counter) identifies a write, and a *version vector* names a set of writes by the
 * highest counter of each origin. An entry's `context` is the set of writes that it depends on.
 */
import type { AccountState, PartitionRecord } from '../account/index.ts';
import { type HybridTime, VersionVector } from '../causality/index.ts';
import { type BlobStore, readBlocks } from '../log/index.ts';
import { type Checkpoint, peekEntry, peekLinks } from '../partition/index.ts';
import { holdsPart } from '../region/index.ts';
import { type EntriesFile, entriesIn } from './backup-catalog.ts';

/** Where one partition's data is in a backup. */
export interface PartitionPlan {
  readonly record: PartitionRecord;
  /** Undefined if the partition is restored from the start of its log. */
  readonly checkpoint: Checkpoint | undefined;
  readonly files: readonly EntriesFile[];
}

export interface EntrySource {
  readonly blobs: BlobStore;
  readonly state: Pick<AccountState, 'restoredOrigins'>;
  /** The origins that were removed or wiped before the restored time. */
  readonly retired: AccountState['retiredOrigins'];
  /** Writes from this time on are left out. */
  readonly before: HybridTime;
  /** The partitions that may have parts of transactions, except those restored to an earlier time. */
  readonly joint: readonly PartitionPlan[];
}

/** For each partition, the writes that it can be restored to at most. A missing partition has no limit. */
type Limits = ReadonlyMap<PartitionPlan, VersionVector>;

/**
 * Finds limits under which no transaction is restored in part. Its parts have the same time, but one may
 * depend on a later write, or lie in a shard that was listed a moment earlier. So this scans the entries
 * until the limits reach a fixed point, which usually takes one scan.
 */
export async function findLimits(source: EntrySource): Promise<Limits> {
  for (let limits: Limits = new Map(); source.joint.length > 1;) {
    const reached = new Map<PartitionPlan, VersionVector>();
    const needed = new Map(source.joint.map((plan) => [plan, new VersionVector()]));
    for (const plan of source.joint) {
      const vector = startOf(plan);
      reached.set(plan, vector);
      for await (const { entries } of restoredEntries(source, plan, limits, vector))
        for (const [other, dot] of entries.flatMap((entry) => partsOf(source, entry)))
          needed.get(other)?.join(new VersionVector([[dot.origin, dot.n]]));
    }
    if ([...needed].every(([plan, vector]) => reached.get(plan)?.coversAll(vector))) return limits;
    limits = reached;
  }
  return new Map();
}

/**
 * Yields the entries that `vector` does not cover yet, that are early enough, and whose dependencies are
 * included; `vector` advances with them. A log is in causal order but not in order of time, so a restore
 * cannot simply stop at the first late entry.
 */
export async function* restoredEntries(
  source: EntrySource,
  plan: PartitionPlan,
  limits: Limits,
  vector = startOf(plan),
): AsyncGenerator<{ readonly entries: Uint8Array[]; readonly readBytes: number }> {
  const isWhole = (entry: Uint8Array) =>
    limits.size === 0 || partsOf(source, entry).every(([other, dot]) => limits.get(other)?.covers(dot));
  const admit = (entry: Uint8Array) => {
    const { dot, context, time } = peekEntry(entry);
    if (time >= source.before || vector.covers(dot) || !vector.coversAll(context)) return false;
    if (!isWhole(entry)) return false;
    vector.advance(dot.origin, dot.n);
    return true;
  };
  for (const file of plan.files)
    for await (const block of readBlocks(source.blobs, file.name, file.sizeBytes))
      yield { entries: entriesIn(block).filter(admit), readBytes: block.length };
}

function startOf({ checkpoint }: PartitionPlan): VersionVector {
  return checkpoint?.position.vector.clone() ?? new VersionVector();
}

/** The partitions that must have a part of the entry's transaction, and its dot there. */
function partsOf(source: EntrySource, entry: Uint8Array) {
  const { joint: record, twoPhase } = peekLinks(entry);
  const own = (record?.parts ?? []).map((part) => ({ ...part, origin: peekEntry(entry).dot.origin }));
  // The part of a lost region may never arrive, and must not keep all later writes out.
  const prepared =
    twoPhase?.phase === 'commit'
      ? twoPhase.parts.filter(({ origin }) => source.state.restoredOrigins?.includes(origin))
      : [];
  return [...own.filter(({ origin }) => !source.retired.includes(origin)), ...prepared].flatMap((part) => {
    const dot = { origin: part.origin, n: part.n };
    return source.joint.filter(({ record }) => holdsPart(record, part)).map((plan) => [plan, dot] as const);
  });
}
