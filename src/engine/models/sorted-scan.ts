/**
 * One page of a scan over sorted indexes (MongoDB's), or over all items by order of insertion.
 *
 * The request is a plan of *branches*, each a walk through some key ranges of one index. An index entry has a
 * sort key for each indexed path (*key part*), and an item number. `run` proceeds as follows:
 * 1. It refuses the plan if an index is incomplete, or has *traits* that the plan did not assume. Traits are
 *    bits that say which kinds of value a part has held, such as arrays.
 * 2. If only estimates or a count are wanted, it answers from the index.
 * 3. It opens a *scan lane*, a branch with its cursor, for each branch. It takes entries from one lane after
 * the
 *    other, or merges the lanes by sort key, and loads their items in batches.
 *
 * The continuation is the position of every lane.
 */
import { finishInTurns, type JsonObject, mapSteps } from '../../base/index.ts';
import {
  decodeSortKey,
  flipped,
  intersectionOf,
  KEY_TAGS,
  SECTIONS,
  SORT_KEYS,
  type SortedIndex,
  TRAITS,
  textAfter,
} from '../../index/index.ts';
import { ALL_ITEMS_PATH_ID } from '../../partition/index.ts';
import { ANNOTATION, type EpkRange } from '../../resource/index.ts';
import {
  type ItemNumber,
  type KeyEntry,
  type KeyRanges,
  KeyWalk,
  keyRangesOf,
  type QuerySource,
  scopeOfRange,
  type WalkPosition,
} from '../../scan/index.ts';
import type { IndexTraits, SortedBranch, SortedOutcome, SortedRequest } from '../sorted-request.ts';
import { patternTest, spellingSkips } from './pattern-keys.ts';
import type { ScanPage } from './scan-page.ts';
import { estimateGroups } from './sorted-estimates.ts';

/** The position of each branch; `false` before its start. */
export type SortedPosition = readonly (WalkPosition | false)[];

export interface SortedScope {
  readonly source: QuerySource;
  readonly indexes: readonly SortedIndex[];
  readonly epkRange: EpkRange | undefined;
  readonly page: ScanPage;
}

interface Lane {
  readonly branch: SortedBranch;
  readonly index: SortedIndex | undefined;
  readonly walk: KeyWalk;
  /** The sort key of the walk's next entry, by which branches are merged. */
  order?: string | undefined;
}

/** An item for the page; `text` is set if its entry stands in for it. */
interface Found {
  readonly number: ItemNumber;
  readonly text: Buffer | undefined;
  readonly walk: KeyWalk;
  /** Where the walk stood before the entry. */
  readonly before: WalkPosition | undefined;
}

const LOAD_BATCH_SIZE = 128;
/** Each page of a scan in this process has the same branches, so those of a long list keep their ranges. */
const longRanges = new WeakMap<SortedBranch, KeyRanges>();
const KEPT_RANGES_MIN = 256;
/** More ranges are walked: a walk passes over the empty ones, and continues on the next page. */
const COUNTED_RANGES_MAX = 256;
const LANE_WORK = 1_024;
const NO_TEXT = Buffer.alloc(0);

export class SortedScan {
  readonly #scope: SortedScope;
  readonly #request: SortedRequest;
  readonly #traits: Record<string, IndexTraits | null> = {};
  readonly #numbers: ItemNumber[] = [];
  #seen = new Set<ItemNumber>();

  constructor(scope: SortedScope, request: SortedRequest) {
    this.#scope = scope;
    this.#request = request;
  }

  async run(start: SortedPosition | undefined): Promise<{ sorted: SortedOutcome; next?: SortedPosition }> {
    const { branches, assumed, groups, skipped } = this.#request;
    const { source, epkRange } = this.#scope;
    const outcome = { traits: this.#traits, numbers: this.#numbers, isRefused: false };
    for (const name of Object.keys(assumed)) {
      const expected = assumed[name] as IndexTraits;
      const traits = await this.#traitsOf(name);
      this.#traits[name] = traits;
      const isUnexpected = start === undefined && traits?.some((bits, part) => bits & ~(expected[part] ?? 0));
      if (traits === null || isUnexpected) outcome.isRefused = true;
    }
    if (outcome.isRefused) return { sorted: outcome };
    if (groups !== undefined) {
      const ranges = groups.map((group) => group.map((branch) => this.#rangesOf(branch)));
      const scopeCount = epkRange && source.estimate({ epkRange }).atMost;
      return { sorted: { ...outcome, estimates: await estimateGroups(source, ranges), scopeCount } };
    }
    if (start === undefined && (await this.#countRanges())) return { sorted: outcome };
    this.#seen = new Set(skipped);
    const opening = mapSteps([...branches.entries()], LANE_WORK, ([at, branch]) =>
      this.#laneOf(branch, start === undefined ? false : (start[at] ?? null)),
    );
    const lanes = await finishInTurns(opening, this.#scope.page.pace.turn);
    try {
      await this.#fill(lanes);
    } finally {
      for (const { walk } of lanes) await walk.close();
    }
    if (lanes.every(({ walk }) => walk.isDone)) return { sorted: outcome };
    return {
      sorted: outcome,
      next: lanes.map(({ walk }) => (walk.position === undefined ? false : walk.position)),
    };
  }

  #indexOf(name: string | undefined): SortedIndex | undefined {
    return this.#scope.indexes.find((index) => index.name === name);
  }

  /** Null while the index is incomplete. */
  async #traitsOf(name: string): Promise<IndexTraits | null> {
    const { source } = this.#scope;
    const index = this.#indexOf(name);
    if (index === undefined || !source.indexer.coverage([name, SORT_KEYS]).indexed) return null;
    const traits = index.definition.parts.map(() => 0);
    for (let from: string = SECTIONS.traits; ;) {
      const cursor = source.scanIndex(scopeOfRange(index.id, [from, SECTIONS.irregular]));
      const [posting] = await cursor.next(1);
      await cursor.close();
      if (posting === undefined) return traits;
      const [, part = 0, bits = 0] = posting.value;
      traits[part] = (traits[part] as number) | bits;
      from = textAfter(posting.value.toString('latin1'));
    }
  }

  #rangesOf(branch: SortedBranch): KeyRanges {
    const ranges = longRanges.get(branch) ?? this.#computeRanges(branch);
    if (ranges.ranges.length >= KEPT_RANGES_MIN) longRanges.set(branch, ranges);
    return ranges;
  }

  #computeRanges({ index: name, isIrregular, bounds, within }: SortedBranch): KeyRanges {
    const index = this.#indexOf(name);
    if (index === undefined) return { pathId: ALL_ITEMS_PATH_ID, ranges: [['', '\0']] };
    const section = isIrregular ? SECTIONS.irregular : SECTIONS.regular;
    const all = keyRangesOf(index, section, bounds);
    if (within === undefined) return all;
    return { ...all, ranges: intersectionOf(all.ranges, [[section + within[0], section + within[1]]]) };
  }

  /**
   * Counts the ranges without reading whole blocks, if each entry is a distinct match. Returns whether it
   * did.
   */
  async #countRanges(): Promise<boolean> {
    const { source, page } = this.#scope;
    const { branches, rows, skipped } = this.#request;
    const all = rows === 'none' && skipped === undefined ? branches.map((one) => this.#rangesOf(one)) : [];
    const isCountable = all.length > 0 && all.every(({ check }) => check === undefined);
    if (!isCountable || page.room < Number.POSITIVE_INFINITY) return false;
    if (all.reduce((sum, { ranges }) => sum + ranges.length, 0) > COUNTED_RANGES_MAX) return false;
    for (const { pathId, ranges } of all) {
      for (const range of ranges) {
        const count = await source.count(scopeOfRange(pathId, range));
        page.count += count;
        await page.meter.read(count);
        await page.meter.began();
      }
    }
    return true;
  }

  #laneOf(branch: SortedBranch, start: WalkPosition | false): Lane {
    const { source, page } = this.#scope;
    const index = this.#indexOf(branch.index);
    const { isMerged, branches, distinctParts } = this.#request;
    const share = isMerged ? Math.ceil(page.room / branches.length) : page.room;
    const { pathId, ranges, check } = this.#rangesOf(branch);
    const walk = new KeyWalk({
      pathId,
      ranges,
      check,
      source,
      meter: page.meter,
      reverse: branch.reverse === true,
      start: start === false ? undefined : start,
      accepts: index && patternTest(index, branch),
      skips: index && spellingSkips(index, branch),
      firstBatch: distinctParts === undefined ? Math.min(LOAD_BATCH_SIZE, share) : 1,
    });
    return { branch, index, walk };
  }

  async #fill(lanes: readonly Lane[]): Promise<void> {
    const { page } = this.#scope;
    let found: Found[] = [];
    const open = lanes.filter(({ walk }) => !walk.isDone);
    const { length } = open;
    // Lanes that are not merged may be thousands, so they are taken from the end of the list.
    if (!this.#request.isMerged) open.reverse();
    // Items may be large, so the first loads are few.
    for (let batchSize = 32; open.length > 0 && page.room > found.length;) {
      const lane = this.#request.isMerged ? leastOf(open) : (open.at(-1) as Lane);
      const { walk } = lane;
      if (walk.head !== undefined) this.#take(lane, walk.head, found);
      else if ((page.meter.postings > 0 || open.length < length) && page.pace.isOverdue()) break;
      else {
        // A pattern rejects most entries, and reading ahead loads no item.
        await walk.read(lane.branch.patterns ? Number.POSITIVE_INFINITY : page.room - found.length);
        await page.pace.turn();
      }
      if (walk.isDone) open.splice(open.lastIndexOf(lane), 1);
      if (found.length < batchSize) continue;
      await this.#offer(found);
      found = [];
      batchSize = Math.min(LOAD_BATCH_SIZE, Math.ceil((page.count * 2 ** 20) / (1 + page.examinedBytes)) + 1);
    }
    await this.#offer(found);
  }

  #take(lane: Lane, { key, number }: KeyEntry, found: Found[]): void {
    const { rows, distinctParts, skipped } = this.#request;
    const { index, walk } = lane;
    const parts = index && (rows === 'keys' || distinctParts !== undefined) ? index.split(key) : undefined;
    if (!this.#seen.has(number)) {
      if (skipped !== undefined) this.#seen.add(number);
      const text = rows === 'keys' && index && parts ? this.#itemOfEntry(index, parts) : undefined;
      found.push({ number, text: rows === 'none' ? NO_TEXT : text, walk, before: walk.position });
    }
    lane.order = undefined;
    const shared = distinctParts === undefined ? undefined : parts?.slice(0, distinctParts);
    const last = shared && index?.keyIn(shared.at(-1) as string, shared.length - 1);
    // The key null also stands for a missing value, which is no distinct value.
    walk.advance(shared && last !== KEY_TAGS.null ? key[0] + shared.join('') : undefined);
  }

  /** An item with only the indexed properties; undefined unless the entry holds all their exact values. */
  #itemOfEntry(index: SortedIndex, parts: readonly string[]): Buffer | undefined {
    const item: JsonObject = {};
    for (const part of this.#request.keyParts ?? []) {
      const key = index.keyIn(parts[part] as string, part);
      const bits = this.#traits[index.name]?.[part] ?? 0;
      const isCollated = key[0] === KEY_TAGS.string && index.collation !== undefined;
      if (bits & (TRAITS.typed | TRAITS.array) || isCollated || key.length >= index.partBytesMax)
        return undefined;
      const { value, annotation } = decodeSortKey(key) ?? {};
      if (value === undefined) return undefined;
      const path = index.definition.parts[part]?.path ?? [];
      let parent = item;
      for (const name of path.slice(0, -1)) {
        if (!Object.hasOwn(parent, name)) parent[name] = {};
        parent = parent[name] as JsonObject;
      }
      parent[path.at(-1) as string] = value;
      if (annotation !== undefined) parent[path.at(-1) + ANNOTATION] = annotation;
    }
    return Buffer.from(JSON.stringify(item));
  }

  async #offer(found: readonly Found[]): Promise<void> {
    const { source, page, epkRange } = this.#scope;
    const wanted = found.filter(({ text }) => text === undefined).map(({ number }) => number);
    const items = wanted.length === 0 ? [] : await source.load(wanted);
    let next = 0;
    for (const [place, { number, text }] of found.entries()) {
      if (page.room === 0) {
        // The page has reached its size limit. Rewind the walks, so that the next page starts with this item.
        for (const { walk, before } of found.slice(place).reverse()) walk.position = before;
        page.examinedCount += items.length - next;
        return;
      }
      const item = text === undefined ? items[next++] : undefined;
      if (text !== undefined) page.add(text);
      else if (item === undefined) continue;
      else if (epkRange === undefined || (item.epk >= epkRange.min && item.epk < epkRange.max))
        page.offer(item.text, true);
      else {
        page.examinedCount++;
        continue;
      }
      this.#numbers.push(number);
    }
  }
}

/** The lane whose head comes first, or one that has to be read before that is known. */
function leastOf(lanes: readonly Lane[]): Lane {
  let least = lanes[0] as Lane;
  for (const lane of lanes) {
    const { index, branch, walk } = lane;
    if (walk.head === undefined) return lane;
    if (lane.order === undefined) {
      const parts = index?.split(walk.head.key) ?? [];
      const inOrder = (branch.order ?? []).map(({ part, isFlipped }) =>
        isFlipped ? flipped(parts[part] as string) : parts[part],
      );
      lane.order = inOrder.join('');
    }
    const isTied = lane.order === least.order;
    const isEarlier = walk.head.number < (least.walk.head?.number ?? 0) !== (branch.reverse === true);
    if (isTied ? isEarlier : lane.order < (least.order as string)) least = lane;
  }
  return least;
}
