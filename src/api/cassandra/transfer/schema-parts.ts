/** A table's schema in parts, each with the CQL that adds it, so that a copy can follow `ALTER`. */

import { typeText } from '../cql/term-text.ts';
import { quoteName } from '../cql/tokens.ts';
import type { Column, Table } from '../schema/table.ts';
import { containsType } from '../types/cql-type.ts';

/** The options that take effect, with their defaults. */
const OPTIONS = { default_time_to_live: '0', gc_grace_seconds: '864000' };

export function columnDefinition({ name, typeText: type, kind }: Column): string {
  return `${quoteName(name)} ${type}${kind === 'static' ? ' static' : ''}`;
}

/** `described` has the rows of DESCRIBE for the keyspace's types and for the table. */
export function schemaParts(table: Table, described: readonly string[][]): [string, string][] {
  const { keyspace, columns, stored } = table;
  const alter = `ALTER TABLE ${quoteName(table.name)}`;
  const used = keyspace.stored.types.filter(({ name }) =>
    columns.some(({ type }) => containsType(type, ({ udt }) => udt?.name === name)),
  );
  const isWanted = ([, kind, name]: string[]) =>
    kind === 'type' && used.some((type) => quoteName(type.name) === name);
  const partOf = ([, kind, name, text = '']: string[]): [string, string] => [`${kind} ${name}`, text];
  return [
    ...described.filter(isWanted).map(partOf),
    ...used.flatMap(({ name: owner, fields }) =>
      fields.map(({ name, type }): [string, string] => [
        `field ${owner}.${name}`,
        `ALTER TYPE ${quoteName(owner)} ADD ${quoteName(name)} ${typeText(type)}`,
      ]),
    ),
    ...columns.map((column): [string, string] => [
      `column ${column.name}`,
      `${alter} ADD ${columnDefinition(column)}`,
    ]),
    ...described.filter(([, kind]) => kind === 'index').map(partOf),
    ...Object.entries(OPTIONS).map(([name, initial]): [string, string] => {
      const setting = `${name} = ${stored.options[name] ?? initial}`;
      return [`setting ${setting}`, `${alter} WITH ${setting}`];
    }),
  ];
}
