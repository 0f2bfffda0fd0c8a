/**
 * Remembers the *deleted spans* of Cassandra's partitions: ranges of keys in which a read has found only rows
 * that range tombstones delete. Later reads seek past them. A range tombstone alone does not allow that,
 * because a row under it may have a later timestamp.
 */
import { asBuffer, type JsonObject, WeightedCache } from '../../base/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import {
  coversRangesOf,
  type EffectivePartitionKey,
  isRangeDeleted,
  metadataOf,
} from '../../resource/index.ts';
import { epkOf, type ItemKey, idIn } from '../codec/item-key.ts';
import type { KeyRange } from './key-list.ts';

const RANGES_TEXT = Buffer.from('"ranges":');
/** Passing fewer rows is cheaper than a seek. */
const SPAN_ROWS_MIN = 16;
const SPANS_MAX = 128;
const CACHE_BYTES = 4 << 20;
const SPANS_BYTES = 16 << 10;

/** Of one logical partition. The ids of rows are ASCII, so `<` orders keys as the store does. */
interface Known {
  readonly generation: number;
  text: Buffer;
  staticItem: JsonObject;
  /** Disjoint and ascending. */
  spans: readonly KeyRange[];
  /** For each open read, the keys that were written after its snapshot. */
  readonly written: Set<ItemKey[]>;
}

const after = (key: ItemKey): ItemKey => `${key}\0`;
const contains = ({ from, to }: KeyRange, key: ItemKey): boolean => from <= key && key < to;

function without(ranges: readonly KeyRange[], gap: KeyRange): KeyRange[] {
  return ranges.flatMap((range) => {
    if (range.to <= gap.from || gap.to <= range.from) return range;
    const sides = [
      { from: range.from, to: gap.from },
      { from: gap.to, to: range.to },
    ];
    return sides.filter(({ from, to }) => from < to);
  });
}

function withoutKey(spans: readonly KeyRange[], key: ItemKey): KeyRange[] {
  return without(spans, { from: key, to: after(key) }).slice(0, SPANS_MAX);
}

function union(spans: readonly KeyRange[]): KeyRange[] {
  const joined: { from: string; to: string }[] = [];
  for (const span of spans.toSorted((a, b) => (a.from < b.from ? -1 : 1))) {
    const last = joined.at(-1);
    if (last === undefined || last.to < span.from) joined.push({ ...span });
    else if (last.to < span.to) last.to = span.to;
  }
  return joined.slice(0, SPANS_MAX);
}

export class DeletedSpans {
  #known: WeightedCache<EffectivePartitionKey, Known> | undefined;

  /** Takes each new visible version of an item. */
  note(key: ItemKey, now: StoredPut | undefined): void {
    const known = now && this.#known?.get(epkOf(key));
    if (now === undefined || known === undefined) return;
    if (known.written.size === 0 && !known.spans.some((span) => contains(span, key))) return;
    if (isDeleted(known.staticItem, key, asBuffer(now.body))) return;
    for (const keys of known.written) keys.push(key);
    known.spans = withoutKey(known.spans, key);
  }

  /**
   * Call it in the step that takes the read's snapshot. Undefined if the static item, whose `text` this is,
   * has no range tombstone. A rollback changes the `generation`.
   */
  open(epk: EffectivePartitionKey, text: Buffer, generation: number, scan: Scan): SpanRead | undefined {
    if (!text.includes(RANGES_TEXT)) return undefined;
    this.#known ??= new WeightedCache(CACHE_BYTES);
    let known = this.#known.get(epk);
    if (known?.generation !== generation || !known.text.equals(text)) {
      const version = { text: Buffer.from(text), staticItem: JSON.parse(text.toString()) as JsonObject };
      known =
        known?.generation === generation && coversRangesOf(version.staticItem, known.staticItem)
          ? Object.assign(known, version)
          : { generation, spans: [], written: new Set(), ...version };
      this.#known.set(epk, known, Math.min(CACHE_BYTES, SPANS_BYTES + text.length));
    }
    return new SpanRead(known, scan);
  }
}

function isDeleted(staticItem: JsonObject, key: ItemKey, text: Buffer): boolean {
  return isRangeDeleted(staticItem, idIn(key), () => JSON.parse(text.toString()));
}

interface Scan {
  /** Disjoint and ascending, even if `reverse`. */
  readonly ranges: readonly KeyRange[];
  readonly reverse: boolean;
}

/** One read, which avoids the known spans and finds further ones. */
export class SpanRead {
  /** The parts of the scan's ranges that may have live rows, ascending. */
  readonly ranges: readonly KeyRange[];
  /** The deleted rows that still have their cells. */
  unsweptCount = 0;
  readonly #known: Known;
  readonly #staticItem: JsonObject;
  readonly #reverse: boolean;
  /** The scan's ranges that the read has not left; the current one is last. */
  readonly #ahead: KeyRange[];
  readonly #written: ItemKey[] = [];
  readonly #found: KeyRange[] = [];
  /** The last live row of the current range, and the deleted rows since then. */
  #lastLive: ItemKey | undefined;
  #lastDeleted = '';
  #deletedCount = 0;

  constructor(known: Known, { ranges, reverse }: Scan) {
    this.#known = known;
    this.#staticItem = known.staticItem;
    this.#reverse = reverse;
    this.#ahead = reverse ? [...ranges] : ranges.toReversed();
    this.ranges = known.spans.reduce<readonly KeyRange[]>(without, ranges);
    known.written.add(this.#written);
  }

  readonly isDeleted = (key: ItemKey, text: Buffer): boolean => isDeleted(this.#staticItem, key, text);

  /** Takes every row in reading order, and returns whether it may be live. */
  admits(key: ItemKey, text: Buffer): boolean {
    for (; !contains(this.#ahead.at(-1) as KeyRange, key); this.#ahead.pop()) this.#endSpan(undefined);
    let item: JsonObject = {};
    const load = (): JsonObject => {
      item = JSON.parse(text.toString());
      return item;
    };
    if (!isRangeDeleted(this.#staticItem, idIn(key), load)) {
      this.#endSpan(key);
      return true;
    }
    if (!metadataOf(item).empty) this.unsweptCount++;
    this.#lastDeleted = key;
    this.#deletedCount++;
    return false;
  }

  close(): void {
    this.#endSpan(undefined);
    const known = this.#known;
    known.written.delete(this.#written);
    if (this.#found.length > 0)
      known.spans = union([...known.spans, ...this.#written.reduce(withoutKey, this.#found)]);
  }

  /** A span begins right after the last live row, so that it joins a span that the read has skipped. */
  #endSpan(nextLive: ItemKey | undefined): void {
    if (this.#deletedCount >= SPAN_ROWS_MIN) {
      const [{ from, to }, live] = [this.#ahead.at(-1) as KeyRange, this.#lastLive];
      this.#found.push(
        this.#reverse
          ? { from: this.#lastDeleted, to: live ?? to }
          : { from: live === undefined ? from : after(live), to: after(this.#lastDeleted) },
      );
    }
    this.#lastLive = nextLive;
    this.#deletedCount = 0;
  }
}
