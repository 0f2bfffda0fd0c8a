/**
 * The manifest of a partition's inverted index, which lists its immutable runs, and the built-in terms that
 * list items by partition key and by number.
 */

import { assert, ByteReader, ByteWriter } from '../../base/index.ts';
import { type Fences, soleFence, type TermText } from '../../index/index.ts';
import type { EffectivePartitionKey } from '../../resource/index.ts';

/** One run of an index (see RunBuilder), as listed in the manifest. */
export interface IndexRun {
  /** Never reused, not even after a restart, until the partition is rebuilt. */
  readonly id: number;
  readonly blockCount: number;
  readonly bytes: number;
  /** The postings that it adds, minus those that it removes. */
  readonly sum: number;
  /** Cached after the first read; they never change. */
  fences: Fences | undefined;
  /** How often queries have searched it in this process; see `chooseRuns`. */
  seeks: number;
}

/** The rules (see Indexer) under which the stored items are indexed. */
export interface IndexRules {
  readonly rules: string;
  /** Set during a conversion: the items up to a number are already indexed under other rules. */
  readonly conversion?: Conversion;
}

export interface Conversion {
  readonly rules: string;
  readonly upTo: number;
  /** How many items have been converted. */
  readonly items: number;
}

/** The state of an index at one moment: the sum of these runs, oldest first. */
export interface Manifest {
  /** Grows with every change. */
  readonly version: number;
  readonly runs: readonly IndexRun[];
  /** Undefined before the first flush. */
  readonly rules: IndexRules | undefined;
}

export const NO_RUNS: Manifest = { version: 0, runs: [], rules: undefined };

export function newRun(id: number, fences: Fences, bytes: number): IndexRun {
  let sum = 0;
  for (const each of fences.sums) sum += each;
  const blockCount = fences.terms.length;
  return { id, blockCount, bytes, sum, fences: blockCount === 1 ? soleFence(sum) : fences, seeks: 0 };
}

/** Tracks a partition's committed manifest, and the pending one that a flush is writing. */
export class IndexRuns {
  /** The rules of the first flush, from the moment it starts: until it ends, no manifest has any. */
  firstRules: string | undefined;
  #committed: Manifest;
  #pending: Manifest | undefined;
  #nextId: number;
  /** The first run id of this process; earlier processes used the lower ones. */
  readonly #firstId: number;
  /** The compactor's finished merge, which the next flush adds to the manifest. */
  #finished: MergedRuns | undefined;
  /** The runs that the pending manifest no longer lists. */
  #replaced: readonly IndexRun[] = [];
  /** True from the choice of runs until a committed manifest lists the merged run. */
  isMerging = false;

  constructor(stored: Manifest) {
    this.#committed = stored;
    // A merge that a crash interrupted may have left blocks of one unlisted run, so skip its id.
    this.#firstId = nextIdOf(stored) + 1;
    this.#nextId = this.#firstId;
  }

  get committed(): Manifest {
    return this.#committed;
  }

  get pending(): Manifest | undefined {
    return this.#pending;
  }

  /** The ranges of run ids of earlier processes that the manifest does not list. `to` is exclusive. */
  gaps(): readonly (readonly [from: number, to: number])[] {
    const ids = this.#committed.runs.map(({ id }) => id).filter((id) => id < this.#firstId);
    const gaps: [number, number][] = [];
    let next = 0;
    for (const id of [...ids.sort((a, b) => a - b), this.#firstId]) {
      if (id > next) gaps.push([next, id]);
      next = id + 1;
    }
    return gaps;
  }

  takeId(): number {
    return this.#nextId++;
  }

  /** Returns the manifest that holds once a batch with these changes is committed; see `settle`. */
  propose(added: readonly IndexRun[], rules: IndexRules): Manifest {
    assert(this.#pending === undefined, 'one batch at a time changes an index');
    const { version, runs } = this.#committed;
    const kept = this.#finished === undefined ? runs : replaceRuns(runs, this.#finished);
    this.#replaced = this.#finished?.replaced ?? [];
    this.#finished = undefined;
    this.#pending = { version: version + 1, runs: [...kept, ...added], rules };
    return this.#pending;
  }

  /** Records that a merged run has been written to the store. */
  finish(merged: MergedRuns): void {
    assert(this.isMerging && this.#finished === undefined, 'one merge of runs at a time');
    this.#finished = merged;
  }

  get hasFinished(): boolean {
    return this.#finished !== undefined;
  }

  /**
   * Commits the pending manifest once its batch is in the store. Returns the runs that it no longer lists.
   */
  settle(): readonly IndexRun[] {
    assert(this.#pending !== undefined, 'a batch is settled once');
    this.#committed = this.#pending;
    this.#pending = undefined;
    return this.#replaced;
  }
}

/** Consecutive runs, and the run that replaces them; `by` is undefined if they cancelled each other out. */
export interface MergedRuns {
  readonly replaced: readonly IndexRun[];
  readonly by: IndexRun | undefined;
}

function replaceRuns(runs: readonly IndexRun[], { replaced, by }: MergedRuns): IndexRun[] {
  const at = runs.indexOf(replaced[0] as IndexRun);
  assert(at >= 0 && replaced.every((run, i) => runs[at + i] === run), 'the merged runs still exist');
  return [...runs.slice(0, at), ...(by === undefined ? [] : [by]), ...runs.slice(at + replaced.length)];
}

function nextIdOf({ runs }: Manifest): number {
  return runs.reduce((next, { id }) => Math.max(next, id + 1), 0);
}

const FORMAT = 2;

export function encodeManifest({ version, runs, rules }: Manifest): Buffer {
  const writer = new ByteWriter(512)
    .u8(FORMAT)
    .uint(version)
    .string(JSON.stringify(rules ?? null));
  writer.uint(runs.length);
  for (const { id, blockCount, bytes, sum } of runs) {
    writer
      .uint(id)
      .uint(blockCount)
      .uint(bytes)
      .uint(sum < 0 ? -2 * sum - 1 : 2 * sum);
  }
  return writer.finish();
}

export function decodeManifest(bytes: Buffer): Manifest {
  const reader = new ByteReader(bytes);
  assert(reader.u8() === FORMAT, 'the store checked its format when it was opened');
  const version = reader.uint();
  const rules = (JSON.parse(reader.string()) as IndexRules | null) ?? undefined;
  const runs = Array.from({ length: reader.uint() }, (): IndexRun => {
    const id = reader.uint();
    const blockCount = reader.uint();
    const size = reader.uint();
    const code = reader.uint();
    const sum = code % 2 === 1 ? -(code + 1) / 2 : code / 2;
    const fences = blockCount === 1 ? soleFence(sum) : undefined;
    return { id, blockCount, bytes: size, sum, fences, seeks: 0 };
  });
  return { version, runs, rules };
}

/** A reserved path id, under which items are indexed by their effective partition keys. */
export const KEY_PATH: TermText = '\0'.repeat(8);

/** A term that every indexed item has, so its postings list all item numbers in ascending order. */
export const ALL_TERM: TermText = `${'\0'.repeat(7)}\x01`;
/** `scanIndex` reads all items under this path, each with the empty value. */
export const ALL_ITEMS_PATH_ID: Buffer = Buffer.from(ALL_TERM, 'latin1');
export const ALL_RANGE = { from: ALL_TERM, to: `${ALL_TERM}\0` };

/** The term that lists an indexed item under its partition key. */
export function keyTerm(epk: EffectivePartitionKey): TermText {
  return `${KEY_PATH}${epk}\0`;
}

/** A term bound for a scan of a range of partition keys. */
export function keyBound(epk: EffectivePartitionKey): TermText {
  return KEY_PATH + epk;
}

/** A reserved path id for the partition keys of unindexed items. Only listings of all items read it. */
const UNINDEXED_PATH: TermText = `${'\0'.repeat(7)}\x02`;

/** The only term of an unindexed item. */
export function unindexedTerm(epk: EffectivePartitionKey): TermText {
  return `${UNINDEXED_PATH}${epk}\0`;
}

/** Like `keyBound`, for unindexed items. */
export function unindexedBound(epk: EffectivePartitionKey): TermText {
  return UNINDEXED_PATH + epk;
}

/** The key of a term that `keyTerm` or `unindexedTerm` made. */
export function keyOfTerm(term: TermText): EffectivePartitionKey {
  return term.slice(KEY_PATH.length, -1);
}
