/**
 * The database as one script sees it: a transaction on one logical partition, behind the calls of the
 * script's collection object. An invalid call is reported to the script as an error result, and is not thrown
 * here.
 */

import { asBuffer, finishInTurns, isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import type { Dot } from '../../causality/index.ts';
import { DatabaseError, type ErrorCode } from '../../errors/index.ts';
import type { PartitionReader } from '../../partition/index.ts';
import {
  editsBetween,
  etagOf,
  type ItemKey,
  type SourceView,
  type StoredPut,
  type Transaction,
  type TransactionOutcome,
} from '../../partition/index.ts';
import { parsePatch, type ReadItem } from '../../resource/index.ts';
import { CooperativeScheduler, type Runtime } from '../../runtime/index.ts';
import type { QuerySource } from '../../scan/index.ts';
import { type HostRequest, type HostResult, outOfTime, ThreadWaits } from '../../script/index.ts';
import type { ExecuteOptions } from '../../sql/index.ts';
import { beginEnvironment, compileQuery, executePage } from '../../sql/index.ts';
import {
  decideCreate,
  decideDelete,
  decideRenamed,
  decideReplace,
  decideUpsert,
  type ItemDecision,
  requireVisible,
} from '../items/item-decision.ts';
import { pricePage } from '../items/page-price.ts';
import { PatchDecision } from '../items/patch-decision.ts';
import { type FirstReply, recordOf } from '../items/repeated-requests.ts';
import { writeCharge } from '../items/write-charge.ts';
import type { IndexingChoice, Preconditions } from '../messages.ts';
import { LOOKUP_CHARGE, readCharge, roundCharge } from '../requests/charge.ts';
import type { TokenSeal } from '../requests/token-seal.ts';
import { type FunctionCallerOptions, functionCaller } from './function-caller.ts';
import { itemIn } from './script-items.ts';
import { ScriptLinks, type ScriptScope } from './script-links.ts';
import { WrittenItems } from './written-items.ts';

export interface ScriptTransactionOptions extends FunctionCallerOptions {
  readonly runtime: Runtime;
  readonly openSource: (partition: PartitionReader, view: SourceView) => Promise<QuerySource>;
  readonly seal: TokenSeal;
}

const PAGE_SIZE = 100;
const PAGE_SIZE_MAX = 1000;
const PAGE_BYTES_MAX = 2 << 20;
/**
 * `answer` returns to the script after this much: the script's memory and time limits apply only while it
 * runs.
 */
const TURN = { bytes: 4 << 20, ms: 100 };
/**
 * Errors that abort the run instead of being passed to the script: its timeout, and failures of the database.
 */
const NOT_FOR_SCRIPTS: readonly ErrorCode[] = [
  'OwnerNotFound',
  'PartitionKeyRangeGone',
  'ScriptTimeout',
  'ServiceUnavailable',
  'TooManyRequests',
];
const NO_PLACE = Buffer.alloc(0);

export class ScriptTransaction {
  /** The time that the script, and the user-defined functions of its queries, have waited for threads. */
  readonly waits: ThreadWaits;
  /** Whether a replace is logged as a patch, so that it merges with the patches of other regions. */
  logsDifferences = false;
  readonly written: WrittenItems;
  readonly #options: ScriptTransactionOptions;
  readonly #links: ScriptLinks;
  readonly #scope: ScriptScope;
  readonly #transaction: Transaction;
  /** The script's own writes, with the etags that it saw. */
  readonly #seen = new Map<ItemKey, StoredPut>();
  #readBytes = 0;
  #charge = 0;
  #computed = 0;
  #isRolledBack = false;
  /** The error that left a write half done. It aborts the script. */
  #failure: unknown;

  constructor(options: ScriptTransactionOptions, scope: ScriptScope) {
    this.#options = options;
    this.#scope = scope;
    this.waits = new ThreadWaits(options.runtime);
    this.#transaction = scope.partition.writes.begin(scope.epk);
    this.#transaction.isExplicit = true;
    this.#transaction.decision = scope.decision;
    this.#links = new ScriptLinks(scope);
    this.written = new WrittenItems(scope, this.#transaction);
  }

  /** Request units so far. */
  get charge(): number {
    return Math.max(LOOKUP_CHARGE, Math.floor(this.#computed), this.#charge);
  }

  #pay(charge: number): void {
    this.#charge = roundCharge(this.#charge + charge);
  }

  /** Adds request units of computation. They count where they exceed those of the items. */
  readonly compute = (units: number): void => {
    this.#computed += units;
  };

  /** The item as the transaction sees it now. */
  get(key: ItemKey): StoredPut | undefined {
    return this.#transaction.get(key);
  }

  /** Executes a script's requests in order, and may answer only the first of them; see ScriptHost. */
  async answer(requests: readonly HostRequest[], endMs: number): Promise<HostResult[]> {
    const { runtime } = this.#options;
    const end = { bytes: this.#readBytes + TURN.bytes, ms: runtime.monotonicMs() + TURN.ms };
    const { partition } = this.#scope;
    const answers: HostResult[] = [];
    for (const request of requests) {
      if (partition.applied.isUnfinished) await partition.applied.unfinished;
      if (this.#isOver(endMs)) throw outOfTime();
      partition.demandOpen();
      try {
        if (request.op === 'query' || request.op === 'list') answers.push(await this.#query(request, endMs));
        else if (request.op === 'patch') answers.push({ resource: await this.#patch(request, endMs) });
        else answers.push(this.#perform(request));
      } catch (error) {
        if (!(error instanceof DatabaseError) || NOT_FOR_SCRIPTS.includes(error.code)) throw error;
        if (error === this.#failure) throw error;
        answers.push({
          error: { number: error.kind.status, body: JSON.stringify({ Errors: [error.message] }) },
        });
      }
      if (this.#readBytes >= end.bytes || runtime.monotonicMs() >= end.ms) break;
    }
    return answers;
  }

  /** The run may have been aborted, and the transaction rolled back, while a query was in progress. */
  #isOver(endMs: number): boolean {
    return this.#isRolledBack || this.#options.runtime.monotonicMs() >= endMs;
  }

  /** Settles conflicts of an item in the same log entry as the transaction's writes. */
  settle(key: ItemKey, conflicts: readonly Dot[]): void {
    this.#transaction.settle(key, conflicts);
  }

  /** See Transaction. */
  get isOutdated(): boolean {
    return this.#transaction.isOutdated;
  }

  /** Makes the commit log the reply for a request that may be sent again. */
  record(requestId: string, reply: FirstReply): void {
    const { writeCount } = this.#transaction;
    const [seen] = this.#seen.values();
    this.#transaction.retry = recordOf(requestId, { replies: [reply], writeCount, seen });
  }

  commit(): Promise<TransactionOutcome> {
    return this.#transaction.commit({ hasWaited: true, mayYield: true });
  }

  rollBack(): Promise<void> {
    this.#isRolledBack = true;
    return this.#transaction.rollBack();
  }

  /**
   * Pairs of the version that the script saw and the committed version, for its writes whose etag has
   * changed.
   */
  renamed({ puts }: TransactionOutcome): [StoredPut, StoredPut][] {
    const pairs: [StoredPut, StoredPut][] = [];
    for (const [key, seen] of this.#seen) {
      const put = puts.get(key);
      if (put === undefined) continue;
      if (put.dot.n !== seen.dot.n) pairs.push([seen, put]);
    }
    return pairs;
  }

  #perform(request: HostRequest): HostResult {
    switch (request.op) {
      case 'create':
      case 'upsert':
        this.#links.checkOwn(request.link);
        return { resource: this.write(request.op, request.body, request.options) };
      case 'replace':
        return { resource: this.replace(this.#links.keyOf(request.link), request.body, request.options) };
      case 'delete':
        this.delete(this.#links.keyOf(request.link), request.options);
        return { resource: undefined };
      default:
        return this.#read(this.#links.keyOf(request.link), request.options);
    }
  }

  #read(key: ItemKey, { ifNoneMatch }: JsonObject): HostResult {
    const visible = requireVisible(this.get(key));
    const etag = etagOf(visible);
    if (ifNoneMatch === etag || ifNoneMatch === '*') {
      this.#pay(LOOKUP_CHARGE);
      return { notModified: true, etag };
    }
    this.#pay(readCharge(visible.body.length));
    this.#readBytes += visible.body.length;
    return { resource: jsonOf(visible) };
  }

  async #patch({ link, body, options }: HostRequest, endMs: number): Promise<Json | undefined> {
    const { runtime } = this.#options;
    const { handle } = this.#scope;
    const key = this.#links.keyOf(link);
    const patch = parsePatch(body ?? null, handle.keyPaths);
    const visible = this.get(key);
    const steps = new PatchDecision(handle, patch, conditionsIn(options), runtime).steps(visible);
    const decision = await finishInTurns(steps, this.#pauses(endMs));
    if (this.#isOver(endMs)) throw outOfTime();
    this.written.count(visible?.body.length ?? 0);
    return this.#apply(key, decision);
  }

  /**
   * Returns a function that yields to other requests during long work, and rejects once the script is over.
   */
  #pauses(endMs: number): () => Promise<void> {
    const turn = new CooperativeScheduler(this.#options.runtime).begin();
    return () => (this.#isOver(endMs) ? Promise.reject(outOfTime()) : turn());
  }

  /**
   * Creates or upserts an item.
   * @throws DatabaseError as writes do.
   */
  write(op: 'create' | 'upsert', body: Json | undefined, options: JsonObject): Json | undefined {
    const { handle } = this.#scope;
    const given = itemIn(body);
    const makesId = options.disableAutomaticIdGeneration !== true && !given.id;
    const { id, ...rest } = given;
    const { item, key } = this.written.itemOf(
      makesId ? { id: this.#options.runtime.uuid(), ...rest } : given,
    );
    const terms = conditionsIn(options);
    const decide = op === 'create' ? decideCreate(handle, item, terms) : decideUpsert(handle, item, terms);
    return this.#put(key, item, decide(this.get(key)));
  }

  #put(key: ItemKey, item: ReadItem, decision: ItemDecision): Json | undefined {
    const old = this.logsDifferences ? this.get(key) : undefined;
    if (old === undefined || decision.intent.kind !== 'put') return this.#apply(key, decision);
    const intent = { ...decision.intent, edits: editsBetween(old.body, item.text) };
    return this.#apply(key, { ...decision, intent });
  }

  /** With another id, deletes the item and creates a new one. @throws DatabaseError as replaces do. */
  replace(key: ItemKey, body: Json | undefined, options: JsonObject): Json | undefined {
    const { handle } = this.#scope;
    const { item, key: named } = this.written.itemOf(itemIn(body), key);
    const terms = conditionsIn(options);
    if (named === key) return this.#put(key, item, decideReplace(handle, item, terms)(this.get(key)));
    const old = this.get(key);
    const removal = decideDelete(terms)(old);
    const creation = decideRenamed(handle, item, terms, requireVisible(old))(this.get(named));
    // The old item goes first, because it may hold a unique key of the new one.
    this.#apply(key, removal);
    try {
      return this.#apply(named, creation);
    } catch (error) {
      // A script that went on after this error would commit the delete alone.
      this.#failure = error;
      throw error;
    }
  }

  /** @throws DatabaseError as deletes do. */
  delete(key: ItemKey, options: JsonObject): void {
    this.#apply(key, decideDelete(conditionsIn(options))(this.get(key)));
  }

  #apply(key: ItemKey, decision: ItemDecision): Json | undefined {
    const old = this.get(key);
    const put = this.#transaction.write(key, decision.intent);
    this.#pay(writeCharge(this.#scope.handle, old, put, decision));
    if (put === undefined) {
      this.#seen.delete(key);
      return undefined;
    }
    const resource = jsonOf(put);
    this.#seen.set(key, put);
    this.#links.noteWritten(key, String(resource._rid), put);
    return resource;
  }

  async #query(request: HostRequest, endMs: number): Promise<HostResult> {
    const { runtime, openSource, seal } = this.#options;
    const { handle, partition, epkRange } = this.#scope;
    this.#links.checkOwn(request.link);
    const spec = request.op === 'list' ? { text: 'SELECT * FROM c', parameters: [] } : specOf(request.query);
    const compiled = (handle.computed?.compile ?? compileQuery)(spec.text, spec.parameters);
    const { pageSize, continuation: token } = request.options;
    const purpose = `script ${handle.record.rid} ${epkRange.min} ${compiled.placeText}`;
    const place = typeof token === 'string' && token !== '' ? seal.open(purpose, token) : NO_PLACE;
    if (place === undefined) throw new DatabaseError('BadRequest', 'Invalid Continuation Token');
    const source = await openSource(partition, {
      overlay: this.#transaction.overlay(),
      withUnindexed: request.op === 'list',
    });
    const terms = { endMs, waits: this.waits, onWork: this.compute };
    try {
      const options: ExecuteOptions = {
        parameters: spec.parameters,
        source,
        indexer: source.indexer,
        ...(compiled.callsFunctions
          ? { callFunctions: functionCaller(this.#options, handle.record, terms) }
          : {}),
        environment: beginEnvironment(runtime, handle),
        impliesOrder: true,
        itemCountMax: pageSizeOf(pageSize),
        bytesMax: PAGE_BYTES_MAX,
        pause: this.#pauses(endMs),
        onWork: this.compute,
        epkRange,
        ...(place === NO_PLACE ? {} : { continuation: place.toString('base64url') }),
      };
      const page = await executePage(compiled, options);
      const price = await pricePage({ handle, compiled, isListing: request.op === 'list' }, options, page);
      this.#pay(price.charge + LOOKUP_CHARGE);
      for (const row of page.rows) this.#readBytes += row.length;
      const feed = page.rows.map((row) => JSON.parse(row.toString()) as Json);
      const next = page.continuation && seal.seal(purpose, Buffer.from(page.continuation, 'base64url'));
      return { feed, continuation: next };
    } finally {
      await source.close();
    }
  }
}

function conditionsIn({ etag, ifNoneMatch, indexAction }: JsonObject): Preconditions & IndexingChoice {
  const action = typeof indexAction === 'string' ? indexAction.toLowerCase() : indexAction;
  if (action && action !== 'default' && action !== 'include' && action !== 'exclude')
    throw new DatabaseError('BadRequest', "The option 'indexAction' is default, include or exclude.");
  return {
    ...(typeof etag === 'string' && etag !== '' ? { ifMatch: etag } : {}),
    ...(typeof ifNoneMatch === 'string' && ifNoneMatch !== '' ? { ifNoneMatch } : {}),
    ...(action === 'include' ? { indexing: 'Include' } : {}),
    ...(action === 'exclude' ? { indexing: 'Exclude' } : {}),
  };
}

function jsonOf({ body }: StoredPut): JsonObject {
  const text = asBuffer(body).toString('utf8');
  return JSON.parse(text) as JsonObject;
}

function pageSizeOf(asked: Json | undefined): number {
  const count =
    typeof asked === 'string' || typeof asked === 'number' || !asked ? Number(asked ?? 0) : Number.NaN;
  if (Number.isNaN(count)) throw new DatabaseError('BadRequest', "The option 'pageSize' must be a number.");
  return count >= 1 ? Math.min(Math.floor(count), PAGE_SIZE_MAX) : PAGE_SIZE;
}

function specOf(query: Json | undefined): { text: string; parameters: { name: string; value: Json }[] } {
  if (typeof query === 'string') return { text: query, parameters: [] };
  const { query: text, parameters } = isJsonObject(query) ? query : {};
  if (typeof text !== 'string') throw new DatabaseError('BadRequest', 'A query is a text or an object.');
  const list = Array.isArray(parameters) ? parameters : [];
  return {
    text,
    parameters: list.flatMap((parameter) => {
      const { name, value } = isJsonObject(parameter) ? parameter : {};
      if (typeof name !== 'string') throw new DatabaseError('BadRequest', 'A query parameter has a name.');
      // JSON has no undefined, so a parameter without a value counts as not given.
      return value === undefined ? [] : [{ name, value }];
    }),
  };
}
