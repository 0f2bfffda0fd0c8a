/**
 * Answers `{ $bsonSize: '$$ROOT' }` from the transcoder, so that a pipeline which reads no more of the whole
 * document need not decode it. The pipeline then finds the size in an added field, which it drops with all
 * the others that it does not name.
 */
import { type Binary, type Doc, doc, firstName, isDoc, type Value } from '../bson/index.ts';
import type { Operation } from '../operation.ts';
import { type Batches, fieldsNeeded } from '../pipeline/index.ts';
import { RowDecoder, topFieldsOf } from './row-matcher.ts';
import { encodeItem, ITEM_FIELD } from './sent-items.ts';

const SIZE_FIELD = 'stored size';
/** These stages pass documents on unchanged. */
const CHOOSING = new Set(['$match', '$sort', '$limit', '$skip', '$sample']);
/** All operands of these stages are expressions over their input. */
const COMPUTING = new Set(['$group', '$sortByCount', '$project', '$addFields', '$set']);

export interface SizedPipeline {
  readonly stages: Doc[];
  /** The dotted paths that the stages read besides the size. */
  readonly paths: ReadonlySet<string>;
}

/** Undefined unless the stages read the size of their input, and only named fields besides. */
export function sizedPipeline(stages: readonly Doc[]): SizedPipeline | undefined {
  const at = stages.findIndex((stage) => !CHOOSING.has(firstName(stage)));
  const stage = stages[at];
  if (stage === undefined || !COMPUTING.has(firstName(stage)) || !readsSize(stage)) return undefined;
  const replaced = (size: Value): Doc[] => stages.with(at, withSize(stage, size) as Doc);
  const paths = fieldsNeeded(replaced(doc({ $literal: 0 })));
  const fields = paths && topFieldsOf(paths);
  // An expression that binds `CURRENT` changes what the path of the size means.
  if (paths === undefined || fields?.has(SIZE_FIELD) || fields?.has('CURRENT')) return undefined;
  return { stages: replaced(`$${SIZE_FIELD}`), paths };
}

const isSize = (spec: Doc): boolean => [spec.get('$bsonSize')].flat()[0] === '$$ROOT';

function readsSize(spec: Value): boolean {
  if (Array.isArray(spec)) return spec.some(readsSize);
  return isDoc(spec) && (isSize(spec) || spec.values().some(readsSize));
}

function withSize(spec: Value, size: Value): Value {
  if (Array.isArray(spec)) return spec.map((element) => withSize(element, size));
  if (!isDoc(spec) || spec.has('$literal') || spec.has('$const')) return spec;
  return isSize(spec) ? size : new Map(Array.from(spec, ([name, value]) => [name, withSize(value, size)]));
}

/** The input of such a pipeline, from the results of a query with `sentOptions`. */
export async function* withSizes(operation: Operation, input: Batches, { paths }: SizedPipeline): Batches {
  const { budget, services } = operation;
  const decoder = new RowDecoder(paths);
  for await (const batch of input) {
    const documents: Doc[] = [];
    for (const result of batch) {
      const item = (result.get(ITEM_FIELD) as Binary | undefined)?.bytes;
      // An index does not load the documents that a leading `$skip` drops.
      if (item === undefined) {
        documents.push(result);
        continue;
      }
      const encoding = encodeItem(item, services.wireForms);
      const { length } = Buffer.isBuffer(encoding) ? encoding : await budget.finish(encoding);
      const document = decoder.isSlow(item) ? await budget.finish(decoder.steps(item)) : decoder.decode(item);
      documents.push(document.set(SIZE_FIELD, length));
      const turn = budget.spend(item.length);
      if (turn !== undefined) await turn;
    }
    yield documents;
  }
}
