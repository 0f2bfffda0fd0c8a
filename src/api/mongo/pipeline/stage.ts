import type { SpillFolder } from '../../../runtime/index.ts';
import { type Doc, doc, fail, heapSize, isDoc, type MaybeValue, type Value } from '../bson/index.ts';
import {
  type Context,
  checkValueSize,
  type Evaluator,
  inheritScore,
  MEMORY_BYTES_MAX,
  needDoc,
  needString,
  optionsOf,
} from '../expression/index.ts';
import { compileFilter, type Matcher } from '../match/index.ts';

export type Batches = AsyncIterable<Doc[]>;

/** A collection that a pipeline names; without `database`, in that of the command. */
export interface Target {
  readonly database?: string | undefined;
  readonly collection: string;
}

/** What a pipeline needs from the server. */
export interface PipelineContext extends Context {
  /**
   * Called between pieces of work: yields to other clients when due, and throws after a timeout. The piece is
   * charged as this many `batches` of documents, by default one.
   */
  pause(batches?: number): Promise<void>;
  readonly evaluator: Evaluator;
  /** Opens another collection or a view, for a stage that has the context `outer`. */
  open(target: Target, outer: PipelineContext): Source;
  /** Runs a `$vectorSearch` or `$search` on the pipeline's collection; absent if it has another input. */
  readonly search?: ((stage: Doc) => Batches) | undefined;
  /** For `$out`. `timeseries` is its option of that name. */
  replaceAll?(target: Target, input: Batches, timeseries?: Doc): Promise<void>;
  /** For `$merge`: writes some of its results. */
  merge?(target: Target, results: readonly Doc[], rules: MergeRules): Promise<void>;
  /** For `$merge`: whether it may match the documents of the target by these dotted paths. */
  canMergeOn?(target: Target, fields: readonly string[]): boolean;
  /** Absent: nothing spills to disk. */
  readonly spillFolder?: Pick<SpillFolder, 'create'> | undefined;
  /** The command's `allowDiskUse`; true by default. */
  readonly allowsDiskUse?: boolean;
  readonly stageBytesMax?: number | undefined;
  /** Called after a step of work that grows with the data, so that the default timeout does not end it. */
  noteProgress?(): void;
  /** The path of the collection's geospatial index, for `$geoNear`. */
  readonly geoField?: string | undefined;
  /** Whether a query has filtered and ordered the input as the leading `$geoNear` asks. */
  readonly isByDistance?: boolean;
}

/** What `$merge` does with each of its results. The functions throw the stage's errors. */
export interface MergeRules {
  /** The stage's context. */
  readonly context: PipelineContext;
  /** Whether it matches by `_id`, so that results with different ones are independent. */
  readonly isById: boolean;
  /** The paths by which it matches. */
  readonly on: readonly (readonly string[])[];
  /** The filter for the stored document that a result matches. The result has an `_id` if `isById`. */
  filterOf(result: Doc): Doc;
  readonly whenMatched: 'merge' | 'replace' | 'keepExisting' | 'fail' | Value[];
  /** For a pipeline of `whenMatched`. */
  variablesOf(result: Doc): Context['variables'];
  readonly whenNotMatched: 'insert' | 'discard' | 'fail';
}

/** A collection or a view that a stage reads. */
export interface Source {
  /** The pipeline of a view; empty for a collection. */
  readonly stages: readonly Doc[];
  /** The context of stages that read it. */
  readonly context: PipelineContext;
  /**
   * Optimizes valid stages, and runs them on the underlying collection. The caller will probably take
   * `expected` results.
   */
  run(stages: readonly Doc[], variables: Context['variables'], expected?: number): Batches;
}

export type Stage = (input: Batches) => Batches;

/** A stage's view of its pipeline. */
export interface Surroundings {
  readonly name: string;
  readonly following: readonly Value[];
  /** Throws if a pipeline nested in the stage is invalid. */
  check(stages: MaybeValue, context: PipelineContext): void;
  /** Compiles stages that are valid and optimized. */
  planned(stages: readonly Doc[], context: PipelineContext): Stage;
  /** Checks, optimizes and compiles a pipeline nested in the stage. */
  nested(stages: MaybeValue, context: PipelineContext): Stage;
}

export type StageBuilder = (spec: Value, context: PipelineContext, surroundings: Surroundings) => Stage;
export type StageBuilders = Readonly<Record<string, StageBuilder>>;

/** Documents between two pauses. */
const BATCH_LENGTH = 128;
/** A stage that makes documents passes them on once they take this much. */
const BATCH_BYTES = 4 * 1024 * 1024;

/** Enforces the memory limit on what a stage holds and cannot spill to disk. */
export class MemoryMeter {
  readonly #stage: string;
  #bytes = 0;

  constructor(stage: string) {
    this.#stage = stage;
  }

  readonly hold = (value: MaybeValue, released?: MaybeValue): void => {
    this.#bytes += heapSize(value) - (released === undefined ? 0 : heapSize(released));
    if (this.#bytes > MEMORY_BYTES_MAX)
      fail(
        'ExceededMemoryLimit',
        `${this.#stage} exceeded the memory limit of 100 MiB, and cannot spill to disk`,
      );
  };
}

/** The memory at which a stage spills to disk. */
export const stageBytesMax = (context: PipelineContext): number => context.stageBytesMax ?? MEMORY_BYTES_MAX;

/** Throws unless the stage may spill to disk. A stage calls it when it reaches its memory limit. */
export function requireDiskUse(context: PipelineContext, stage: string): void {
  if (context.spillFolder !== undefined && context.allowsDiskUse !== false) return;
  fail(
    'QueryExceededMemoryLimitNoDiskUseAllowed',
    `${stage} exceeded memory limit of ${stageBytesMax(context)} bytes, and allowDiskUse is false`,
  );
}

/** Documents as batches of a bounded size, with a pause after each. */
export async function* batched(documents: AsyncIterable<Doc>, context: PipelineContext): Batches {
  let [batch, bytes]: [Doc[], number] = [[], 0];
  for await (const document of documents) {
    bytes += heapSize(document, BATCH_BYTES);
    if (batch.push(document) < BATCH_LENGTH && bytes < BATCH_BYTES) continue;
    yield batch;
    [batch, bytes] = [[], 0];
    await context.pause();
  }
  if (batch.length > 0) yield batch;
}

export async function* batchesOf(documents: Doc[]): Batches {
  yield documents;
}

/** A list as batches, with a pause before each. */
export async function* inBatches(documents: Doc[], context: PipelineContext): Batches {
  for (let from = 0; from < documents.length; from += BATCH_LENGTH) {
    await context.pause();
    yield documents.slice(from, from + BATCH_LENGTH);
  }
}

/** All documents, within a memory limit. */
export async function gather(input: Batches, meter: MemoryMeter): Promise<Doc[]> {
  const documents: Doc[] = [];
  for await (const batch of input) {
    meter.hold(batch);
    for (const document of batch) documents.push(document);
  }
  return documents;
}

/** A stage that reads all of its input before it gives anything. */
export function blocking(context: PipelineContext, run: (input: Batches) => Promise<Doc[]>): Stage {
  return async function* (input) {
    yield* inBatches(await run(input), context);
  };
}

/** Collects the documents that a stage makes into batches of a bounded size. */
export class Output {
  readonly #context: PipelineContext;
  #batch: Doc[] = [];
  #bytes = 0;
  #lengthMax: number;

  /** The reader will probably take `expected` documents, so the first batch has no more. */
  constructor(context: PipelineContext, expected = BATCH_LENGTH) {
    this.#context = context;
    this.#lengthMax = Math.min(expected, BATCH_LENGTH);
  }

  get #isFull(): boolean {
    return this.#batch.length >= this.#lengthMax || this.#bytes >= BATCH_BYTES;
  }

  /** Adds a document that was made from `root`. Returns whether the caller must `flush` now. */
  add(root: Doc, document: Doc): boolean {
    const { textFields, hasSearchScore, evaluator } = this.#context;
    const bytes = checkValueSize(heapSize(document, MEMORY_BYTES_MAX));
    this.#batch.push(textFields || hasSearchScore ? inheritScore(root, document) : document);
    this.#bytes += bytes;
    evaluator.budget.add(bytes);
    return this.#isFull;
  }

  async *flush(): Batches {
    const [batch, wasFull] = [this.#batch, this.#isFull];
    [this.#batch, this.#bytes] = [[], 0];
    if (batch.length > 0) yield batch;
    if (!wasFull) return;
    this.#lengthMax = Math.min(2 * this.#lengthMax, BATCH_LENGTH);
    await this.#context.pause();
  }
}

/** A stage that makes any number of documents from each one. `expand` is a step of the `Evaluator`. */
export function expanding(context: PipelineContext, expand: (root: Doc) => Iterable<Doc>): Stage {
  return (input) => expanded(input, context, expand);
}

async function* expanded(
  input: Batches,
  context: PipelineContext,
  expand: (root: Doc) => Iterable<Doc>,
): Batches {
  const output = new Output(context);
  for await (const batch of input) {
    for (const root of batch) {
      const made = context.evaluator.run(expand, root);
      for (const document of made instanceof Promise ? await made : made)
        if (output.add(root, document)) yield* output.flush();
    }
    yield* output.flush();
  }
}

/** A stage that keeps the documents that match a filter. */
export function matching(filter: MaybeValue, context: PipelineContext): Stage {
  const matcher = compileFilter(needDoc(filter, '$match', 15959), context);
  if (matcher.near) fail(5626500, '$geoNear, $near, and $nearSphere are not allowed in this context');
  return (input) => matched(input, context, matcher);
}

async function* matched(
  input: Batches,
  { evaluator }: PipelineContext,
  { test, mayBeSlow }: Matcher,
): Batches {
  for await (const batch of input) {
    const kept = mayBeSlow ? await evaluator.filter(test, batch) : batch.filter(test);
    if (kept.length > 0) yield kept;
  }
}

/** Reads a collection's name, or `{ db, coll }`. */
export function targetOf(spec: MaybeValue, name: string): Target {
  const { db, coll } = optionsOf(isDoc(spec) ? spec : doc({ coll: spec }), name, 'db? coll');
  const code = name === '$out' ? 14 : 9;
  const collection = needString(coll, name, code) || fail('InvalidNamespace', `${name} names no collection`);
  return db === undefined ? { collection } : { database: needString(db, name, code), collection };
}
