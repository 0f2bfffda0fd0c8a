/**
 * Inserts a batch of documents with few disk syncs, in one of three ways:
 * - An unordered batch commits blocks (blocks.ts), or else inserts its documents concurrently, one by one.
 * - An ordered batch commits *chunks* of consecutive documents, and stops at the first failure.
 * - An ordered batch for a sharded collection needs commits over several partitions (ordered-insert.ts).
 *
 * Each commit of a retryable write stores a *retry record*. A retry finds it in the partition that it writes
 * to, and inserts nothing again. If the partition depends on a generated `_id`, the retry must first search
 * all partitions, so such a batch inserts one document at a time.
 */
import type { ItemTransaction } from '../../../engine/index.ts';
import { samePartitionKey } from '../../../resource/index.ts';
import { type Doc, doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';
import type { BlockRules, PointWrite } from './blocks.ts';
import { asInserted, type Insertion, insertDocument, insertInto, putOf } from './documents.ts';
import { duplicateKey } from './duplicate-key.ts';
import { OrderedInsert } from './ordered-insert.ts';
import { throughOverload } from './overload.ts';
import { earlierAttempt, RetryableStatement, recordAttempt } from './retry.ts';
import { WRITES_AT_ONCE, WriteBatch } from './write-batch.ts';

const CHUNK_BYTES = 1 << 20;

/** The `insert` command. */
export async function insert(operation: Operation): Promise<Doc> {
  const batch = new WriteBatch<void>(operation, 'documents');
  const collection = await operation.services.catalog.ensure(operation.namespace);
  // A retry of such a document would generate another `_id`, and so go to another partition.
  const isUnplaced = (given: Doc): boolean => collection.shardKey === '_id' && !given.has('_id');
  const insertOne = async (given: Doc, position: number): Promise<void> => {
    const retry = RetryableStatement.of(operation, position);
    try {
      if (isUnplaced(given)) await retry?.claimFirstAttempt(collection);
      await insertDocument(operation, collection, asInserted(operation, given), retry);
    } catch (error) {
      earlierAttempt(error);
    }
  };
  const { isOrdered, statements } = batch;
  const isSearched = operation.retry !== undefined && statements.some(isUnplaced);
  if (!isOrdered || statements.length === 1 || operation.transaction || isSearched)
    await batch.run(insertOne, () => ({ kind: 'insert' }), insertBlocks(operation));
  else if (collection.shardKey !== undefined) {
    const prepare = (given: Doc) => nextChunk(operation, collection, [given])[0] as Insertion;
    await new OrderedInsert(operation, collection, batch, prepare).run();
  } else await insertInChunks(operation, collection, batch);
  return batch.reply(doc({ n: batch.results.size }));
}

function insertBlocks(operation: Operation): BlockRules<void> {
  const prepare = (given: Doc, collection: Collection): PointWrite => {
    const document = asInserted(operation, given);
    const decide: PointWrite['decide'] = (body) => {
      if (body !== undefined) throw duplicateKey(collection, document);
      return { effect: 'written', change: putOf(operation, collection, { document }) };
    };
    return { key: collection.keyOf(document), decide };
  };
  return { statementsMax: WRITES_AT_ONCE, isCandidate: () => true, prepare, resultOf: () => undefined };
}

/**
 * Commits consecutive documents of one logical partition together, which keeps their order without one disk
 * sync for each.
 */
async function insertInChunks(
  operation: Operation,
  collection: Collection,
  batch: WriteBatch<void>,
): Promise<void> {
  try {
    while (batch.results.size < batch.statements.length) {
      const start = batch.results.size;
      const chunk = nextChunk(operation, collection, batch.statements.slice(start, start + WRITES_AT_ONCE));
      let inserted = 0;
      let failure: unknown;
      const scope = collection.target(
        (chunk[0] as Insertion).key,
        RetryableStatement.of(operation, start)?.key,
      );
      const insertChunk = (items: ItemTransaction): void => {
        failure = undefined;
        try {
          for (inserted = 0; inserted < chunk.length; inserted++)
            insertInto(items, collection, chunk[inserted] as Insertion);
        } catch (error) {
          if (inserted === 0) throw error;
          failure = error;
        }
      };
      const { engine } = operation.services;
      const head = await throughOverload(operation, () =>
        engine.items.transact(operation.stamped(collection, scope), insertChunk),
      );
      try {
        recordAttempt(operation, scope, head);
      } catch (error) {
        inserted = earlierAttempt(error).writeCount;
        failure = undefined;
      }
      for (let at = 0; at < inserted; at++) batch.results.set(start + at);
      if (failure !== undefined) throw failure;
      await operation.pause();
    }
  } catch (error) {
    batch.fail(batch.results.size, error);
  }
}

/**
 * The next documents to commit together. The chunk stops before an invalid document; it throws if that is the
 * first.
 */
function nextChunk(operation: Operation, collection: Collection, documents: Doc[]): Insertion[] {
  const chunk: Insertion[] = [];
  let bytes = 0;
  try {
    for (const given of documents) {
      const document = asInserted(operation, given);
      const key = collection.keyOf(document);
      if (bytes > CHUNK_BYTES || !samePartitionKey(key.partitionKey, (chunk[0]?.key ?? key).partitionKey))
        break;
      const change = putOf(operation, collection, { document });
      bytes += change.body.length;
      chunk.push({ key, document, change });
    }
  } catch (error) {
    if (chunk.length === 0) throw error;
  }
  return chunk;
}
