import { createHash } from 'node:crypto';
import type { AccountState } from '../../../account/index.ts';
import type { QualifiedName } from '../cql/syntax.ts';
import { CqlError, refuse } from '../errors.ts';
import { uuidOf } from '../types/native.ts';
import type { StoredKeyspace, StoredTable } from './stored.ts';
import { STRICT_SYSTEM_KEYSPACES, SYSTEM_KEYSPACES } from './system-keyspaces.ts';
import { type Keyspace, Table } from './table.ts';

/** The strings of a schema change result or event: change, target, keyspace and, for some targets, name. */
export type SchemaChange = readonly string[];

/** A digest of each definition. The key is the JSON of `[target, keyspace, name]`. */
export type SchemaOutline = Readonly<Record<string, string>>;

/** A UUID that is derived from the text, so that every region computes the same one. */
export function uuidOfText(text: string): string {
  return uuidOf(createHash('md5').update(text).digest('hex'));
}

export const tableIdOf = ({ keyspace, name }: Table): string => uuidOfText(`${keyspace.name}.${name}`);

/** All keyspaces and tables as of one state of the account. */
export class Catalog {
  readonly account: AccountState;
  readonly keyspaces: Map<string, Keyspace>;
  readonly version: string;
  readonly isStrict: boolean;
  /** The JSON of each definition, under the keys of `SchemaOutline`. */
  readonly #definitions = new Map<string, string>();
  #outline: SchemaOutline | undefined;

  constructor(account: AccountState, isStrict = false) {
    this.account = account;
    this.isStrict = isStrict;
    this.keyspaces = new Map(isStrict ? STRICT_SYSTEM_KEYSPACES : SYSTEM_KEYSPACES);
    const byRid = new Map<string, Keyspace>();
    for (const { id: name, rid, model } of Object.values(account.databases)) {
      if (model?.api !== 'cassandra') continue;
      const stored = model.schema as unknown as StoredKeyspace;
      const keyspace = { name, stored, tables: new Map() };
      byRid.set(rid, keyspace);
      this.keyspaces.set(name, keyspace);
      this.#define(['KEYSPACE', name], [rid, stored.replication, stored.durableWrites]);
      for (const type of stored.types) this.#define(['TYPE', name, type.name], type);
    }
    for (const {
      databaseRid,
      rid,
      firstRid = rid,
      definition: { id, model },
    } of Object.values(account.containers)) {
      const keyspace = byRid.get(databaseRid);
      if (keyspace === undefined || model?.api !== 'cassandra') continue;
      try {
        const table = new Table(keyspace, id, model.schema as unknown as StoredTable, true);
        keyspace.tables.set(id, table);
        // When a table's tokens change, its prepared statements must be compiled again.
        const tokens = table.tokens === 'derived' ? [table.tokens] : [];
        this.#define(['TABLE', keyspace.name, id], [firstRid, model.schema, ...tokens]);
      } catch (error) {
        // DROP TYPE raced with CREATE TABLE. The table is hidden until its type is created again.
        if (!(error instanceof CqlError)) throw error;
      }
    }
    this.version = uuidOfText([...this.#definitions].sort().join());
  }

  get outline(): SchemaOutline {
    this.#outline ??= Object.fromEntries(
      [...this.#definitions].map(([key, text]) => [key, uuidOfText(text)]),
    );
    return this.#outline;
  }

  #define(target: string[], definition: unknown): void {
    this.#definitions.set(JSON.stringify(target), JSON.stringify(definition));
  }

  keyspace(name: string | undefined): Keyspace {
    return this.keyspaces.get(qualifyingKeyspace(name)) ?? refuse(`Keyspace '${name}' does not exist`);
  }

  table({ keyspace, name }: QualifiedName, current: string | undefined): Table {
    return this.keyspace(keyspace ?? current).tables.get(name) ?? refuse(`unconfigured table ${name}`);
  }

  changesSince(earlier: SchemaOutline): SchemaChange[] {
    const dropped = Object.keys(earlier).filter((target) => !this.#definitions.has(target));
    const changes = dropped.reverse().map((target) => ['DROPPED', ...JSON.parse(target)]);
    for (const [target, digest] of Object.entries(this.outline)) {
      const before = earlier[target];
      if (before !== digest)
        changes.push([before === undefined ? 'CREATED' : 'UPDATED', ...JSON.parse(target)]);
    }
    return changes;
  }
}

/** Refuses a name that neither the statement nor the connection puts in a keyspace. */
export function qualifyingKeyspace(name: string | undefined): string {
  return (
    name ?? refuse('No keyspace has been specified. USE a keyspace, or explicitly specify keyspace.tablename')
  );
}

export function checkModifiable(keyspace: string): void {
  if (SYSTEM_KEYSPACES.has(keyspace))
    throw new CqlError('unauthorized', `${keyspace} keyspace is not user-modifiable.`);
}

export function tableOfIndex({ tables }: Keyspace, name: string): Table | undefined {
  return [...tables.values()].find(({ stored }) => stored.indexes.some((index) => index.name === name));
}
