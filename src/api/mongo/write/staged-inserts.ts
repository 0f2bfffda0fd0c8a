/**
 * Inserts in a transaction whose shards may be in other processes. One document at a time would take two
 * round trips. So a window of documents is looked up in one read, and then staged without waiting for each.
 */
import type { Doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { OpenTransaction, Operation } from '../operation.ts';
import { unlessInvalid } from './batch.ts';
import { asInserted, type Insertion, putOf } from './documents.ts';
import type { WriteBatch } from './write-batch.ts';

const WINDOW = { documents: 64, bytes: 256 << 10 };

interface StagedInserts {
  readonly operation: Operation;
  readonly transaction: OpenTransaction;
  readonly collection: Collection;
  readonly batch: WriteBatch<void>;
}

/** `insertAlone` gets each document that is invalid, slow to encode, or a duplicate. */
export async function stageInserts(
  inserts: StagedInserts,
  insertAlone: (given: Doc, position: number) => Promise<void>,
): Promise<void> {
  const { operation, transaction, collection, batch } = inserts;
  const stage = ({ key, change, document }: Insertion): Promise<void> =>
    transaction.modify(operation, { collection, key }, () => [change, document], 'new');
  for (let position = 0; position < batch.statements.length;) {
    if (position > 0) await operation.pause();
    const window = await beforeFirstStored(inserts, windowAt(inserts, position));
    const staging =
      window.length > 0 ? window.map(stage) : [insertAlone(batch.statements[position] as Doc, position)];
    for (const outcome of await Promise.allSettled(staging)) {
      // An error aborts the transaction, which discards the later documents of the window.
      if (outcome.status === 'rejected') return batch.fail(position, outcome.reason);
      batch.results.set(position++);
    }
  }
}

function windowAt({ operation, collection, batch }: StagedInserts, position: number): Insertion[] {
  const prepare = (given: Doc): Insertion => {
    const document = asInserted(operation, given);
    const change = putOf(operation, collection, { document }, undefined, 'transaction');
    return { key: collection.keyOf(document), document, change };
  };
  const byId = new Map<string, Insertion>();
  let bytes = 0;
  for (const given of batch.statements.slice(position, position + WINDOW.documents)) {
    const insertion = unlessInvalid(() => operation.evaluator.ifQuick(prepare, given));
    if (insertion === undefined || byId.has(insertion.key.id)) break;
    byId.set(insertion.key.id, insertion);
    bytes += insertion.change.body.length;
    if (bytes >= WINDOW.bytes) break;
  }
  return [...byId.values()];
}

async function beforeFirstStored(
  { operation, collection }: StagedInserts,
  window: Insertion[],
): Promise<Insertion[]> {
  if (window.length === 0) return window;
  const keys = window.map(({ key }) => key);
  const { keyIndexes, charge } = await operation.reads.readMany({ path: collection.path, keys });
  operation.charge += charge;
  return window.slice(0, Math.min(window.length, ...keyIndexes));
}
