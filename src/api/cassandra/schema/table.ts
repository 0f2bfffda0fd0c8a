/** Keyspaces and tables with their types resolved. */
import type { ContainerPath } from '../../../engine/index.ts';
import {
  derivedTokenColumns,
  GRACE_SECONDS,
  hasSpelledKeys,
  type KeyColumn,
  tokenAdder,
} from '../../../resource/index.ts';
import type { TypeSyntax } from '../cql/syntax.ts';
import { typeText } from '../cql/term-text.ts';
import { quoteName } from '../cql/tokens.ts';
import { refuse } from '../errors.ts';
import { type CqlType, hasDuration, nativeType, partOf, typeName } from '../types/cql-type.ts';
import { compareText } from '../types/values.ts';
import { DIMENSION_MAX } from '../types/vector.ts';
import type { StoredColumn, StoredKeyspace, StoredTable } from './stored.ts';

export interface Keyspace {
  readonly name: string;
  readonly stored: StoredKeyspace;
  readonly tables: Map<string, Table>;
  readonly isSystem?: boolean;
  /** Listed in `system_virtual_schema` instead of `system_schema`. */
  readonly isVirtual?: boolean;
}

export interface Column extends Readonly<Omit<StoredColumn, 'type'>> {
  readonly type: CqlType;
  readonly typeText: string;
  readonly isKey: boolean;
}

/** Even with `gc_grace_seconds = 0`, a tombstone must outlive an older write that is still in flight. */
const GRACE_SECONDS_MIN = 5;
/** Types that refer to each other could otherwise expand exponentially, or for ever. */
const TYPE_NODES_MAX = 1000;

/** Validates a type and looks up the user-defined types in it. */
export function resolveType(root: TypeSyntax, keyspace: Pick<Keyspace, 'name' | 'stored'>): CqlType {
  let nodes = 0;
  const resolve = (syntax: TypeSyntax, isFrozen: boolean): CqlType => {
    const { name, parts } = syntax;
    if (++nodes > TYPE_NODES_MAX)
      refuse(`Type ${typeText(root)} would create a circular reference or has over ${TYPE_NODES_MAX} parts`);
    if (name === 'frozen' && parts[0] !== undefined) {
      const inner = resolve(parts[0], true);
      return inner.scalar
        ? refuse('frozen<> is only allowed on collections, tuples, and user-defined types')
        : inner;
    }
    if (syntax.dimension !== undefined)
      return vectorType(resolve(parts[0] as TypeSyntax, true), syntax.dimension);
    if (parts.length > 0) {
      const isMultiCell = !isFrozen && name !== 'tuple';
      return checkParts(
        {
          kind: name as CqlType['kind'],
          isMultiCell,
          parts: parts.map((part) => resolve(part, !isMultiCell)),
        },
        syntax,
      );
    }
    return nativeType(name) ?? resolveUserType(syntax, isFrozen);
  };
  const resolveUserType = (syntax: TypeSyntax, isFrozen: boolean): CqlType => {
    const { name, keyspace: owner = keyspace.name } = syntax;
    if (owner !== keyspace.name)
      refuse(
        `Statement on keyspace ${keyspace.name} cannot refer to a user type in keyspace ${owner}; ` +
          'user types can only be used in the keyspace they are defined in',
      );
    const { fields } =
      keyspace.stored.types.find((type) => type.name === name) ?? refuse(`Unknown type ${owner}.${name}`);
    const udt = { keyspace: owner, name, fields: fields.map((field) => field.name) };
    return checkParts(
      { kind: 'udt', isMultiCell: !isFrozen, udt, parts: fields.map(({ type }) => resolve(type, isFrozen)) },
      syntax,
    );
  };
  return resolve(root, false);
}

function vectorType(element: CqlType, dimension: number): CqlType {
  if (!element.scalar || element.kind === 'counter')
    refuse('Vectors can only hold native types other than counter');
  if (dimension < 1 || dimension > DIMENSION_MAX) refuse(`A vector has 1 to ${DIMENSION_MAX} dimensions`);
  return { kind: 'vector', parts: [element], dimension };
}

function checkParts(type: CqlType, syntax: TypeSyntax): CqlType {
  for (const part of type.parts) {
    if (part.kind === 'counter')
      refuse(`Counters are not allowed inside collections, tuples or user types: ${typeText(syntax)}`);
    if (part.isMultiCell && type.udt)
      refuse(
        `Non-frozen UDTs with nested non-frozen ${part.udt ? 'UDTs' : 'collections'} are not supported ` +
          `in columns, and not allowed inside collections: ${typeText(syntax)}`,
      );
    if (part.isMultiCell)
      refuse(
        `Non-frozen ${part.udt ? 'UDTs' : 'collections'} are not allowed ` +
          `inside collections: ${typeText(syntax)}`,
      );
  }
  if ((type.kind === 'set' || type.kind === 'map') && hasDuration(partOf(type, 0)))
    refuse(
      `Durations are not allowed ${type.kind === 'set' ? 'inside sets' : 'as map keys'}: ${typeName(type)}`,
    );
  return type;
}

export class Table {
  readonly keyspace: Keyspace;
  readonly name: string;
  readonly stored: StoredTable;
  readonly path: ContainerPath;
  /** In the order of `SELECT *`. */
  readonly columns: readonly Column[];
  readonly partitionKey: readonly Column[];
  readonly clustering: readonly Column[];
  readonly primaryKey: readonly Column[];
  readonly hasCounters: boolean;
  readonly defaultTtl: number;
  /** How long tombstones are kept: `gc_grace_seconds`, but at least `GRACE_SECONDS_MIN`. */
  readonly graceSeconds: number;
  /**
   * Cassandra's tokens are `stored` in the rows of new tables, and `derived` from the keys of older ones.
   * A table for whose key none can be derived has Orrery's `own`. See `rows/ring.ts`.
   */
  readonly tokens: 'stored' | 'derived' | 'own';
  /** Set if the tokens are derived. It gives a stored row its `_token`. */
  readonly addToken: ((body: Buffer) => Buffer) | undefined;
  /** Set if the tokens are derived, from these columns. */
  readonly tokenColumns: readonly KeyColumn[] | undefined;
  /** Whether the rows of one partition can have different tokens; see `hasSpelledKeys`. */
  readonly hasSpelledKeys: boolean;

  /** Without `derivesTokens`, a table that stores no tokens has Orrery's own. */
  constructor(keyspace: Keyspace, name: string, stored: StoredTable, derivesTokens = false) {
    this.keyspace = keyspace;
    this.name = name;
    this.stored = stored;
    this.path = { database: keyspace.name, container: name };
    const ofKind = (kind: Column['kind'], isKey: boolean): Column[] =>
      stored.columns
        .filter((column) => column.kind === kind)
        .map((column) => ({
          ...column,
          isKey,
          type: resolveType(column.type, keyspace),
          typeText: typeText(column.type),
        }))
        .sort((a, b) => (isKey ? 0 : compareText(a.name, b.name)));
    this.partitionKey = ofKind('partition_key', true);
    this.clustering = ofKind('clustering', true);
    this.primaryKey = [...this.partitionKey, ...this.clustering];
    this.columns = [...this.primaryKey, ...ofKind('static', false), ...ofKind('regular', false)];
    this.hasCounters = this.columns.some(({ type }) => type.kind === 'counter');
    const { default_time_to_live: ttl = 0, gc_grace_seconds: grace = GRACE_SECONDS } = stored.options;
    this.defaultTtl = Number(ttl);
    this.graceSeconds = Math.max(GRACE_SECONDS_MIN, Number(grace));
    const tokenColumns = derivesTokens ? derivedTokenColumns(stored, keyspace.stored) : undefined;
    this.tokenColumns = tokenColumns;
    this.hasSpelledKeys = hasSpelledKeys(tokenColumns ?? []);
    this.addToken = tokenColumns && tokenAdder(tokenColumns);
    this.tokens = stored.hasTokenIndex ? 'stored' : tokenColumns ? 'derived' : 'own';
  }

  /**
   * The time with which expiries are compared, in Unix seconds. It stands still while TTL is switched off.
   */
  expiryTime(nowSeconds: number): number {
    return this.stored.ttlDisabledAt ?? nowSeconds;
  }

  column(name: string): Column {
    return this.columns.find((column) => column.name === name) ?? refuse(`Undefined column name ${name}`);
  }
}

export function namesOf(columns: readonly { readonly name: string }[]): string {
  return columns.map(({ name }) => quoteName(name)).join(', ');
}
