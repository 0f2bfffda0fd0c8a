/** A fake engine with one container, for the tests of the NoSQL API's wire format. */
import type { AccountState } from '../../src/account/index.ts';
import type { JsonObject } from '../../src/base/index.ts';
import type {
  BatchOperationResult,
  BatchRequest,
  BatchResult,
  FeedScope,
  ItemResult,
  Items,
  ItemTarget,
  Resources,
  ResultHead,
} from '../../src/engine/index.ts';
import { DatabaseError, type ErrorCode } from '../../src/errors/index.ts';

export const CONTAINER_RID = 'kdY4AIn8g54=';

/** A failure at a partition, with the position that real ones carry. */
class PlacedError extends DatabaseError {
  readonly head: ResultHead;
  constructor(code: ErrorCode, message: string, head: ResultHead) {
    super(code, message);
    this.head = head;
  }
}

export class OneContainer implements Items {
  readonly stored = new Map<string, { body: Buffer; etag: string }>();
  readonly scopes: FeedScope[] = [];
  readonly batches: BatchRequest[] = [];
  lsn = 0;
  /** See change-feed-handler.test.ts. */
  changes = () => Promise.reject(new DatabaseError('BadRequest', 'Nobody follows this container.'));

  #head(charge: number): ResultHead {
    return {
      containerRid: CONTAINER_RID,
      containerPath: 'dbs/d/colls/c',
      rangeId: '0',
      sessionToken: `0:1#${this.lsn}#1=${this.lsn}`,
      lsn: this.lsn,
      basedOn: this.lsn,
      charge,
    };
  }

  #store(key: string, body: Buffer, status: 200 | 201): ItemResult {
    this.lsn++;
    const item = { body, etag: `"${this.lsn}"` };
    this.stored.set(key, item);
    return { ...this.#head(4.95), status, ...item };
  }

  #find({ partitionKey, id }: ItemTarget): { body: Buffer; etag: string } {
    const item = this.stored.get(keyOf(partitionKey, id));
    if (item === undefined) throw new PlacedError('NotFound', 'Entity does not exist.', this.#head(1));
    return item;
  }

  #findMatching(target: ItemTarget): { body: Buffer; etag: string } {
    const item = this.#find(target);
    if (target.ifMatch !== undefined && target.ifMatch !== item.etag) {
      throw new PlacedError('PreconditionFailed', 'The etag differs.', this.#head(1));
    }
    return item;
  }

  async create({
    partitionKey,
    body,
  }: {
    partitionKey: ItemTarget['partitionKey'];
    body: Buffer;
  }): Promise<ItemResult> {
    const key = keyOf(partitionKey, idOf(body));
    if (this.stored.has(key)) throw new PlacedError('Conflict', 'Entity exists.', this.#head(1));
    return this.#store(key, body, 201);
  }

  async upsert({
    partitionKey,
    body,
  }: {
    partitionKey: ItemTarget['partitionKey'];
    body: Buffer;
  }): Promise<ItemResult> {
    const key = keyOf(partitionKey, idOf(body));
    return this.#store(key, body, this.stored.has(key) ? 200 : 201);
  }

  async replace(target: ItemTarget, body: Buffer): Promise<ItemResult> {
    this.#findMatching(target);
    return this.#store(keyOf(target.partitionKey, target.id), body, 200);
  }

  patch(target: ItemTarget, body: Buffer): Promise<ItemResult> {
    return this.replace(target, Buffer.from(`{"id":${JSON.stringify(target.id)},"patch":${body}}`));
  }

  async delete(target: ItemTarget): Promise<ItemResult> {
    this.#findMatching(target);
    this.stored.delete(keyOf(target.partitionKey, target.id));
    this.lsn++;
    return { ...this.#head(4.95), status: 204, etag: undefined, body: undefined };
  }

  read(target: ItemTarget): ItemResult {
    const { body, etag } = this.#find(target);
    if (target.ifNoneMatch === etag) return { ...this.#head(1), status: 304, etag, body: undefined };
    return { ...this.#head(1), status: 200, etag, body };
  }

  /** Commits unless an operation is a delete. */
  async batch(request: BatchRequest): Promise<BatchResult> {
    this.batches.push(request);
    const failing = request.operations.findIndex(({ kind }) => kind === 'delete');
    const results = request.operations.map((_, place): BatchOperationResult => {
      if (failing < 0)
        return { status: 201, charge: 5, etag: '"e"', body: Buffer.from(`{"place":${place}}`) };
      return place === failing ? { error: new DatabaseError('NotFound', 'Gone.') } : 'failed dependency';
    });
    return { ...this.#head(9), isCommitted: failing < 0, results };
  }

  async list(scope: FeedScope) {
    this.scopes.push(scope);
    const rows = [...this.stored.values()].map(({ body }) => body);
    return { ...this.#head(2.29), rows, continuation: 'next', metrics: undefined };
  }

  async query(request: FeedScope) {
    const metrics = {
      ...{ totalMs: 1.234, compileMs: 0.2, indexLookupMs: 0, documentLoadMs: 0, userFunctionMs: 1.5 },
      retrievedCount: 3,
      retrievedBytes: 99,
      outputCount: 1,
      outputBytes: 33,
      indexHitRatio: 1,
      explanation: {
        plan: { operator: 'index', path: '/a/?', isExact: true, estimate: { atLeast: 0, atMost: 9 } },
        steps: [{ kind: 'index scan' as const, path: '/a/?', calls: 1, entries: 3, bytes: 0, ms: 0.1 }],
        ...{ operators: [], usedIndexes: ['/a/?'], aggregatedIndexes: [] },
        usedComposites: [['/a ASC', '/b DESC']],
        missingIndexes: ['/"ü b"/?'],
        missingComposites: [['/a ASC', '/c ASC']],
      },
    };
    return { ...(await this.list(request)), continuation: undefined, metrics };
  }

  readonly bulk = deferAll;

  async deletePartitionKey(scope: FeedScope) {
    this.scopes.push(scope);
    return this.#head(10);
  }
}

function keyOf(partitionKey: ItemTarget['partitionKey'], id: string): string {
  // JSON has no undefined; the wire writes it as {}.
  return JSON.stringify([partitionKey?.map((component) => (component === undefined ? {} : component)), id]);
}

function idOf(body: Buffer): string {
  return String((JSON.parse(body.toString()) as JsonObject).id);
}

/** Answers `Items.bulk` so that each operation of a bulk request runs alone. */
export const deferAll = async ({ writes }) => ({ results: writes.map(() => 'deferred') });

/** The parts of a container's record that route a key. */
export const LAYOUT = {
  definition: { partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 } },
  partitions: [{ id: '0', number: 2, range: { min: '', max: 'FF' } }],
};
export const CONTAINER = {
  id: 'c',
  _rid: CONTAINER_RID,
  _etag: '"c1"',
  indexingPolicy: { indexingMode: 'consistent' },
};
export const DATABASE = { id: 'd', _rid: 'kdY4AA==', _etag: '"d1"' };
export const RANGE = { id: '0', _rid: 'x', minInclusive: '', maxExclusive: 'FF', parents: [] };

export function resources(): Partial<Resources> {
  const database = (name: string) => {
    if (name !== 'd' && name !== 'kdY4AA==') throw new DatabaseError('NotFound', `No database '${name}'.`);
    return DATABASE;
  };
  const container = (path: { database: string; container: string }) => {
    database(path.database);
    if (path.container !== 'c') throw new DatabaseError('OwnerNotFound', 'Owner resource does not exist');
    return CONTAINER;
  };
  const offer = { id: 'AbC-', _rid: 'AbC-', _etag: '"o1"', content: { offerThroughput: 400 } };
  return {
    listDatabases: () =>
      Array.from({ length: 250 }, (_, n) => ({ id: `d${n}`, _rid: ridOf(n), _etag: '""' })),
    readDatabase: database,
    databaseRid: (name) => database(name)._rid,
    createDatabase: async (body, throughput) => ({
      ...DATABASE,
      ...body,
      given: (throughput ?? null) as never,
    }),
    deleteDatabase: async (name) => void database(name),
    listContainers: () => [CONTAINER],
    readContainer: container,
    createContainer: async (_database, body) => ({ ...CONTAINER, ...body }),
    replaceContainer: async (_path, body) => ({ ...CONTAINER, ...body }),
    deleteContainer: async (path) => void container(path),
    containerOf: (at) => ({ rid: container(at)._rid, ...LAYOUT }) as never,
    listPartitionKeyRanges: (path) => [{ ...RANGE, of: container(path).id }],
    usage: () => ({ indexPercent: 100, itemCount: 7, itemBytes: 5000 }),
    listOffers: () => [offer],
    readOffer: () => offer,
    replaceOffer: async (_rid, body) => body,
  };
}

function ridOf(n: number): string {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(n);
  return bytes.toString('base64').replaceAll('/', '-');
}

export const ACCOUNT = {
  databases: {},
  offers: {},
  id: 'orrery',
  handover: null,
  multipleWriteRegions: true,
  regions: [{ name: 'West US' }, { name: 'North Europe' }],
  consistency: { level: 'Session', stalenessOperations: 100, stalenessSeconds: 5 },
} as unknown as AccountState;
