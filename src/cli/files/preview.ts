/** What `import --dry-run` and the console's upload show of a file. */
import { doubleOf, isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import type { CqlColumn } from './csv/cql-csv.ts';
import type { ItemRow, OtherApi } from './item-ids.ts';

export interface PreviewColumn {
  readonly name: string;
  /** How many items have a value of each type. */
  readonly types: Readonly<Record<string, number>>;
}

const ITEMS_SHOWN = 5;
const COLUMNS_MAX = 1000;

/** By the wrappers of Extended JSON. */
export const BSON_TYPES: ReadonlyMap<string | undefined, string> = new Map(
  Object.entries({
    $oid: 'objectId',
    $date: 'date',
    $numberInt: 'int',
    $numberLong: 'long',
    $numberDouble: 'double',
    $numberDecimal: 'decimal',
    $binary: 'binData',
    $uuid: 'binData',
    $regularExpression: 'regex',
    $timestamp: 'timestamp',
    $code: 'javascript',
    $symbol: 'symbol',
    $dbPointer: 'dbPointer',
    $minKey: 'minKey',
    $maxKey: 'maxKey',
    $undefined: 'undefined',
  }),
);

/** Such as `number`, or `number (9), string (1)`. */
export function typesText({ types }: PreviewColumn): string {
  const entries = Object.entries(types);
  return entries.map(([type, count]) => (entries.length === 1 ? type : `${type} (${count})`)).join(', ');
}

export function filledCount({ types }: PreviewColumn): number {
  return Object.values(types).reduce((sum, count) => sum + count, 0);
}

export class Preview {
  count = 0;
  /** The JSON texts of the first items. */
  readonly first: string[] = [];
  readonly #columns = new Map<string, Map<string, number>>();
  readonly #api: OtherApi | undefined;
  readonly #cqlTypes: ReadonlyMap<string, string>;

  constructor(api: OtherApi | undefined, cqlColumns: readonly CqlColumn[] = []) {
    this.#api = api;
    this.#cqlTypes = new Map(cqlColumns.map(({ member, type }) => [member, type]));
  }

  get columns(): PreviewColumn[] {
    return Array.from(this.#columns, ([name, types]) => ({ name, types: Object.fromEntries(types) }));
  }

  add({ item, text }: ItemRow): void {
    if (++this.count <= ITEMS_SHOWN) this.first.push(text);
    for (const [name, value] of Object.entries(this.#api === 'gremlin' ? flatElement(item) : item)) {
      if (this.#api === 'table' && /@(odata\.)?type$/.test(name)) continue;
      if (!this.#columns.has(name) && this.#columns.size === COLUMNS_MAX) continue;
      const types = this.#columns.get(name) ?? new Map<string, number>();
      const type = value === null ? 'null' : String(this.#declaredType(item, name, value) ?? jsonType(value));
      this.#columns.set(name, types.set(type, (types.get(type) ?? 0) + 1));
    }
  }

  #declaredType(item: JsonObject, name: string, value: Json): Json | undefined {
    if (this.#api === 'table') return item[`${name}@odata.type`] ?? item[`${name}@type`];
    if (this.#api === 'cassandra' || !isJsonObject(value)) return this.#cqlTypes.get(name);
    if (this.#api === 'mongo') return BSON_TYPES.get(Object.keys(value)[0]);
    if (this.#api !== 'gremlin' || value.value === undefined) return undefined;
    return typeof value.type === 'string' ? value.type.split(':')[0] : jsonType(value.value);
  }
}

/** A vertex or edge with its properties beside its id. */
export function flatElement({ properties, ...members }: JsonObject): JsonObject {
  return { ...members, ...(isJsonObject(properties) && properties) };
}

function jsonType(value: Json): string {
  if (Array.isArray(value)) return 'array';
  return doubleOf(value) === undefined ? typeof value : 'number';
}
