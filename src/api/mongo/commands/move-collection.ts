/**
 * Replaces a collection by a copy: in another database, because a container's rid names its database, or with
 * a shard key or a cap. The source stays available until the copy is nearly done. It is then parked (see
 * catalog/parking.ts) while its last changes are copied.
 */

import { servingRegions } from '../../../account/index.ts';
import { type Doc, doc, MongoError } from '../bson/index.ts';
import {
  type Collection,
  type DocumentKey,
  nameOf,
  type Schema,
  schemaTextOf,
  UNSHARDED,
} from '../catalog/collection.ts';
import { checkNewName, type Namespace } from '../catalog/namespace.ts';
import { parkedNameFor } from '../catalog/parking.ts';
import { ChangeReader } from '../change-stream/change-reader.ts';
import type { Operation } from '../operation.ts';
import { patientOperation } from '../patient-operation.ts';
import { Query, wholeCollection } from '../query/query.ts';
import { settleAll, WRITES_AT_ONCE } from '../write/batch.ts';
import { insertDocument, modifyDocument } from '../write/documents.ts';
import { awaitLateWrites, demandWritersOnline, SETTLE_MS_MAX } from '../write/late-writes.ts';
import { onceReplicated } from '../write/write-concern.ts';

export interface Move {
  readonly to: Namespace;
  readonly dropsTarget?: boolean;
  /** What the copy has in place of the source's own. */
  readonly changed?: Partial<Pick<Schema, 'options' | 'indexes' | 'shardKey'>>;
  /** Leaves the source as it is. The copy may then lack the writes that are made meanwhile. */
  readonly keepsSource?: boolean;
}

/** The source must be unsharded. A failure leaves the source and the target as they were. */
export async function moveCollection(request: Operation, source: Collection, move: Move): Promise<void> {
  const { catalog, engine, temporaries } = request.services;
  const { to, dropsTarget = false, changed, keepsSource } = move;
  checkNewName(to);
  if (keepsSource || nameOf(to) !== nameOf(source.path)) catalog.checkRenameTarget(to, dropsTarget);
  if (!keepsSource) demandWritersOnline(request, source);
  // Bypass validation: the source may have documents that predate its validator.
  const command = doc({ insert: source.name, bypassDocumentValidation: true, $db: source.path.database });
  const operation = patientOperation(
    request.services,
    request.client,
    command.set('maxTimeMS', request.count('maxTimeMS') ?? 0),
  );
  operation.interruption = request.interruption;
  const offer = Object.values(engine.account.offers).find((one) => one.resourceRid === source.record.rid);
  const { options, indexes } = source;
  const schema = { options, indexes, shardKey: undefined, ...changed };
  const temporary = temporaries.reserve(to.database);
  try {
    const copy = await catalog.ensure(temporary, schema, offer?.throughput);
    const changes = await ChangeReader.fromNow(operation, source);
    for await (const batch of wholeCollection(operation, source).batches()) {
      // A duplicate key comes from a write during the scan. Ignore it: `copyChanges` copies that document
      // again.
      await settleAll(batch.map((one) => insertDocument(operation, copy, one).catch(unlessDuplicate)));
    }
    await awaitReplicas(operation);
    const parked = keepsSource ? undefined : await park(operation, source, temporary);
    if (parked !== undefined) {
      await copyChanges(operation, changes, parked, copy);
      await awaitReplicas(operation);
    }
    await catalog.rename(copy, to.container, { dropsTarget, replaced: parked, filledBy: engine.region });
  } catch (error) {
    await undo(request, source, temporary);
    throw error;
  } finally {
    temporaries.release(temporary);
    request.charge += operation.charge;
  }
}

/** Lets the other regions get the copy's documents, so that their clients do not find it half filled. */
async function awaitReplicas(operation: Operation): Promise<void> {
  const replicas = servingRegions(operation.services.engine.account).length - 1;
  if (replicas > 0) await onceReplicated(operation, { replicas, timeoutMs: SETTLE_MS_MAX }, new Map());
}

async function park(operation: Operation, source: Collection, copy: Namespace): Promise<Collection> {
  const { catalog, engine } = operation.services;
  const container = parkedNameFor(copy);
  await catalog.rename(source, container, { dropsTarget: false });
  const parked = catalog.require({ ...source.path, container });
  if (schemaTextOf(parked) !== schemaTextOf(source))
    throw new MongoError('ConflictingOperationInProgress', 'The options or indexes changed during the copy');
  // A region that knows the parked name accepts no more writes.
  await awaitLateWrites(
    operation,
    parked,
    servingRegions(engine.account).map(({ name }) => name),
  );
  return parked;
}

function unlessDuplicate(error: unknown): void {
  if (!(error instanceof MongoError) || error.codeName !== 'DuplicateKey') throw error;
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
  const outdated = await keysIn(operation, copy, [...changed.keys()]);
  await inChunks(outdated, (key) => modifyDocument(operation, copy, key, () => 'delete'));
  const context = operation.contextFor(source);
  await inChunks([...changed.values()], async (filter) => {
    if (filter === undefined) return;
    for await (const batch of new Query(operation, source, { filter, context }).batches())
      for (const document of batch) await insertDocument(operation, copy, document);
  });
  if (copy.cap !== undefined) return operation.services.capped.trim(operation.services, copy);
  const counts = await Promise.all([source, copy].map((one) => wholeCollection(operation, one).count()));
  if (counts[0] !== counts[1])
    throw new MongoError('ConflictingOperationInProgress', 'The collection changed during the copy');
}

async function inChunks<T>(all: readonly T[], write: (one: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < all.length; at += WRITES_AT_ONCE)
    await settleAll(all.slice(at, at + WRITES_AT_ONCE).map((one) => write(one)));
}

/** The keys under which the copy may have these items. A change does not tell the earlier shard key value. */
async function keysIn(operation: Operation, copy: Collection, ids: string[]): Promise<DocumentKey[]> {
  if (copy.shardKey === undefined || ids.length === 0)
    return ids.map((id) => ({ partitionKey: UNSHARDED, id }));
  const keys: DocumentKey[] = [];
  const filter = { kind: 'in', path: ['id'], values: ids } as const;
  for await (const batch of wholeCollection(operation, copy).byPaths(undefined, { filter }))
    for (const document of batch) keys.push(copy.keyOf(document));
  const wanted = new Set(ids);
  return keys.filter(({ id }) => wanted.has(id));
}

async function undo(
  { services: { catalog } }: Operation,
  source: Collection,
  temporary: Namespace,
): Promise<void> {
  const copy = catalog.find(temporary);
  if (copy !== undefined) await catalog.drop(copy);
  const now = catalog.byRid(source.record.rid);
  if (now?.name !== parkedNameFor(temporary)) return;
  if (catalog.findAny(source.path) === undefined)
    return catalog.rename(now, source.name, { dropsTarget: false });
  throw new MongoError(
    'NamespaceExists',
    `The copy failed, and ${source.name} has been created again: its earlier documents are in ${now.name}`,
  );
}
