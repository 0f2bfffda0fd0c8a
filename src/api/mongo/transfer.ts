/** Documents for import, export and copy, as Extended JSON. MongoDB's own commands write them. */
import { finish, type JsonObject, type Steps, WorkBudget } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { ownTtl, type Throughput } from '../../resource/index.ts';
import {
  CREATED,
  type ItemTransfer,
  KEPT,
  REPLACED,
  type RowOutcome,
  type Statement,
  StatementError,
  type Transfer,
  textIn,
  withKey,
} from '../protocol/index.ts';
import {
  CODES,
  type Doc,
  decodeDocument,
  doc,
  extendedTextSteps,
  firstName,
  fromItemSteps,
  fromParsedItemSteps,
  isDoc,
  itemIdOf,
  type Literal,
  MongoError,
  parseExtendedSteps,
  toFileText,
  type Value,
} from './bson/index.ts';
import type { Collection } from './catalog/collection.ts';
import { collectionNameOf } from './catalog/namespace.ts';
import { Fields } from './fields.ts';
import type { Services } from './operation.ts';
import { isInsertResult } from './write/inserted-positions.ts';

/** Runs a command in the statement's database. A collection that `create` makes gets the throughput. */
export type RunCommand = (
  command: Doc,
  throughput?: Throughput,
) => Promise<{ readonly reply: Fields; readonly charge: number }>;

interface Row {
  readonly document: Doc;
  /** The remaining life of a stored item, which no field of its document shows. */
  readonly ttl?: number | undefined;
  outcome?: RowOutcome;
}

interface Page {
  readonly documents: Value[];
  readonly continuation: string | undefined;
}

const PAGE_SIZE = 1000;

export class DocumentTransfer implements ItemTransfer {
  charge = 0;
  readonly #services: Services;
  readonly #statement: Statement;
  readonly #runCommand: RunCommand;
  readonly #name: string;
  readonly #budget: WorkBudget;

  constructor(services: Services, statement: Statement, runCommand: RunCommand) {
    this.#services = services;
    this.#statement = statement;
    this.#runCommand = runCommand;
    this.#budget = new WorkBudget(services.scheduler);
    this.#name = collectionNameOf(statement.container);
  }

  get #collection(): Collection {
    const { database, container } = this.#statement;
    const collection = this.#services.catalog.findAny({ database, container });
    if (collection !== undefined) return collection;
    throw new StatementError(`${database}/${container} is not a MongoDB collection.`);
  }

  async #run(command: Record<string, Literal>, throughput?: Throughput): Promise<Fields> {
    const { reply, charge } = await this.#runCommand(doc(command), throughput);
    this.charge += charge;
    return reply;
  }

  describe(): JsonObject {
    if (this.#name === '') return {};
    const { options, indexes, shardKey, view } = this.#collection;
    const specs = indexes.map(({ spec }) => spec).filter((spec) => spec.get('name') !== '_id_');
    return {
      keyFields: [...new Set(['_id', shardKey?.split('.')[0] ?? '_id'])],
      partitionKey: shardKey ?? null,
      isView: view !== undefined,
      settings: toFileText(doc({ options, indexes: specs })),
      parts: [
        ['options', toFileText(doc({ create: this.#name, ...Object.fromEntries(options) }))],
        ...specs.map((spec) => [
          `index ${spec.get('name')}`,
          toFileText(doc({ createIndexes: this.#name, indexes: [spec] })),
        ]),
      ],
    };
  }

  async create(definition: JsonObject, throughput: Throughput | undefined): Promise<void> {
    const { catalog } = this.#services;
    const { database, container } = this.#statement;
    if (container === '') return void (await catalog.createDatabase(database, throughput));
    if (catalog.findAny({ database, container }) !== undefined) return;
    const settings = new Fields('settings', finish(documentIn(textIn(definition, 'settings') ?? '{}')));
    const [options = new Map(), indexes = []] = [settings.document('options'), settings.documents('indexes')];
    const shardKey = textIn(definition, 'partitionKey');
    const collection = this.#name;
    if (options.size === 0) {
      const rate =
        throughput?.kind === 'autoscale'
          ? { autoScaleSettings: { maxThroughput: throughput.maxThroughput } }
          : { offerThroughput: throughput?.throughput };
      await this.#run({ customAction: 'CreateCollection', collection, shardKey, indexes, ...rate });
      return;
    }
    await this.#run({ create: collection, ...Object.fromEntries(options) }, throughput);
    if (shardKey !== undefined)
      await this.#run({ shardCollection: `${database}.${collection}`, key: new Map([[shardKey, 'hashed']]) });
    if (indexes.length > 0 && !options.has('viewOn')) await this.#run({ createIndexes: collection, indexes });
  }

  /** A page follows from its continuation alone, so a request that is repeated gets the same page. */
  async read() {
    const collection = this.#collection;
    const { documents, continuation } = await (collection.view
      ? this.#viewPage(collection)
      : this.#storedPage(collection));
    return { rows: await this.#budget.finish(extendedTextSteps(documents, toFileText)), continuation };
  }

  async #storedPage({ path }: Collection): Promise<Page> {
    const { continuation, transaction } = this.#statement;
    const page = await this.#services.engine.items.list({
      path,
      transaction,
      itemCountMax: PAGE_SIZE,
      ...(continuation !== undefined && { continuation }),
    });
    this.charge += page.charge;
    return { documents: await this.#budget.finish(documentsOf(page.rows)), continuation: page.continuation };
  }

  /** A view has no stored order. Its cursor serves while it stands where the continuation does. */
  async #viewPage({ name }: Collection): Promise<Page> {
    const [, id, count] = /^(\d{1,18})\+(\d{1,15})$/.exec(this.#statement.continuation ?? '0+0') ?? [];
    if (id === undefined) throw new StatementError('The continuation is not valid.');
    const [skip, batchSize] = [Number(count), PAGE_SIZE];
    const reopen = () => this.#run({ find: name, skip, batchSize });
    const reply = await (id === '0'
      ? reopen()
      : this.#run({ getMore: BigInt(id), collection: name, batchSize, afterCount: skip }).catch((error) => {
          if (error instanceof MongoError || error instanceof StatementError) return reopen();
          throw error;
        }));
    const cursor = reply.nested('cursor');
    const documents = cursor?.array('firstBatch') ?? cursor?.array('nextBatch') ?? [];
    const next = cursor?.count('id');
    return { documents, continuation: next ? `${next}+${skip + documents.length}` : undefined };
  }

  /** Every transaction has a retry record. An ordered insert also commits over several partitions. */
  isTransaction(result: string): boolean {
    return result !== '' && !isInsertResult(decodeDocument(Buffer.from(result, 'base64')));
  }

  /** An ordered insert commits many documents at once, so it is tried first. It stops at its first error. */
  async write({ rows: texts, keepsExisting, isStored }: Transfer): Promise<RowOutcome[]> {
    const collection = this.#collection;
    const rows = await this.#budget.finish(this.#rowsOf(texts, isStored));
    const open = () => rows.filter(({ outcome }) => outcome === undefined);
    await this.#insert(open(), true);
    if (keepsExisting) await this.#insert(open(), false);
    else await this.#replace(collection, open());
    if (collection.record.definition.defaultTtl !== undefined)
      await Promise.all(rows.map((row) => this.#setTtl(collection, row)));
    return rows.map((row) => {
      const outcome = row.outcome as RowOutcome;
      if (outcome.statusCode >= 300 && outcome.statusCode !== KEPT.statusCode) return outcome;
      const { partitionKey, id } = collection.keyOf(row.document);
      return withKey(outcome, { ...partitionKey }, id);
    });
  }

  *#rowsOf(texts: readonly string[], isStored: boolean): Steps<Row[]> {
    const rows: Row[] = [];
    for (const text of texts) {
      rows.push(yield* this.#rowOf(text, isStored));
      yield;
    }
    return rows;
  }

  *#rowOf(text: string, isStored: boolean): Steps<Row> {
    try {
      if (isStored) return yield* storedRow(text);
      const document = yield* documentIn(text);
      const stored = firstName(document) === 'id' && document.has('_id') ? yield* storedRow(text) : undefined;
      // `export --api nosql` writes the stored form, which begins with the id that `_id` maps to.
      if (stored && itemIdOf(stored.document.get('_id') ?? null) === document.get('id')) return stored;
      if (firstName(document) === '_id') return { document };
      const id = document.has('_id') ? (document.get('_id') as Value) : this.#services.newObjectId();
      return { document: new Map([['_id', id], ...document]) };
    } catch (error) {
      if (!(error instanceof MongoError || error instanceof SyntaxError)) throw error;
      return { document: new Map(), outcome: { statusCode: 400, message: error.message } };
    }
  }

  async #insert(rows: readonly Row[], ordered: boolean): Promise<void> {
    if (rows.length === 0) return;
    const documents = rows.map(({ document }) => document);
    const reply = await this.#run({ insert: this.#name, documents, ordered, bypassEmptyTsReplacement: true });
    const errors = errorsIn(reply);
    const [end = rows.length] = ordered ? errors.keys() : [];
    for (const [at, row] of rows.slice(0, end).entries()) row.outcome = errors.get(at) ?? CREATED;
  }

  async #replace(collection: Collection, rows: readonly Row[]): Promise<void> {
    if (rows.length === 0) return;
    const updates = rows.map(({ document }) => {
      const q = new Map([['_id', equalTo(document.get('_id'))]]);
      if (collection.shardKey) q.set(collection.shardKey, equalTo(collection.shardValueOf(document)));
      // In MongoDB, measurements can share an `_id`. Another one is refused, and replaces nothing.
      for (const field of [collection.timeSeries?.timeField, collection.timeSeries?.metaField])
        if (field !== undefined) q.set(field, equalTo(document.get(field)));
      return doc({ q, u: document, upsert: true });
    });
    const command = { update: this.#name, updates, ordered: false, bypassEmptyTsReplacement: true };
    const reply = await this.#run(command);
    const errors = errorsIn(reply);
    const created = new Set(reply.documents('upserted')?.map((one) => Number(one.get('index'))));
    for (const [at, row] of rows.entries())
      row.outcome = errors.get(at) ?? (created.has(at) ? CREATED : REPLACED);
  }

  async #setTtl(collection: Collection, { document, ttl, outcome }: Row): Promise<void> {
    if (ttl === undefined || (outcome !== CREATED && outcome !== REPLACED)) return;
    const { charge } = await this.#services.engine.items.modify(
      collection.target(collection.keyOf(document)),
      (current) => (current ? { kind: 'put', body: current.body, ttl } : { kind: 'keep' }),
    );
    this.charge += charge;
  }
}

/** The error that makes a client of the NoSQL API try again, or the given one. */
export function asTransient(error: MongoError): Error {
  const { codeName, message } = error;
  if (codeName === 'NotWritablePrimary') return new DatabaseError('WriteForbidden', message);
  if (codeName === 'TooManyRequests')
    return new DatabaseError('TooManyRequests', message, { retryAfterMs: retryAfterIn(message) });
  const isOutage = ['HostUnreachable', 'ShutdownInProgress', 'MaxTimeMSExpired'].includes(codeName);
  return isOutage ? new DatabaseError('ServiceUnavailable', message) : error;
}

function retryAfterIn(message: string): number {
  return Number(/RetryAfterMs=(\d+)/.exec(message)?.[1] ?? 0);
}

/** A plain value lets the statements of an update run side by side. */
function equalTo(value: Value = null): Value {
  return typeof value === 'object' && value !== null && (isDoc(value) || Object(value).type === 'regex')
    ? new Map([['$eq', value]])
    : value;
}

function* documentsOf(items: readonly (Buffer | string)[]): Steps<Doc[]> {
  const documents: Doc[] = [];
  for (const item of items) {
    documents.push(yield* fromItemSteps(typeof item === 'string' ? Buffer.from(item) : item));
    yield;
  }
  return documents;
}

function* documentIn(text: string): Steps<Doc> {
  const value = yield* parseExtendedSteps(text);
  if (isDoc(value)) return value;
  throw new MongoError('BadValue', 'A document is a JSON object.');
}

function* storedRow(text: string): Steps<Row> {
  const item: JsonObject = Object(JSON.parse(text));
  if (typeof item.id !== 'string') return { document: yield* documentIn(text) };
  return { document: yield* fromParsedItemSteps(item), ttl: ownTtl(item) };
}

/** By the position of their statement, in order. */
function errorsIn(reply: Fields): Map<number, RowOutcome> {
  const outcomeOf = (error: Doc): RowOutcome => {
    const [code, message] = [error.get('code'), String(error.get('errmsg'))];
    if (code === CODES.DuplicateKey && / index: _id_( |$)/.test(message)) return { ...KEPT, message };
    if (code === CODES.TooManyRequests)
      return { statusCode: 429, retryAfterMilliseconds: retryAfterIn(message) };
    const isOutage = code === CODES.NotWritablePrimary || code === CODES.ShutdownInProgress;
    return { statusCode: isOutage ? 503 : 400, message };
  };
  return new Map(reply.documents('writeErrors')?.map((one) => [Number(one.get('index')), outcomeOf(one)]));
}
