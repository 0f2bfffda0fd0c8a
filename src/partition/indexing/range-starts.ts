/**
 * Remembers where the live postings of a range begin. Each job that is taken from a queue leaves a *dead*
 * posting at the head of the index: first one that the overlay hides, and after the flush one that a later
 * run removes. Without a remembered start, each take would pass all of them again.
 */
import type { PostingRange, TermPart, TermText } from '../../index/index.ts';
import type { ItemNumber } from '../../scan/index.ts';
import type { IndexReader, TermParts } from './index-reader.ts';
import type { Manifest } from './index-runs.ts';
import type { TermPosting } from './source-cursors.ts';

/** Passing fewer dead postings costs less than remembering a start. */
const DEAD_MIN = 16;
/** The most starts for each direction. */
const STARTS_MAX = 256;

const NO_PARTS: TermParts = { next: () => undefined, pending: undefined };

/** See `OverlaySnapshot`. */
interface DirtySnapshot {
  readonly generation: { hides(number: ItemNumber, length: number): boolean };
  readonly length: number;
}

/** What a query reads: the runs of a manifest, under a snapshot of the overlay of dirty items. */
export interface IndexState {
  readonly reader: IndexReader;
  readonly manifest: Manifest;
  readonly dirty: DirtySnapshot;
}

/** From an edge up to `after`, all postings of the manifest are dead for snapshots of at least `length`. */
interface Start {
  readonly manifest: Manifest;
  readonly length: number;
  readonly after: TermPosting;
}

/** The starts that were found under one generation of the overlay, in which hidden numbers stay hidden. */
export class RangeStarts {
  /** By the edge at which a scan begins. The other edge often moves, as in `due <= now`. */
  readonly #ascending = new Map<TermText, Start>();
  readonly #descending = new Map<TermText, Start>();

  /** `IndexReader.scan`, perhaps without the dead postings at the beginning. */
  scan({ reader, manifest, dirty }: IndexState, range: PostingRange): TermParts {
    const { length } = dirty;
    if (range.after !== undefined) return reader.scan(range);
    const { from, to, reverse = false } = range;
    const [starts, edge] = reverse ? [this.#descending, to] : [this.#ascending, from];
    const start = starts.size === 0 ? undefined : starts.get(edge);
    const after = start?.manifest === manifest && start.length <= length ? start.after : undefined;
    if (after !== undefined && (reverse ? after.term < from : after.term >= to)) return NO_PARTS;
    const scan = reader.scan({ from, to, reverse, after });
    return new WatchedScan(scan, dirty, (first, hiddenCount) => {
      if (hiddenCount + scan.cancelledCount < DEAD_MIN) return;
      const known = starts.get(edge);
      if (known !== undefined && (known.length > length || known.manifest.version > manifest.version)) return;
      starts.delete(edge);
      if (starts.size === STARTS_MAX) starts.delete(starts.keys().next().value as TermText);
      const beforeFirst = first && { term: first.term, number: first.number + (reverse ? 1 : -1) };
      starts.set(edge, { manifest, length, after: beforeFirst ?? { term: reverse ? from : to, number: -1 } });
    });
  }
}

/** `first` is undefined if the scan has no live posting. */
type OnFirst = (first: TermPosting | undefined, hiddenCount: number) => void;

/** Passes on the parts of a scan, and reports its first posting that is not hidden. */
class WatchedScan implements TermParts {
  readonly #scan: TermParts;
  readonly #dirty: DirtySnapshot;
  #onFirst: OnFirst | undefined;
  #hiddenCount = 0;

  constructor(scan: TermParts, dirty: DirtySnapshot, onFirst: OnFirst) {
    this.#scan = scan;
    this.#dirty = dirty;
    this.#onFirst = onFirst;
  }

  get pending(): Promise<void> | undefined {
    return this.#scan.pending;
  }

  next(): TermPart | undefined {
    const part = this.#scan.next();
    if (this.#onFirst === undefined) return part;
    if (part === undefined) {
      if (this.pending === undefined) this.#report(undefined);
      return part;
    }
    const { generation, length } = this.#dirty;
    for (const number of part.numbers) {
      if (!generation.hides(number, length)) {
        this.#report({ term: part.term, number });
        break;
      }
      this.#hiddenCount++;
    }
    return part;
  }

  #report(first: TermPosting | undefined): void {
    this.#onFirst?.(first, this.#hiddenCount);
    this.#onFirst = undefined;
  }
}
