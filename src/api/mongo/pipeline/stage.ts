import type { SpillFolder } from '../../../runtime/index.ts';
import { type Doc, doc, fail, heapSize, isDoc, type MaybeValue, type Value } from '../bson/index.ts';
import {
  type Context,
  checkValueSize,
  inheritScore,
  MEMORY_BYTES_MAX,
  needDoc,
  needString,
  optionsOf,
} from '../expression/index.ts';
import { compileFilter } from '../match/index.ts';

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
  /** Reads a superset of the collection's documents that match `filter`. The caller filters them again. */
  read(collection: string, filter: Doc, database?: string, narrowing?: Narrowing): Batches;
  /** Runs a `$vectorSearch` or `$search` on a collection. */
  searchIn?(target: Target, stage: Doc): Batches;
  /** The same for the pipeline's own collection; absent if the pipeline has another input. */
  readonly search?: ((stage: Doc) => Batches) | undefined;
  /** For `$out`. `timeseries` is its option of that name. */
  replaceAll?(target: Target, input: Batches, timeseries?: Doc): Promise<void>;
  /** For `$merge`: inserts a document, or replaces the one with its `_id`. */
  save?(target: Target, document: Doc, isNew: boolean): Promise<void>;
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
  /** The `geoField` of another collection, for a nested pipeline. */
  geoFieldOf?(target: Target): string | undefined;
}

/** The first stages of a nested pipeline. A reader may leave out the documents that they would drop. */
export interface Narrowing {
  readonly filter: Doc;
  readonly variables: Context['variables'];
  readonly sort: Doc | undefined;
  readonly limit: number | undefined;
}

export type Stage = (input: Batches) => Batches;

/** A stage's view of its pipeline. */
export interface Surroundings {
  readonly name: string;
  readonly following: readonly Value[];
  /** Compiles a pipeline nested in the stage. */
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

/** A stage that makes any number of documents from each one. */
export function expanding(
  context: PipelineContext,
  expand: (root: Doc) => Iterable<Doc> | Promise<Iterable<Doc>>,
): Stage {
  return async function* (input) {
    for await (const batch of input) {
      let output: Doc[] = [];
      let bytes = 0;
      for (const root of batch) {
        const made = expand(root);
        for (const document of made instanceof Promise ? await made : made) {
          output.push(context.textFields || context.hasSearchScore ? inheritScore(root, document) : document);
          bytes += checkValueSize(heapSize(document, MEMORY_BYTES_MAX));
          if (output.length < BATCH_LENGTH && bytes < BATCH_BYTES) continue;
          yield output;
          [output, bytes] = [[], 0];
          await context.pause();
        }
      }
      if (output.length > 0) yield output;
    }
  };
}

/** A stage that keeps the documents that match a filter. */
export function matching(filter: MaybeValue, context: Context): Stage {
  const { test, near } = compileFilter(needDoc(filter, '$match', 15959), context);
  if (near) fail(5626500, '$geoNear, $near, and $nearSphere are not allowed in this context');
  return async function* (input) {
    for await (const batch of input) {
      const kept = batch.filter(test);
      if (kept.length > 0) yield kept;
    }
  };
}

/** Reads a collection's name, or `{ db, coll }`. */
export function targetOf(spec: MaybeValue, name: string): Target {
  const { db, coll } = optionsOf(isDoc(spec) ? spec : doc({ coll: spec }), name, 'db? coll');
  const code = name === '$out' ? 14 : 9;
  const collection = needString(coll, name, code) || fail('InvalidNamespace', `${name} names no collection`);
  return db === undefined ? { collection } : { database: needString(db, name, code), collection };
}

/** Exactly the documents of a collection that match a filter. */
export function readMatching(target: Target, filter: Doc, context: PipelineContext): Batches {
  return matching(filter, context)(context.read(target.collection, filter, target.database));
}
