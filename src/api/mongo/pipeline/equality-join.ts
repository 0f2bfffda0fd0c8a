/**
 * Finds the documents of a collection that have given values at a path, for `$lookup` and `$graphLookup`.
 *
 * One query serves many probes, and recent answers are cached. If that query had to scan, the next one loads
 * the whole collection into a hash table, provided that it fits in memory.
 */
import {
  type Doc,
  doc,
  heapSize,
  isNullish,
  keyOf,
  type MaybeValue,
  Regex,
  type Value,
} from '../bson/index.ts';
import { comparedValues, isOperatorDoc } from '../match/index.ts';
import { type Batches, type PipelineContext, type Source, stageBytesMax } from './stage.ts';

/** The values of which a match must have one. An empty list stands for null. */
export type Probe = Value[];

/** The share of a stage's memory for the cache, and for the matches of one query. */
const CACHE_SHARE = 1 / 4;
/** What a key costs in a table, beside its text. */
const KEY_BYTES = 64;
/** A query has scanned if it read this many documents more than it returned. */
const SCANNED_MIN = 32;

/** A filter for documents that have one of the values at a path. A regular expression is a value here. */
export function equalToAny(path: string, values: Value[]): Doc {
  const equal = (value: MaybeValue): Doc => doc().set(path, doc({ $eq: value }));
  if (values.length <= 1) return equal(values[0] ?? null);
  return values.some((value) => value instanceof Regex || isOperatorDoc(value))
    ? doc({ $or: values.map(equal) })
    : doc().set(path, doc({ $in: values }));
}

interface HashTable {
  readonly documents: Doc[];
  /** The positions of the documents, ascending, by the keys of their values. */
  readonly positions: Map<string, number[]>;
  bytes: number;
}

export class EqualityJoin {
  readonly #source: Source;
  readonly #path: string;
  readonly #filters: readonly Doc[];
  readonly #context: PipelineContext;
  #cache = new Map<string, Doc[]>();
  #cachedBytes = 0;
  #whole: HashTable | 'tooLarge' | undefined;
  /** The documents that queries have read in vain. */
  #wasted = 0;
  /** Loading the whole collection is tried once the waste exceeds this. */
  #wastedMax = SCANNED_MIN;
  #hasLargeMatches = false;

  /** `filters` are `$match` stages that every match must pass. */
  constructor(source: Source, path: string, filters: readonly Doc[], context: PipelineContext) {
    this.#source = source;
    this.#path = path;
    this.#filters = filters;
    this.#context = context;
  }

  /** The matches of one probe, which need not fit in memory. */
  stream(probe: Probe): Batches {
    return this.#read([doc({ $match: equalToAny(this.#path, probe) })]);
  }

  /**
   * The matches of each probe. Undefined if they take too much memory: the caller must then `stream` them.
   */
  async matchesOf(given: readonly Probe[]): Promise<Doc[][] | undefined> {
    const { evaluator, tally } = this.#context;
    const bytesMax = CACHE_SHARE * stageBytesMax(this.#context);
    if (this.#hasLargeMatches) return undefined;
    if (this.#cachedBytes > bytesMax) [this.#cache, this.#cachedBytes] = [new Map(), 0];
    const missing = new Map<string, Probe>();
    const keys = await evaluator.map((values) => {
      const probe = values.length === 0 ? [null] : values;
      const key = probe.map(this.#keyOf).join();
      if (!this.#cache.has(key)) missing.set(key, probe);
      return key;
    }, given);
    if (missing.size > 0) {
      let table = await this.#wholeTable();
      if (table === undefined) {
        const before = tally?.examined ?? 0;
        table = await this.#load(this.stream([...missing.values()].flat()), bytesMax, Infinity);
        this.#hasLargeMatches = table.bytes > bytesMax;
        if (this.#hasLargeMatches) return undefined;
        this.#wasted += Math.max(0, (tally?.examined ?? 0) - before - table.documents.length);
        this.#cachedBytes += table.bytes;
      }
      await evaluator.map(([key, probe]) => this.#remember(key, probe, table), [...missing]);
    }
    return keys.map((key) => this.#cache.get(key) as Doc[]);
  }

  readonly #keyOf = (value: MaybeValue): string =>
    keyOf(isNullish(value) ? null : value, this.#context.collation);

  #read(stages: readonly Doc[]): Batches {
    return this.#source.run([...this.#source.stages, ...stages, ...this.#filters], this.#context.variables);
  }

  #remember(key: string, probe: Probe, { documents, positions }: HashTable): void {
    const of = (value: Value): number[] => positions.get(this.#keyOf(value)) ?? [];
    const found =
      probe.length === 1 ? (positions.get(key) ?? []) : [...new Set(probe.flatMap(of))].sort((a, b) => a - b);
    this.#cache.set(
      key,
      found.map((at) => documents[at] as Doc),
    );
    this.#cachedBytes += KEY_BYTES + key.length + 8 * found.length;
  }

  /** An attempt reads at most a few times what queries have wasted, so a large collection costs little. */
  async #wholeTable(): Promise<HashTable | undefined> {
    if (this.#whole === undefined && this.#wasted > this.#wastedMax) {
      const bytesMax = stageBytesMax(this.#context);
      this.#wastedMax = 2 * this.#wasted;
      const table = await this.#load(this.#read([]), bytesMax, this.#wastedMax);
      if (table.bytes > bytesMax) this.#whole = 'tooLarge';
      else if (table.documents.length <= this.#wastedMax) this.#whole = table;
    }
    return this.#whole === 'tooLarge' ? undefined : this.#whole;
  }

  /** Stops once the table exceeds a limit. */
  async #load(input: Batches, bytesMax: number, countMax: number): Promise<HashTable> {
    const table: HashTable = { documents: [], positions: new Map(), bytes: 0 };
    const valuesOf = comparedValues(this.#path.split('.'));
    const add = (document: Doc): void => {
      const at = table.documents.push(document) - 1;
      table.bytes += heapSize(document);
      for (const key of valuesOf(document).map(this.#keyOf)) {
        const positions = table.positions.get(key);
        if (positions === undefined) table.positions.set(key, [at]);
        else if (positions.at(-1) !== at) positions.push(at);
        table.bytes += positions === undefined ? KEY_BYTES + key.length : 8;
      }
    };
    for await (const batch of input) {
      await this.#context.evaluator.map(add, batch);
      if (table.bytes > bytesMax || table.documents.length > countMax) break;
    }
    return table;
  }
}
