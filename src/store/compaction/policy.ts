/** Chooses what to compact: size-tiered, with a bound on the space of overwritten records. */
import type { RunFile } from '../files/run-file.ts';
import { type Extent, type Runs, type Selection, type SortedRun, select, totalBytes } from '../runs.ts';

/** A *tier* is at least this many adjacent runs, of which none has more than `TIER_SHARE` of their bytes. */
const TIER_RUNS = 8;
const TIER_SHARE = 1 / 5;
/** With this many runs and no tier, the smallest neighbours are compacted. */
const CROWDED_RUNS = 24;

/** Every limit is a multiple of `unitBytes`, the size below which a file is not worth keeping apart. */
export class CompactionPolicy {
  readonly unitBytes: number;

  constructor(unitBytes: number) {
    this.unitBytes = unitBytes;
  }

  /** Small files let a compaction work in little room, and large ones keep the manifest short. */
  fileBytes(runs: Runs): number {
    return Math.max(4 * this.unitBytes, Math.min(32 * this.unitBytes, totalBytes(runs) / 256));
  }

  /** Whether the newer runs may have overwritten so much of the oldest that all should become one. */
  isOutweighed(runs: Runs, load: 'busy' | 'idle'): boolean {
    const oldest = runs.at(-1)?.bytes ?? 0;
    const newer = totalBytes(runs) - oldest;
    return newer > (load === 'busy' ? oldest + 16 * this.unitBytes : oldest / 8 + this.unitBytes);
  }

  /** All runs but the small newest ones, which a long compaction would keep apart until its end. */
  bulkOf(runs: Runs): Selection {
    const bytesMax = totalBytes(runs) / 8;
    let bytes = 0;
    const first = runs.findIndex((run) => {
      bytes += run.bytes;
      return bytes > bytesMax;
    });
    return select(runs.slice(first));
  }

  /** The longest tier among the newest of `runs`, of at most `bytesMax`. */
  tier(runs: Runs, bytesMax: number): Selection | undefined {
    for (let first = 0; first + TIER_RUNS <= runs.length; first++) {
      let [total, largest, end] = [0, 0, 0];
      for (let place = first; place < runs.length; place++) {
        const { bytes } = runs[place] as SortedRun;
        total += bytes;
        largest = Math.max(largest, bytes);
        if (total <= bytesMax && largest <= Math.max(this.unitBytes / 4, TIER_SHARE * total)) end = place + 1;
      }
      if (end - first >= TIER_RUNS) return select(runs.slice(first, end));
    }
    if (runs.length < CROWDED_RUNS) return undefined;
    const windows = runs.slice(TIER_RUNS - 1).map((_, first) => runs.slice(first, first + TIER_RUNS));
    const smallest = windows.reduce((a, b) => (totalBytes(a) <= totalBytes(b) ? a : b));
    return totalBytes(smallest) <= bytesMax ? select(smallest) : undefined;
  }

  /** The live part of a file that range deletions have left mostly dead, once such files waste a unit. */
  sparseFile(runs: Runs): Selection | undefined {
    let wasted = 0;
    let best: { readonly dead: number; readonly selection: Selection } | undefined;
    for (const run of runs) {
      for (const [file, live] of partsByFile(run)) {
        const dead = file.size - live.bytes;
        if (dead < live.bytes) continue;
        wasted += dead;
        if (dead > (best?.dead ?? 0)) best = { dead, selection: select([run], live) };
      }
    }
    return wasted >= this.unitBytes ? best?.selection : undefined;
  }
}

/** For each file that a run uses only in part: the range around its extents, and their size. */
function partsByFile({ extents }: SortedRun): Map<RunFile, Extent> {
  const parts = new Map<RunFile, Extent>();
  for (const { from, to, file, bytes } of extents) {
    if (bytes === file.size) continue;
    const earlier = parts.get(file);
    parts.set(file, { from: earlier?.from ?? from, to, file, bytes: bytes + (earlier?.bytes ?? 0) });
  }
  return parts;
}
