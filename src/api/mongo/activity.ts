/** Tracks running commands and usage counters in a region, for `currentOp`, `serverStatus` and `top`. */
import type { ApiContext } from '../protocol/index.ts';
import type { Catalog } from './catalog/catalog.ts';
import type { Fields } from './fields.ts';
import { Profiler } from './profiler/profiler.ts';
import { isCollectionScan, type ReadWork } from './query/read-work.ts';
import { SessionUses } from './session/session-uses.ts';

/** What is counted of a command. */
interface Counted extends Fields {
  readonly services: Pick<ApiContext, 'runtime'> & { readonly catalog: Catalog };
  readonly database: string;
  readonly arrivedMs: number;
  readonly work: ReadWork;
}

interface Usage {
  /** Microseconds. */
  time: number;
  count: number;
}

/** MongoDB's kinds of operation. */
export type OperationKind = 'insert' | 'query' | 'update' | 'delete' | 'getmore' | 'command';
type UsageKind = OperationKind | 'readLock' | 'writeLock' | 'scan' | 'tailableScan';
export type CollectionUsage = Partial<Record<UsageKind, Usage>>;

const KINDS = new Map<string, OperationKind>([
  ['insert', 'insert'],
  ['find', 'query'],
  ['update', 'update'],
  ['delete', 'delete'],
  ['getMore', 'getmore'],
]);
const STATEMENTS: Partial<Record<OperationKind, string>> = {
  insert: 'documents',
  update: 'updates',
  delete: 'deletes',
};
const OPID_MAX = 2 ** 31 - 1;

export function kindOf({ name }: Fields): OperationKind {
  return KINDS.get(name) ?? 'command';
}

/** The collection that a command reads or writes, if it names one. */
export function collectionOf({ name, body }: Fields): string | undefined {
  const collection = body.get(name === 'getMore' ? 'collection' : name);
  return typeof collection === 'string' && name !== 'customAction' ? collection : undefined;
}

export class Activity<Operation extends Counted> {
  /** The commands under way, by their ids. */
  readonly running = new Map<number, { readonly operation: Operation; readonly isWrite: boolean }>();
  readonly counters = { insert: 0, query: 0, update: 0, delete: 0, getmore: 0, command: 0 };
  readonly network = { bytesIn: 0, bytesOut: 0, numRequests: 0 };
  /** By container rid. */
  readonly usages = new Map<string, CollectionUsage>();
  readonly profiler = new Profiler();
  readonly sessions = new SessionUses();
  #lastId: number;

  /** Regions and nodes start at different ids, so that a `killOp` sent to the wrong one finds nothing. */
  constructor(lastId: number) {
    this.#lastId = lastId;
  }

  /** Counts and lists the operation. Returns its id, which is `wanted` if that is free. */
  begin(operation: Operation, isWrite: boolean, wanted?: number): number {
    const kind = kindOf(operation);
    const statements = operation.body.get(STATEMENTS[kind] ?? '');
    this.counters[kind] += Array.isArray(statements) ? statements.length : 1;
    return this.list(operation, isWrite, wanted);
  }

  /** As `begin`, for an operation that another region counts. */
  list(operation: Operation, isWrite: boolean, wanted?: number): number {
    let id = wanted;
    while (id === undefined || this.running.has(id)) {
      this.#lastId = (this.#lastId % OPID_MAX) + 1;
      id = this.#lastId;
    }
    this.running.set(id, { operation, isWrite });
    return id;
  }

  forgetDropped({ catalog }: Counted['services']): void {
    for (const rid of this.usages.keys()) if (catalog.byRid(rid) === undefined) this.usages.delete(rid);
  }

  end(id: number): void {
    const ended = this.running.get(id);
    if (ended === undefined) return;
    this.running.delete(id);
    const { services, database, arrivedMs, work, body } = ended.operation;
    const container = collectionOf(ended.operation);
    const rid = container && services.catalog.findAny({ database, container })?.record.rid;
    if (!rid) return;
    const time = (services.runtime.monotonicMs() - arrivedMs) * 1000;
    const usage = this.usages.get(rid) ?? {};
    this.usages.set(rid, usage);
    const kinds: UsageKind[] = [kindOf(ended.operation), ended.isWrite ? 'writeLock' : 'readLock'];
    if (work.queries.some((query) => query.collection?.record.rid === rid && isCollectionScan(query)))
      kinds.push(body.get('tailable') === true ? 'tailableScan' : 'scan');
    for (const key of kinds) {
      usage[key] ??= { time: 0, count: 0 };
      usage[key].time += time;
      usage[key].count++;
    }
  }
}
