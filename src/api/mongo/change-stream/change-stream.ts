/** Change streams on a collection, a database or the account, over the engine's change feed. */
import { createHash } from 'node:crypto';
import type { ChangeResult, ChangeStart } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { sleep } from '../../../runtime/index.ts';
import { type Doc, firstName, keyOf, MongoError, Timestamp } from '../bson/index.ts';
import type { Collection, Namespace } from '../catalog/collection.ts';
import { Fields } from '../fields.ts';
import type { Operation } from '../operation.ts';
import { type Batches, runPipeline } from '../pipeline/index.ts';
import { batchesOf } from '../query/aggregation.ts';
import { pipelineContext } from '../query/pipeline-context.ts';
import { unixMsOf } from '../session/cluster-time.ts';
import type { CursorSource } from '../session/cursors.ts';
import { type ChangeRow, changeEvent, eventHead, type Images } from './change-event.ts';
import { decodeToken, encodeToken, type StreamPosition } from './resume-token.ts';

const STAGES = [
  '$match',
  '$project',
  '$addFields',
  '$set',
  '$unset',
  '$replaceRoot',
  '$replaceWith',
  '$redact',
];
const STARTS = ['resumeAfter', 'startAfter', 'startAtOperationTime'];
const OPTIONS = [
  ...STARTS,
  'fullDocument',
  'fullDocumentBeforeChange',
  'allChangesForCluster',
  'showExpandedEvents',
];
/** A stream on several collections polls; a stream on one waits in the engine. */
const POLL_MS = 100;
const WAIT_MS_MAX = 30_000;
/** A write's clock may be behind the clock that dated the collection. */
const CLOCK_SKEW_MS = 60_000;

interface StreamOptions {
  readonly collections: () => Collection[];
  /** Set for a stream on one collection, which ends when that collection is dropped. */
  readonly namespace: Namespace | undefined;
  readonly images: Images;
  readonly transform: (events: Doc[]) => Batches;
}

/** Opens the stream of a pipeline that starts with `$changeStream`. */
export async function openChangeStream(
  operation: Operation,
  container: string | undefined,
  [first = new Map(), ...stages]: Doc[],
): Promise<CursorSource> {
  const { database, services, transaction } = operation;
  if (transaction)
    throw new MongoError('OperationNotSupportedInTransaction', '$changeStream cannot run in a transaction');
  const options =
    new Fields('aggregate', first).nested('$changeStream') ?? operation.missing('$changeStream');
  options.allow(OPTIONS).refuse(['showExpandedEvents']);
  if (STARTS.filter((start) => options.value(start)).length > 1)
    throw new MongoError(40674, 'Only one type of resume option is allowed, but multiple were found.');
  const context = pipelineContext(operation, operation.contextFor(undefined));
  const transform = (events: Doc[]) => runPipeline(stages, batchesOf(events), context);
  transform([]);
  const refused = stages.map(firstName).find((name) => !STAGES.includes(name ?? ''));
  if (refused)
    throw new MongoError('IllegalOperation', `${refused} is not permitted in a $changeStream pipeline`);
  const after =
    options.choice('fullDocument', ['default', 'updateLookup', 'whenAvailable', 'required']) ?? 'default';
  const before = options.choice('fullDocumentBeforeChange', ['off', 'whenAvailable', 'required']) ?? 'off';
  const scope = options.flag('allChangesForCluster') ? undefined : database;
  const collections = () =>
    services.catalog.list(scope).filter(({ path }) => (container ?? path.container) === path.container);
  const token = options.nested('resumeAfter') ?? options.nested('startAfter');
  const position = token ? decodeToken(token) : await startPosition(operation, collections(), options);
  const namespace = container === undefined ? undefined : { database, container };
  const images = { after: after !== 'default', before: before !== 'off' };
  return new ChangeStream(operation, { collections, namespace, images, transform }, position);
}

/** One resume token for each physical partition, for parallel readers. */
export async function rangeTokens(operation: Operation, namespace: Namespace): Promise<Doc[]> {
  const collection = operation.services.catalog.require(namespace);
  const position = await startPosition(operation, [collection], operation);
  return collection.record.partitions.map(({ range }) => encodeToken({ ...position, range }));
}

async function startPosition(
  operation: Operation,
  collections: Collection[],
  options: Fields,
): Promise<StreamPosition> {
  const time = options.value('startAtOperationTime');
  if (time instanceof Timestamp) return { etags: new Map(), sinceMs: unixMsOf(time) };
  if (time !== undefined) options.wrongType('startAtOperationTime', 'timestamp');
  const etags = new Map<string, string>();
  for (const { path, record } of collections) {
    // A write that lands during this read is concurrent with opening the stream.
    const { etag } = await operation.services.engine.items.changes({
      path,
      mode: 'all',
      start: { kind: 'now' },
    });
    etags.set(record.rid, etag);
  }
  return { etags };
}

class ChangeStream implements CursorSource {
  readonly #operation: Operation;
  readonly #options: StreamOptions;
  readonly #position: StreamPosition;
  /** The names of the collections that were read, by rid, for their `drop` events. */
  readonly #paths = new Map<string, Namespace>();
  #turn = 0;
  #isInvalidated = false;

  constructor(operation: Operation, options: StreamOptions, position: StreamPosition) {
    this.#operation = operation;
    this.#options = options;
    this.#position = position;
  }

  resumeToken(): Doc {
    return encodeToken(this.#position);
  }

  async next(waitMs: number): Promise<Doc[] | undefined> {
    const { runtime } = this.#operation.services;
    const endMs = runtime.monotonicMs() + Math.min(waitMs, WAIT_MS_MAX);
    while (!this.#isInvalidated) {
      const events = await this.#read(Math.max(0, endMs - runtime.monotonicMs()));
      const tokens = new Set(events.map((event) => keyOf(event.get('_id') ?? null)));
      const results: Doc[] = [];
      for await (const batch of this.#options.transform(events)) results.push(...batch);
      if (results.some((event) => !tokens.has(keyOf(event.get('_id') ?? null))))
        throw new MongoError(
          'ChangeStreamFatalError',
          'The pipeline modified the _id field, which holds the resume token',
        );
      if (results.length > 0 || runtime.monotonicMs() >= endMs) return results;
      await this.#operation.pause();
    }
    return undefined;
  }

  /** The next page of one collection. Collections take turns. */
  async #read(waitMs: number): Promise<Doc[]> {
    const collections = this.#options.collections();
    const drops = this.#drops(collections);
    if (drops.length > 0) return drops;
    const resumed = collections.findIndex(({ record }) => record.rid === this.#position.delivered?.rid);
    if (resumed >= 0) this.#turn = resumed;
    const isSingle = this.#options.namespace !== undefined;
    for (let left = collections.length; left > 0; left--) {
      const collection = collections[this.#turn++ % collections.length] as Collection;
      const page = await this.#page(collection, isSingle ? waitMs : 0);
      const events = page === undefined ? [] : this.#eventsOf(collection, page);
      if (isSingle || events.length > 0) return events;
    }
    await sleep(this.#operation.services.runtime, Math.min(waitMs, POLL_MS));
    return [];
  }

  #drops(collections: Collection[]): Doc[] {
    const { etags } = this.#position;
    const { namespace } = this.#options;
    const { runtime, engine } = this.#operation.services;
    for (const { record, path } of collections) this.#paths.set(record.rid, path);
    const rid = [...etags.keys()].find((one) => !collections.some(({ record }) => record.rid === one));
    if (rid === undefined) return [];
    if (Object.values(engine.account.containers).some((record) => record.rid === rid))
      throw new MongoError('InvalidResumeToken', 'The resume token belongs to another namespace');
    etags.delete(rid);
    const drop = eventHead(this.resumeToken(), 'drop', runtime.nowMs(), namespace ?? this.#paths.get(rid));
    if (namespace === undefined) return [drop];
    this.#isInvalidated = true;
    return [drop, eventHead(this.resumeToken(), 'invalidate', runtime.nowMs())];
  }

  /** Undefined if the collection was dropped meanwhile. */
  async #page({ path, record, createdMs }: Collection, waitMs: number): Promise<ChangeResult | undefined> {
    const { engine, catalog } = this.#operation.services;
    const { etags, range, sinceMs = 0 } = this.#position;
    const etag = etags.get(record.rid);
    const ms = Math.max(sinceMs, createdMs - CLOCK_SKEW_MS);
    const start: ChangeStart = etag === undefined ? { kind: 'time', ms } : { kind: 'etag', etag };
    try {
      return await engine.items.changes({
        path,
        mode: 'all',
        withDetails: true,
        start,
        waitMs,
        ...(range && { epkRange: range }),
      });
    } catch (error) {
      if (catalog.find(path)?.record.rid !== record.rid) return undefined;
      const isLost = error instanceof DatabaseError && error.code === 'BadRequest';
      throw isLost ? new MongoError('ChangeStreamHistoryLost', error.message) : error;
    }
  }

  /** Advances the position past the page. */
  #eventsOf(collection: Collection, page: ChangeResult): Doc[] {
    const position = this.#position;
    const { rid } = collection.record;
    const resumedDigest = position.delivered?.digest;
    const hash = createHash('sha1');
    const advance = () => {
      position.etags.set(rid, page.etag);
      position.delivered = undefined;
    };
    let events: Doc[] = [];
    for (const [at, text] of page.rows.entries()) {
      const row = JSON.parse(text.toString()) as ChangeRow;
      hash.update(
        JSON.stringify([row.current.id ?? row.metadata.id, row.current._etag, row.metadata.timeMs]),
      );
      const digest = hash.copy().digest('base64url');
      position.delivered = { rid, digest };
      if (at === page.rows.length - 1) advance();
      if (digest === resumedDigest) events = [];
      else events.push(changeEvent(collection, row, this.resumeToken(), this.#options.images));
      this.#operation.matchedBytes += text.length;
    }
    // A region that is behind returns no rows: the delivered events are still to come.
    if (position.delivered?.rid !== rid) advance();
    this.#operation.charge += page.charge;
    return events;
  }
}
