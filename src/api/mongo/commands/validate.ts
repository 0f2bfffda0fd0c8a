/** `validate` reads one snapshot of a collection, and compares each sorted index with the documents. */
import { createHash } from 'node:crypto';
import type { JsonObject } from '../../../base/index.ts';
import type { SortedRequest } from '../../../engine/index.ts';
import { SECTIONS } from '../../../index/index.ts';
import { type Doc, doc, fromItemText, isDoc, MongoError } from '../bson/index.ts';
import { type Collection, nameOf } from '../catalog/collection.ts';
import { type SortedView, sortedViewsOf } from '../catalog/sorted-definition.ts';
import { compileFilter } from '../match/index.ts';
import type { Commands, Operation } from '../operation.ts';
import { patientOperation } from '../patient-operation.ts';
import { type Query, wholeCollection } from '../query/query.ts';
import { Snapshot } from '../session/snapshot.ts';

const SNAPSHOT_MS_MAX = 3600_000;
const PAGE_ITEMS = 256;

/** A digest of a set of index entries that does not depend on their order. */
class Tally {
  count = 0;
  #sum = 0;

  add(item: JsonObject, entry: string): void {
    this.count++;
    this.#sum =
      (this.#sum + createHash('sha1').update(`${item._rid} ${entry}`).digest().readUIntBE(0, 6)) % 2 ** 48;
  }

  equals(other: Tally): boolean {
    return this.count === other.count && this.#sum === other.#sum;
  }
}

interface Findings {
  readonly errors: string[];
  readonly warnings: string[];
}

/** An item's entries in the order of the index. */
function entriesOf({ sorted }: SortedView, item: JsonObject): string[] {
  const entries = sorted.entriesOf(item).filter((entry) => !entry.startsWith(SECTIONS.traits));
  return entries.sort();
}

/** Validates and counts every document. Also adds to `expected` the entries that each index should have. */
async function checkDocuments(
  query: Query,
  collection: Collection,
  expected: ReadonlyMap<SortedView, Tally>,
  { errors, warnings }: Findings,
): Promise<Doc> {
  const validator = collection.options.get('validator');
  const matcher = isDoc(validator) ? compileFilter(validator, query.options.context) : undefined;
  const counts = { nInvalidDocuments: 0, nNonCompliantDocuments: 0, nrecords: 0 };
  for await (const { rows } of query.pages(PAGE_ITEMS, {})) {
    for (const text of rows.map(String)) {
      const [item, document] = [JSON.parse(text) as JsonObject, fromItemText(text)];
      counts.nrecords++;
      if (!isFoundById(collection, item, document)) counts.nInvalidDocuments++;
      if (matcher && !(await query.operation.evaluator.run(matcher.test, document)))
        counts.nNonCompliantDocuments++;
      for (const [view, tally] of expected) for (const entry of entriesOf(view, item)) tally.add(item, entry);
    }
  }
  const counted = await query.count();
  if (counted !== counts.nrecords)
    errors.push(`The count is ${counted}, but ${counts.nrecords} documents exist`);
  if (counts.nInvalidDocuments > 0) errors.push('Some documents are not stored under the id of their _id');
  if (counts.nNonCompliantDocuments > 0)
    warnings.push("Some documents do not match the collection's validator");
  return doc(counts);
}

/** Whether a lookup by `_id` and shard key finds this item. A write through the NoSQL API can break that. */
function isFoundById(collection: Collection, item: JsonObject, document: Doc): boolean {
  const hasKey = collection.partitionKeyFor(collection.shardValueOf(document)) !== undefined;
  return hasKey && collection.keyOf(document).id === item.id;
}

/** A request for all entries of the index, in order; undefined while the index is being built. */
async function wholeIndex(query: Query, { sorted }: SortedView): Promise<SortedRequest | undefined> {
  const bounds = sorted.definition.parts.map(() => null);
  const branches = [true, false].map((isIrregular) => ({ index: sorted.name, isIrregular, bounds }));
  const request = { branches, assumed: { [sorted.name]: bounds.map(() => 0xff) } };
  return (await query.sortedPage({ ...request, branches: [] }, 1)).sorted?.isRefused ? undefined : request;
}

/** Passes to `take` the item of each index entry that the request covers. Returns the number of entries. */
async function walk(query: Query, request: SortedRequest, take: (item: JsonObject) => void): Promise<number> {
  let count = 0;
  let continuation: string | undefined;
  do {
    const page = await query.sortedPage(request, request.rows === 'none' ? -1 : PAGE_ITEMS, { continuation });
    if (page.sorted?.isRefused)
      throw new MongoError('QueryPlanKilled', 'An index was dropped during validate');
    for (const row of page.rows) take(JSON.parse(row.toString()) as JsonObject);
    count += page.count;
    continuation = page.continuation;
    await query.operation.pause();
  } while (continuation !== undefined);
  return count;
}

/**
 * Describes what is wrong with an index; undefined if nothing is. The engine returns items and not entries,
 * so each returned item is taken to stand for its next entry in index order.
 */
async function faultOfIndex(
  query: Query,
  view: SortedView,
  request: SortedRequest,
  expected: Tally,
): Promise<string | undefined> {
  const found = new Tally();
  const isUnique = view.index.isUnique && query.collection?.shardKey === undefined;
  let fault: string | undefined;
  let current = '';
  /**
   * For the items seen at the current entry: the rids of those with several entries, and all their unique
   * keys.
   */
  const [multikey, uniqueKeys] = [new Set<unknown>(), new Set<string>()];
  await walk(query, request, (item) => {
    const entries = entriesOf(view, item);
    const entry = entries.find((one) => one > current || (one === current && !multikey.has(item._rid)));
    if (entry === undefined) {
      fault ??= `has a wrong entry for the item ${item.id}`;
      return;
    }
    if (entry !== current) for (const set of [multikey, uniqueKeys]) set.clear();
    current = entry;
    found.add(item, entry);
    if (entries.length > 1) multikey.add(item._rid);
    for (const key of isUnique ? view.sorted.uniqueKeysOf(item).keys() : []) {
      if (uniqueKeys.has(key)) fault ??= `is unique, but the item ${item.id} has the key of another`;
      uniqueKeys.add(key);
    }
  });
  // This count includes the entries whose document is gone.
  const count = await walk(query, { ...request, rows: 'none' }, () => undefined);
  if (count !== expected.count) return `has ${count} entries, and the documents have ${expected.count} keys`;
  return (
    fault ?? (found.equals(expected) ? undefined : 'has entries that differ from the keys of the documents')
  );
}

async function report(operation: Operation, collection: Collection): Promise<Doc> {
  const query = wholeCollection(operation, collection);
  const findings: Findings = { errors: [], warnings: [] };
  const views = [...sortedViewsOf(collection).values()].filter(({ isStored }) => isStored);
  const expected = new Map(views.map((view) => [view, new Tally()]));
  const counts = await checkDocuments(query, collection, expected, findings);
  const [keysPerIndex, indexDetails] = [doc(), doc()];
  for (const [view, tally] of expected) {
    const request = await wholeIndex(query, view);
    if (request === undefined) continue;
    const fault = await faultOfIndex(query, view, request, tally);
    if (fault !== undefined) findings.errors.push(`The index ${view.index.name} ${fault}`);
    keysPerIndex.set(view.index.name, tally.count);
    indexDetails.set(view.index.name, doc({ valid: fault === undefined }));
  }
  for (const { name } of collection.indexes.filter((index) => !indexDetails.has(index.name)))
    findings.warnings.push(
      `The index ${name} was not checked: it is unfinished, or a wildcard, text or geospatial one`,
    );
  return new Map([
    ...doc({ ns: nameOf(collection.path), uuid: collection.uuid }),
    ...counts,
    ...doc({ nIndexes: collection.indexes.length, keysPerIndex, indexDetails }),
    ...doc({ valid: findings.errors.length === 0, repaired: false, ...findings }),
  ]);
}

async function validate(request: Operation): Promise<Doc> {
  const operation = patientOperation(request.services, request.client, request.body);
  operation.interruption = request.interruption;
  const { services } = operation.refuse(['repair', 'metadata']);
  // Every run is a full one that blocks no write.
  for (const option of ['full', 'background', 'checkBSONConformance', 'scandata']) operation.flag(option);
  const collection = services.catalog.require(operation.namespace);
  const lost = () => new MongoError('SnapshotTooOld', 'The snapshot that validate was reading has ended');
  const snapshot = new Snapshot(services, {
    id: services.runtime.uuid(),
    lifetimeMs: SNAPSHOT_MS_MAX,
    isExact: false,
    lost,
  });
  try {
    await snapshot.enter(operation);
    return await report(operation, collection);
  } finally {
    snapshot.end();
    request.charge += operation.charge;
  }
}

export const VALIDATE_COMMANDS: Commands = {
  validate: {
    access: 'read',
    fields: ['full', 'background', 'checkBSONConformance', 'scandata', 'repair', 'metadata'],
    run: validate,
  },
};
