/** Makes the rows of a global secondary index agree with the items that its source has now. */
import { createHash } from 'node:crypto';
import type { ContainerRecord } from '../../account/index.ts';
import { doubleOf, type Json, type JsonObject, parseExact, stringifyJson } from '../../base/index.ts';
import type { Change, ContainerPath, EngineItems, Item } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  extractPartitionKey,
  type KeyComponent,
  ownTtl,
  type PartitionKey,
  RESTORED_TTL_PATH,
  SYSTEM_PROPERTIES,
  splitPath,
  ttlPathOf,
  ttlUntil,
  valueAt,
} from '../../resource/index.ts';
import { projectedPaths } from '../../sql/index.ts';

/** Names an item of the source. */
export interface SourceKey {
  readonly partitionKey: PartitionKey;
  readonly id: string;
}

export interface IndexRowsOptions {
  readonly items: EngineItems;
  readonly index: ContainerRecord;
  readonly source: ContainerRecord;
  /** Whether rows get, or may still have, the deadlines of their items. */
  readonly expiresRows: boolean;
  readonly warn: (message: string) => void;
}

const NOT_COPIED: readonly string[] = [...SYSTEM_PROPERTIES, 'id', '_id', '_sourceKey'];
const WRITES_AT_ONCE = 32;

export const parseItem = (text: Buffer | string): JsonObject => parseExact(text.toString()) as JsonObject;

/** A request of the builder. Rate limiting refuses it before those of clients. */
export function requestOn({ databaseRid, rid }: ContainerRecord): { path: ContainerPath; priority: 'Low' } {
  return { path: { database: databaseRid, container: rid }, priority: 'Low' };
}

export class IndexRows {
  readonly #options: IndexRowsOptions;
  readonly #paths: readonly string[][] | undefined;

  constructor(options: IndexRowsOptions) {
    this.#options = options;
    this.#paths = projectedPaths(options.index.definition.secondaryIndex?.query ?? '');
  }

  /** A definition that leaves out the partition key is valid, but puts all rows under one key. */
  warnOfMissingKey(): void {
    if (this.#paths === undefined) return;
    const { index, warn } = this.#options;
    const names = [...this.#paths.map((path) => path.at(-1)), ...NOT_COPIED];
    const missing = index.definition.partitionKey.paths.find((path) => !names.includes(splitPath(path)[0]));
    if (missing === undefined) return;
    const [name, key] = [index.definition.id, missing].map((text) => JSON.stringify(text));
    warn(`the rows of the global secondary index ${name} have no property for its partition key ${key}`);
  }

  keyOfItem(item: JsonObject): SourceKey {
    const { partitionKey } = this.#options.source.definition;
    return { partitionKey: extractPartitionKey(partitionKey, item), id: String(item.id) };
  }

  /** Undefined for a row that no builder has written. */
  keyOfRow({ id, _id, _sourceKey }: JsonObject): SourceKey | undefined {
    if (typeof _id !== 'string' || !Array.isArray(_sourceKey)) return undefined;
    const componentOf = (value: Json) =>
      typeof value === 'object' && value !== null ? doubleOf(value) : value;
    const key = { partitionKey: _sourceKey.map(componentOf) as KeyComponent[], id: _id };
    return rowIdOf(key) === id ? key : undefined;
  }

  /**
   * Gives each of these items its one row, or none if it is gone. It reads the rows before the items, and
   * writes only over what it has read, so a builder that was paused cannot undo a later one's work.
   * @throws DatabaseError if it has to be repeated.
   */
  async reconcile(keys: readonly SourceKey[]): Promise<void> {
    if (keys.length === 0) return;
    const { items, source } = this.#options;
    const byRowId = new Map(keys.map((key) => [rowIdOf(key), key]));
    const present = await this.#rowsWith([...byRowId.keys()]);
    const { rows } = await items.readMany({ ...requestOn(source), keys: [...byRowId.values()] });
    const found = new Map(rows.map(parseItem).map((item) => [rowIdOf(this.keyOfItem(item)), item]));
    const work = [...byRowId.keys()].map((id) => () => this.#settle(found.get(id), present.get(id) ?? []));
    for (let first = 0; first < work.length; first += WRITES_AT_ONCE) {
      const outcomes = await Promise.allSettled(
        work.slice(first, first + WRITES_AT_ONCE).map((run) => run()),
      );
      for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    }
  }

  remove(row: JsonObject): Promise<void> {
    return this.#write(row, row._etag, () => ({ kind: 'delete' }));
  }

  /** The rows by id. They may lie under any partition key. */
  async #rowsWith(values: readonly string[]): Promise<Map<Json | undefined, JsonObject[]>> {
    const { items, index } = this.#options;
    const found = new Map<Json | undefined, JsonObject[]>();
    const request = { ...requestOn(index), filter: { kind: 'in', path: ['id'], values } as const };
    let continuation: string | undefined;
    do {
      const page = await items.scan({ ...request, ...(continuation && { continuation }) });
      for (const row of page.rows.map(parseItem)) found.set(row.id, [...(found.get(row.id) ?? []), row]);
      continuation = page.continuation;
    } while (continuation !== undefined);
    return found;
  }

  #rowOf(item: JsonObject): JsonObject {
    const key = this.keyOfItem(item);
    const selected = this.#paths?.map((path) => [path.at(-1) as string, valueAt(item, path)] as const);
    const copied = (selected ?? Object.entries(item)).filter(
      ([name, value]) => value !== undefined && !NOT_COPIED.includes(name),
    );
    const own = { id: rowIdOf(key), _id: key.id, _sourceKey: storedKeyOf(key) };
    return { ...Object.fromEntries(copied), ...own } as JsonObject;
  }

  /** A row lasts to the end of its item's last second. A `ttl` among its copied properties must not count. */
  #ttlOf(item: JsonObject): number {
    const { definition } = this.#options.source;
    if (!this.#options.expiresRows || definition.defaultTtl === undefined) return -1;
    const seconds = ownTtl(item) ?? definition.defaultTtl;
    if (seconds === -1) return -1;
    const path = ttlPathOf(definition) ?? RESTORED_TTL_PATH;
    const start = path === RESTORED_TTL_PATH ? undefined : doubleOf(valueAt(item, splitPath(path)));
    return ttlUntil(Math.floor(start ?? Number(item._ts)) + seconds + 1);
  }

  /** Removes first, so that a query never finds an item under two keys in one region. */
  async #settle(item: JsonObject | undefined, present: readonly JsonObject[]): Promise<void> {
    const wanted = item && this.#rowOf(item);
    let same: JsonObject | undefined;
    for (const row of present) {
      if (wanted !== undefined && this.#haveSameKey(row, wanted)) same = row;
      else await this.remove(row);
    }
    if (item === undefined || wanted === undefined) return;
    const [text, ttl] = [textOf(wanted), this.#ttlOf(item)];
    const hasText = same !== undefined && textOf(same) === text;
    if (hasText && !this.#options.expiresRows) return;
    try {
      await this.#write(wanted, same?._etag, (current) =>
        hasText && (current?.ttl ?? -1) === ttl
          ? { kind: 'keep' }
          : { kind: 'put', ttl, body: Buffer.from(text) },
      );
    } catch (error) {
      if (!isUnstorable(error)) throw error;
      const { index, warn } = this.#options;
      const names = [index.definition.id, wanted._id].map((name) => JSON.stringify(name));
      warn(`the global secondary index ${names[0]} leaves out the item ${names[1]}: ${error.message}`);
      if (same !== undefined) await this.remove(same);
    }
  }

  #haveSameKey(a: JsonObject, b: JsonObject): boolean {
    const keyText = (row: JsonObject) => JSON.stringify(storedKeyOf({ partitionKey: this.#keyIn(row) }));
    try {
      return keyText(a) === keyText(b);
    } catch (error) {
      if (isUnstorable(error)) return false;
      throw error;
    }
  }

  #keyIn(row: JsonObject): PartitionKey {
    return extractPartitionKey(this.#options.index.definition.partitionKey, row);
  }

  async #write(
    row: JsonObject,
    etag: Json | undefined,
    decide: (current: Item | undefined) => Change,
  ): Promise<void> {
    const { items, index } = this.#options;
    const target = { ...requestOn(index), partitionKey: this.#keyIn(row), id: String(row.id) };
    await items.modify({ ...target, isForwardable: true, isIndexBuilder: true }, (current) => {
      if (current?.etag !== etag) throw new DatabaseError('PreconditionFailed', 'The row has changed.');
      return decide(current);
    });
  }
}

/** The row is too large, or its partition key too long. */
function isUnstorable(error: unknown): error is DatabaseError {
  return error instanceof DatabaseError && [400, 413].includes(error.kind.status);
}

function storedKeyOf({ partitionKey }: Pick<SourceKey, 'partitionKey'>): Json[] {
  return partitionKey.map((component) => (component === undefined ? {} : component));
}

/** Ids are unique only within a partition key of the source, so a row's id is a hash of both. */
function rowIdOf(key: SourceKey): string {
  const text = JSON.stringify([storedKeyOf(key), key.id]);
  return createHash('sha256').update(text).digest('hex').slice(0, 32);
}

function textOf(row: JsonObject): string {
  const system: readonly string[] = SYSTEM_PROPERTIES;
  return stringifyJson(Object.fromEntries(Object.entries(row).filter(([name]) => !system.includes(name))));
}
