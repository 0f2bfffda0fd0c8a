/**
 * Renames a collection across databases. As in MongoDB this copies the documents; here the reason is that a
 * container's rid names its database. The source stays available until the copy is nearly done. It is then
 * parked under a temporary name, which stops writes, while its last changes are copied.
 */
import { servingRegions } from '../../../account/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { sleep } from '../../../runtime/index.ts';
import { type Doc, doc, MongoError } from '../bson/index.ts';
import { type Collection, UNSHARDED } from '../catalog/collection.ts';
import { checkNewName, type Namespace } from '../catalog/namespace.ts';
import { ChangeReader } from '../change-stream/change-reader.ts';
import type { Operation } from '../operation.ts';
import { patientOperation } from '../patient-operation.ts';
import { Query, wholeCollection } from '../query/query.ts';
import { insertDocument, modifyDocument } from '../write/documents.ts';
import { settleAll, WRITES_AT_ONCE } from '../write/write-batch.ts';
import { hasReached } from '../write/write-concern.ts';

const POLL_MS = 20;
/** How long the source may stay parked while a region does not answer. */
const SETTLE_MS_MAX = 10_000;

/** A failure leaves the source and the target as they were. */
export async function moveCollection(
  request: Operation,
  source: Collection,
  to: Namespace,
  dropsTarget: boolean,
): Promise<void> {
  const { catalog, runtime, engine, temporaries } = request.services;
  if (source.shardKey !== undefined)
    throw new MongoError('CommandFailed', 'A sharded collection can be renamed only within its database');
  checkNewName(to);
  catalog.checkRenameTarget(to, dropsTarget);
  // Bypass validation: the source may have documents that predate its validator.
  const command = doc({ insert: source.name, bypassDocumentValidation: true, $db: source.path.database });
  const operation = patientOperation(
    request.services,
    request.client,
    command.set('maxTimeMS', request.count('maxTimeMS') ?? 0),
  );
  operation.interruption = request.interruption;
  // `Temporaries.sweep` never drops a collection with such a name, so a crash loses no document.
  const parkedName = `tmp${runtime.uuid().slice(0, 8)}.renameCollection`;
  const offer = Object.values(engine.account.offers).find((one) => one.resourceRid === source.record.rid);
  const { options, indexes } = source;
  const schema = { options, indexes, shardKey: undefined };
  const temporary = temporaries.reserve(to.database);
  try {
    const copy = await catalog.ensure(temporary, schema, offer?.throughput);
    const changes = await ChangeReader.fromNow(operation, source);
    for await (const batch of wholeCollection(operation, source).batches()) {
      // A duplicate key comes from a write during the scan. Ignore it: `copyChanges` copies that document
      // again.
      await settleAll(batch.map((one) => insertDocument(operation, copy, one).catch(unlessDuplicate)));
    }
    await catalog.rename(source, parkedName, { dropsTarget: false });
    const parked = catalog.require({ ...source.path, container: parkedName });
    await awaitAllRegions(operation, parked);
    await copyChanges(operation, changes, parked, copy);
    await catalog.rename(copy, to.container, { dropsTarget, replaced: parked });
  } catch (error) {
    await undo(request, source, temporary);
    throw error;
  } finally {
    temporaries.release(temporary);
    request.charge += operation.charge;
  }
}

function unlessDuplicate(error: unknown): void {
  if (!(error instanceof MongoError) || error.codeName !== 'DuplicateKey') throw error;
}

/**
 * Waits until every region knows the parked name, and so accepts no more writes, and its writes have arrived
 * here.
 */
async function awaitAllRegions(operation: Operation, { path }: Collection): Promise<void> {
  const { engine, runtime } = operation.services;
  const endMs = runtime.monotonicMs() + SETTLE_MS_MAX;
  const scope = { path, partitionKey: UNSHARDED };
  const isSettled = async (servedBy: string): Promise<boolean> => {
    try {
      const head = await engine.items.scan({ ...scope, servedBy, consistency: 'Eventual', itemCountMax: 1 });
      return await hasReached(operation.services, engine.region, { scope, head });
    } catch (error) {
      if (error instanceof DatabaseError) return false;
      throw error;
    }
  };
  for (const { name } of servingRegions(engine.account)) {
    while (!(await isSettled(name))) {
      if (runtime.monotonicMs() > endMs)
        throw new MongoError('ExceededTimeLimit', `The region ${name} may have writes that the copy lacks`);
      await sleep(runtime, POLL_MS);
      await operation.pause();
    }
  }
}

/**
 * Applies the source's changes to the copy. All deletes come first, so that no outdated document holds a
 * unique key.
 */
async function copyChanges(
  operation: Operation,
  changes: ChangeReader,
  source: Collection,
  copy: Collection,
): Promise<void> {
  const changed = new Map<string, Doc | undefined>();
  await changes.catchUp(operation, source, ({ id, document }) => {
    changed.set(id, document && doc({ _id: { $eq: document.get('_id') } }));
  });
  const inChunks = async (write: (id: string, filter: Doc | undefined) => Promise<void>) => {
    const all = [...changed];
    for (let at = 0; at < all.length; at += WRITES_AT_ONCE)
      await settleAll(all.slice(at, at + WRITES_AT_ONCE).map((entry) => write(...entry)));
  };
  await inChunks((id) => modifyDocument(operation, copy, { partitionKey: UNSHARDED, id }, () => 'delete'));
  const context = operation.contextFor(source);
  await inChunks(async (_, filter) => {
    if (filter === undefined) return;
    for await (const batch of new Query(operation, source, { filter, context }).batches())
      for (const document of batch) await insertDocument(operation, copy, document);
  });
  const counts = await Promise.all([source, copy].map((one) => wholeCollection(operation, one).count()));
  if (counts[0] !== counts[1])
    throw new MongoError('ConflictingOperationInProgress', 'The collection changed during the rename');
}

async function undo(
  { services: { catalog } }: Operation,
  source: Collection,
  temporary: Namespace,
): Promise<void> {
  const now = catalog.byRid(source.record.rid);
  const copy = catalog.find(temporary);
  if (copy !== undefined) await catalog.drop(copy);
  if (now === undefined || now.name === source.name) return;
  if (catalog.findAny(source.path) === undefined)
    return catalog.rename(now, source.name, { dropsTarget: false });
  throw new MongoError(
    'NamespaceExists',
    `The rename failed, and ${source.name} has been created again: its earlier documents are in ${now.name}`,
  );
}
