/**
 * Inserts a batch of documents with few disk syncs: in blocks (blocks.ts), or, if it is ordered and goes to
 * several shards, in commits across them (ordered-insert.ts). Those also serve while blocks cannot be used.
 *
 * Each commit of a retryable write stores a *retry record*. A retry finds it in the partition that it writes
 * to, and inserts nothing again. If the partition depends on a generated `_id`, the retry must first search
 * all partitions, so such a batch inserts one document at a time.
 */
import { type Doc, doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { resumably } from '../expression/index.ts';
import type { Operation } from '../operation.ts';
import { anchorsOf } from '../session/placement.ts';
import type { BlockRules } from './batch.ts';
import type { PointWrite } from './blocks.ts';
import { asInserted, type Insertion, insertDocument, putOf } from './documents.ts';
import { duplicateKey } from './duplicate-key.ts';
import { decodePositions } from './inserted-positions.ts';
import { OrderedInsert } from './ordered-insert.ts';
import { earlierAttempt, RetryableStatement } from './retry.ts';
import { stageInserts } from './staged-inserts.ts';
import { WriteBatch } from './write-batch.ts';

/** Blocks of 16 make a document cost a third more, and blocks of 256 save nothing. */
const BLOCK_DOCUMENTS = { shared: 64, own: 64 };

/** The `insert` command. */
export async function insert(operation: Operation): Promise<Doc> {
  const batch = new WriteBatch<void>(operation, 'documents');
  const collection = await operation.services.catalog.ensure(operation.namespace);
  // A retry of such a document would generate another `_id`, and so go to another partition.
  const isSearched = (given: Doc): boolean =>
    operation.retry !== undefined && collection.shardKey === '_id' && !given.has('_id');
  const insertOne = async (given: Doc, position: number): Promise<void> => {
    const retry = RetryableStatement.of(operation, position);
    try {
      if (isSearched(given)) await retry?.claimFirstAttempt(collection);
      await insertDocument(operation, collection, asInserted(operation, given), {
        retry,
        guard: 'condition',
      });
    } catch (error) {
      // The record of an `OrderedInsert` stands for later documents too.
      for (const inserted of decodePositions(position, earlierAttempt(error))) batch.results.set(inserted);
    }
  };
  const { isOrdered, statements } = batch;
  const { transaction, services } = operation;
  const isSequence = isOrdered && statements.length > 1 && transaction === undefined;
  if (transaction !== undefined && statements.length > 1 && services.engine.account.shards !== undefined) {
    await stageInserts({ operation, transaction, collection, batch }, insertOne);
  } else if (
    isSequence &&
    (!batch.mayUseBlocks || anchorsOf(collection).size > 1) &&
    !statements.some(isSearched)
  ) {
    const prepare = (given: Doc): Insertion => {
      // A repeated step must not generate another `_id`.
      const document = resumably(given, () => asInserted(operation, given));
      return {
        key: collection.keyOf(document),
        document,
        change: insertOf(operation, collection, document),
      };
    };
    await new OrderedInsert(operation, collection, batch, prepare).run();
  } else {
    const rules: BlockRules<void> = {
      statementsMax: BLOCK_DOCUMENTS,
      isCandidate: (given, present) => present.record.rid === collection.record.rid && !isSearched(given),
      prepare: (given, present) => pointInsertOf(operation, present, given),
      locate: (writes) => writes,
    };
    await batch.run(insertOne, () => ({ kind: 'insert' }), rules);
  }
  return batch.reply(doc({ n: batch.results.size }));
}

/** The client learns that it was the first with its `_id`, so an insert is a write with a condition. */
function insertOf(operation: Operation, collection: Collection, document: Doc): Insertion['change'] {
  return putOf(operation, collection, { document }, undefined, 'condition');
}

function pointInsertOf(operation: Operation, collection: Collection, given: Doc): PointWrite<void> {
  const document = asInserted(operation, given);
  const decide: PointWrite<void>['decide'] = (body) => {
    if (body !== undefined) throw duplicateKey(collection, document);
    return { change: insertOf(operation, collection, document), document, result: undefined };
  };
  return { key: collection.keyOf(document), decide: (body) => operation.evaluator.ifQuick(decide, body) };
}
