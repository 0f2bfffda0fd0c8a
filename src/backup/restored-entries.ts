/** Which entries of a backup a restore takes. It never takes a part of a transaction without the others. */
import type { PartitionRecord } from '../account/index.ts';
import { type HybridTime, VersionVector } from '../causality/index.ts';
import { type BlobStore, readBlocks } from '../log/index.ts';
import { type Checkpoint, peekEntry, peekParts } from '../partition/index.ts';
import { holdsPart } from '../region/index.ts';
import { type EntriesFile, entriesIn } from './backup-catalog.ts';

/** Where one partition's data is in a backup. */
export interface PartitionPlan {
  readonly record: PartitionRecord;
  /** Undefined: the log is whole. */
  readonly checkpoint: Checkpoint | undefined;
  readonly files: readonly EntriesFile[];
}

export interface EntrySource {
  readonly blobs: BlobStore;
  /** Writes from this time on are left out. */
  readonly before: HybridTime;
  /** The partitions that may have parts of transactions, except those restored to an earlier time. */
  readonly joint: readonly PartitionPlan[];
}

/** The most that partitions can be restored to. One that is not listed limits nothing. */
type Limits = ReadonlyMap<PartitionPlan, VersionVector>;

/**
 * The limits under which all transactions are whole. Their parts have one time, but a part may depend on a
 * later write, or lie in a shard that was listed a moment earlier. Usually one pass shows that none does.
 */
export async function findLimits(source: EntrySource): Promise<Limits> {
  for (let limits: Limits = new Map(); source.joint.length > 1; ) {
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
 * The entries that are new, early enough, and have all that they depend on; `vector` follows them. A log is
 * in causal order but not in order of time, so a restore cannot simply stop at the first late entry.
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
function partsOf({ joint }: EntrySource, entry: Uint8Array) {
  return peekParts(entry).flatMap((part) => {
    const dot = { origin: peekEntry(entry).dot.origin, n: part.n };
    return joint.filter(({ record }) => holdsPart(record, part)).map((plan) => [plan, dot] as const);
  });
}
