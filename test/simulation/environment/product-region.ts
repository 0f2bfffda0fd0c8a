import { type ContainerRecord, rangesOf } from '../../../src/account/index.ts';
import { assert } from '../../../src/base/index.ts';
import type { BatchOperation, ChangeRequest, ItemResult } from '../../../src/engine/index.ts';
import { DatabaseError } from '../../../src/errors/index.ts';
import { itemKey, Partition, withoutOthers } from '../../../src/partition/index.ts';
import type { Region } from '../../../src/region/index.ts';
import { type EpkRange, effectivePartitionKey } from '../../../src/resource/index.ts';
import { ANY_RANGE, type Cell } from '../checks/cells.ts';
import type { ClientTokens } from '../checks/client-tokens.ts';
import { dotOfEtag, nameOf } from '../checks/model-item.ts';
import { isList } from '../workloads/lists.ts';
import { patchBody } from '../workloads/patch-shapes.ts';
import type {
  ChangePage,
  ClientRequest,
  ClientResult,
  Conflict,
  InspectedPartition,
  ItemName,
  RegionUnderTest,
} from './region-under-test.ts';
import type { SimulatedStorage } from './simulated-storage.ts';

/** Small, so that answers have several pages. */
const PAGE_ITEMS = 2;
export const PATH = { database: 'd', container: 'c' };

interface PageRequest {
  readonly rangeId: string;
  /** The keys that it is for. */
  readonly range: EpkRange;
  readonly epkRange?: EpkRange;
  readonly continuation?: string;
}

/** As clients do: the same continuation goes to each range that has the keys, with bounds if any has more. */
function inPlaceOf(gone: PageRequest, container: ContainerRecord): PageRequest[] {
  const { min, max } = gone.range;
  const heirs = rangesOf(container).filter(({ range }) => range.min < max && min < range.max);
  const isWider = heirs.some(({ range }) => range.min < min || range.max > max);
  const confine = isWider ? { epkRange: gone.epkRange ?? gone.range } : {};
  return heirs.map(({ id, range }) => {
    const common = { min: range.min < min ? min : range.min, max: range.max > max ? max : range.max };
    return { ...gone, ...confine, rangeId: id, range: common };
  });
}

interface VersionRow {
  readonly current: { readonly id?: string; readonly pk?: string };
  readonly metadata: {
    readonly operationType: string;
    readonly id?: string;
    readonly partitionKey?: { readonly pk: string };
  };
}

/** A real region as the workloads and checkers see it. */
export class ProductRegion implements RegionUnderTest {
  readonly origin: number;
  readonly #region: Region;
  readonly #storage: SimulatedStorage;
  readonly #container: () => ContainerRecord;
  readonly #cells: readonly Cell[];
  readonly #tokens: ClientTokens;
  readonly #members: object;
  /** By partition key: hashing it for every look at an item would cost more than the request. */
  readonly #epks = new Map<string, string>();
  readonly #unmount: () => Promise<void>;

  constructor(parts: {
    readonly region: Region;
    readonly storage: SimulatedStorage;
    /** As it is now. */
    readonly container: () => ContainerRecord;
    readonly cells: readonly Cell[];
    readonly tokens: ClientTokens;
    /** What all bodies have. */
    readonly members: object;
    readonly unmount: () => Promise<void>;
  }) {
    this.origin = parts.region.origin;
    this.#region = parts.region;
    this.#storage = parts.storage;
    this.#container = parts.container;
    this.#cells = parts.cells;
    this.#tokens = parts.tokens;
    this.#members = parts.members;
    this.#unmount = parts.unmount;
  }

  get items() {
    return this.#region.engine.items;
  }

  async call(request: ClientRequest): Promise<ClientResult> {
    const { cell } = this.#placeOf(request.item);
    const answer = await this.#answer(request, this.#tokens.sent(request, cell));
    const sessionToken = this.#tokens.kept(answer.sessionToken, cell, request);
    return { etag: answer.etag, body: answer.body?.toString('utf8'), sessionToken };
  }

  #answer(request: ClientRequest, sessionToken: string | undefined): ItemResult | Promise<ItemResult> {
    const { kind, item, ifMatch, level } = request;
    const { items } = this.#region.engine;
    const context = {
      path: PATH,
      partitionKey: [item.partitionKey],
      ...(ifMatch === undefined ? {} : { ifMatch }),
      ...(sessionToken === undefined ? {} : { sessionToken }),
      ...(level === undefined ? {} : { consistency: level }),
    };
    const body = () => bodyOf(request, this.#members);
    const target = { ...context, id: item.id };
    switch (kind) {
      case 'create':
        return items.create({ ...context, body: body() });
      case 'upsert':
        return items.upsert({ ...context, body: body() });
      case 'replace':
        return items.replace(target, body());
      case 'patch':
        return items.patch(target, patchBody(request));
      case 'delete':
        return items.delete(target);
      case 'read':
        return items.read(target);
    }
  }

  async batch(requests: readonly ClientRequest[]): Promise<ClientResult[]> {
    const operations = requests.map((request): BatchOperation => {
      const { kind, item } = request;
      if (kind === 'read') return { kind, id: item.id };
      if (kind === 'patch') return { kind, id: item.id, body: patchBody(request) };
      return { kind: 'upsert', body: bodyOf(request, this.#members) };
    });
    const [first] = requests;
    assert(first !== undefined, 'a batch has requests');
    const { cell } = this.#placeOf(first.item);
    const sessionToken = this.#tokens.sent(first, cell);
    const answer = await this.#region.engine.items.batch({
      path: PATH,
      partitionKey: [first.item.partitionKey],
      operations,
      ...(sessionToken === undefined ? {} : { sessionToken }),
    });
    const kept = this.#tokens.kept(answer.sessionToken, cell, first);
    return answer.results.map((result): ClientResult => {
      if (typeof result === 'object' && 'error' in result) throw result.error;
      // The error that all the others depend on is among the results.
      const { etag, body } = typeof result === 'object' ? result : { etag: undefined, body: undefined };
      return { etag, body: body?.toString('utf8'), sessionToken: kept };
    });
  }

  async find(value?: string): Promise<string[]> {
    const spec =
      value === undefined
        ? { query: 'SELECT * FROM c', parameters: [] }
        : { query: 'SELECT * FROM c WHERE c["value"] = @value', parameters: [{ name: '@value', value }] };
    const rows: string[] = [];
    const left: PageRequest[] = rangesOf(this.#container()).map(({ id, range }) => ({ rangeId: id, range }));
    for (let next = left.shift(); next !== undefined; next = left.shift()) {
      const { range, ...page } = next;
      try {
        const request = { path: PATH, spec, itemCountMax: PAGE_ITEMS, ...page };
        const { rows: more, continuation } = await this.#region.engine.items.query(request);
        rows.push(...more.map(String));
        if (continuation !== undefined) left.unshift({ ...next, continuation });
      } catch (error) {
        if (!(error instanceof DatabaseError) || error.code !== 'PartitionKeyRangeGone') throw error;
        left.unshift(...inPlaceOf(next, this.#container()));
      }
    }
    return rows;
  }

  async conflicts(): Promise<Conflict[]> {
    const entries = await this.#region.engine.conflicts.list(PATH, false, true);
    return entries.map(({ id, _etag: etag, content, operationType }) => {
      const { _etag: own } = JSON.parse(String(content)) as { readonly _etag?: unknown };
      assert(
        operationType === 'delete' || own === etag || dotOfEtag(String(own)).origin === 0,
        'an entry of the feed has the etag of the losing write, unless it is a merged item that is hidden',
      );
      return { id: String(id), name: nameOf(dotOfEtag(String(etag))) };
    });
  }

  async changes(
    mode: ChangeRequest['mode'],
    place: string | undefined,
    itemCountMax: number,
  ): Promise<ChangePage> {
    const first = { kind: mode === 'all' ? 'now' : 'beginning' } as const;
    const start = place === undefined ? first : ({ kind: 'etag', etag: place } as const);
    const answer = await this.#region.engine.items.changes({ path: PATH, mode, start, itemCountMax });
    const items = answer.rows.map((row) => this.#changeIn(mode, String(row)));
    return { items, place: answer.etag, isModified: answer.isModified };
  }

  #changeIn(mode: ChangeRequest['mode'], row: string): ChangePage['items'][number] {
    if (mode === 'latest') {
      const text = row.replace(/,"_lsn":\d+}$/, '}');
      const { pk: partitionKey, id } = JSON.parse(text) as { readonly pk: string; readonly id: string };
      return { key: this.locate({ partitionKey, id }).key, text };
    }
    const { current, metadata } = JSON.parse(row) as VersionRow;
    const isEnd = metadata.operationType === 'delete';
    const partitionKey = (isEnd ? metadata.partitionKey?.pk : current.pk) ?? '';
    const id = (isEnd ? metadata.id : current.id) ?? '';
    const text = isEnd ? undefined : row.slice('{"current":'.length, row.lastIndexOf(',"metadata":{'));
    return { key: this.locate({ partitionKey, id }).key, text };
  }

  settle(id: string): Promise<void> {
    return this.#region.engine.conflicts.delete(PATH, id);
  }

  partitionNumbers(): Iterable<number> {
    return this.#cells.map((cell) => cell.number);
  }

  partition(number: number): InspectedPartition | undefined {
    const cell = this.#cells.find((one) => one.number === number);
    const record = cell?.record(this.#container());
    if (cell === undefined || record === undefined) return undefined;
    // Until the region has split a range, the whole serves.
    const partition = [record.number, ...(record.ancestors ?? []).toReversed()]
      .map((one) => this.#region.partitions.get(one))
      .find((one) => one !== undefined);
    if (!(partition instanceof Partition)) return undefined;
    return {
      number,
      holds: (key) => cell.holds(key),
      vector: partition.vector,
      tail: () => partition.tail(),
      // A range tells of what is in it; what it was split from told more.
      read: async (fromLsn, bytesMax) => {
        const entries = await this.#storage.read(partition, fromLsn, bytesMax);
        return entries.map((bytes) => withoutOthers(bytes, (key) => cell.holds(key)));
      },
      lookup: (key) => {
        if (partition.isSuspended) throw partition.damage;
        return partition.lookup(key);
      },
      isQuiet: () =>
        !partition.isSuspended &&
        partition.applied.lsn === partition.durable.lsn &&
        !partition.rollback.isDue,
    };
  }

  locate(item: ItemName) {
    const { key, cell, record } = this.#placeOf(item);
    return { partition: cell.number, key, rangeId: record.number === cell.number ? record.id : ANY_RANGE };
  }

  #placeOf({ partitionKey, id }: ItemName) {
    const definition = this.#container().definition.partitionKey;
    const epk = this.#epks.get(partitionKey) ?? effectivePartitionKey(definition, [partitionKey]);
    this.#epks.set(partitionKey, epk);
    const key = itemKey(epk, id);
    const cell = this.#cells.find((one) => one.holds(key));
    const record = cell?.record(this.#container());
    if (cell === undefined || record === undefined) throw new RangeError(`no range holds ${epk}`);
    return { key, cell, record };
  }

  collect(): Promise<void> {
    return this.#region.collect();
  }

  async close(): Promise<void> {
    await this.#region.close();
    await this.#unmount();
  }
}

/** `members`: what all bodies of the world have. */
function bodyOf({ item, value, priority, ttl, unique }: ClientRequest, members: object): Buffer {
  const list = isList(item) ? { list: [] } : {};
  return Buffer.from(
    JSON.stringify({
      id: item.id,
      pk: item.partitionKey,
      value,
      priority,
      ttl,
      ...unique,
      ...list,
      ...members,
    }),
  );
}
