/** Values as the cells of cqlsh's `COPY`: plain text for native types, and CQL literals for the others. */
import type { Json } from '../../../base/index.ts';
import { quoteString } from '../cql/tokens.ts';
import { refuse } from '../errors.ts';
import { type CqlType, isSequence, partOf, typeName } from '../types/cql-type.ts';
import { collectionOf, type Entry, formatValue, parseValue } from '../types/values.ts';

const BRACKETS: Partial<Record<CqlType['kind'], string>> = { list: '[]', vector: '[]', tuple: '()' };
const QUOTED = ['ascii', 'text', 'inet', 'timestamp', 'date', 'time'];
const STRING = /'[^']*(?:''[^']*)*'|"[^"\\]*(?:\\.[^"\\]*)*"/y;
/** A bare time or address has colons. Only one before a space ends the key of a map. */
const BARE = { key: /(?:[^,:\])}]|:(?=[\da-f:]))*/y, name: /[^,:}]*/y, value: /[^,\])}]*/y };

export function cellText(type: CqlType, value: Json): string {
  if (value === '') return emptyText(type);
  if (type.kind === 'boolean') return value ? 'True' : 'False';
  if (type.kind === 'timestamp') return formatValue(type, value).replace(/Z$/, '+0000');
  if (type.scalar) return formatValue(type, value);
  const parts = (value as Json[]).map((part, index) => {
    if (type.udt) return `${type.udt.fields[index]}: ${literal(partOf(type, index), part)}`;
    if (type.kind !== 'map') return literal(partOf(type, isSequence(type) ? 0 : index), part);
    const { key, value: member } = part as Entry;
    return `${literal(partOf(type, 0), key)}: ${literal(partOf(type, 1), member)}`;
  });
  const [open, close] = BRACKETS[type.kind] ?? '{}';
  return open + parts.join(', ') + close;
}

/** CQL lets a value of any native type have zero bytes. */
function emptyText(type: CqlType): string {
  if (type.kind === 'text' || type.kind === 'ascii') return '';
  return refuse(
    `CSV cannot tell an empty ${typeName(type)} of zero bytes from null; export the table as JSON`,
  );
}

function literal(type: CqlType, value: Json): string {
  if (value === null) return '';
  return QUOTED.includes(type.kind) ? quoteString(cellText(type, value)) : cellText(type, value);
}

/** Reads a collection, tuple or user-defined value. Strings may also be quoted as in JSON. */
export function parseCell(root: CqlType, text: string): Json {
  let at = 0;
  const fail = (): never => refuse(`Unable to make ${typeName(root)} from '${text.slice(0, 100)}'`);
  const take = (pattern: RegExp): string | undefined => {
    while (text[at] === ' ') at++;
    pattern.lastIndex = at;
    const found = pattern.exec(text)?.[0];
    at += found?.length ?? 0;
    return found;
  };
  const word = (bare: RegExp): string | null => {
    const quoted = take(STRING);
    if (quoted?.[0] === '"') return JSON.parse(quoted);
    return (
      quoted?.slice(1, -1).replaceAll("''", "'") ??
      (take(bare)
        ?.trim()
        .replace(/^null$/i, '') ||
        null)
    );
  };
  const member = (type: CqlType, parts: Json[]): void => {
    if (type.udt) {
      const index = type.udt.fields.indexOf(word(BARE.name) ?? '');
      if (index < 0 || !take(/:/y)) fail();
      parts[index] = read(partOf(type, index), BARE.value);
    } else if (type.kind === 'map') {
      const keyType = partOf(type, 0);
      const key = read(keyType, QUOTED.includes(keyType.kind) ? BARE.key : BARE.name);
      parts.push({ key, value: take(/:/y) ? read(partOf(type, 1), BARE.value) : fail() });
    } else parts.push(read(type.parts[isSequence(type) ? 0 : parts.length] ?? fail(), BARE.value));
  };
  const read = (type: CqlType, bare: RegExp): Json => {
    if (type.scalar || !take(/[[({]/y)) {
      const token = word(bare);
      return token === null ? null : type.scalar ? parseValue(type, token) : fail();
    }
    const parts: Json[] = [];
    if (!take(/[\])}]/y)) {
      do member(type, parts);
      while (take(/,/y));
      if (!take(/[\])}]/y)) fail();
    }
    return isSequence(type) ? collectionOf(type, parts) : type.parts.map((_, index) => parts[index] ?? null);
  };
  const value = read(root, BARE.value);
  return text.slice(at).trim() === '' ? value : fail();
}
