/**
 * The cells in which two versions of a Cassandra row differ. A collection or user-defined value that is not
 * frozen has a cell for each element, with a write time and an expiry of its own.
 */
import { type Item, isItem } from '../api/json.ts';
import { cqlName } from './catalog-actions.ts';
import { originsOf } from './list-origins.ts';

export interface Column {
  name: string;
  /** As `system_schema` spells it. */
  type: string;
  kind: 'partition_key' | 'clustering' | 'static' | 'regular';
}

export interface Change {
  column: Column;
  assignment: string;
  /** The cell whose value this replaces: the one at `index` among those of `selector`. */
  old?: { selector: string; index: number };
}

export const cqlText = (text: string) => `'${text.replaceAll("'", "''")}'`;
export const jsonText = (value: unknown) => cqlText(JSON.stringify(value ?? null));

/** In CQL's JSON, a name with capitals has quotes. */
export const jsonName = (name: string) => (name === name.toLowerCase() ? name : `"${name}"`);
export const valueIn = (row: Item, { name }: Column) => row[jsonName(name)];

/** Drivers can write a value of no bytes to any native `type`. It shows as "", which `fromJson` refuses. */
export function termOf(value: unknown, type = ''): string {
  return value === '' && /^(?!blob$)[a-z]+$/.test(type)
    ? `blobAs${type}(0x)`
    : `fromJson(${jsonText(value)})`;
}

const isSame = (a: unknown, b: unknown) => jsonText(a) === jsonText(b);
type Edit = Omit<Change, 'column'>;

function setEdits(name: string, old: unknown[], edited: unknown[]): Edit[] {
  const edit = (operator: string, members: unknown[], others: unknown[]) => {
    const known = new Set(others.map(jsonText));
    const rest = members.filter((member) => !known.has(jsonText(member)));
    return rest.length > 0 ? [{ assignment: `${name} = ${name} ${operator} ${termOf(rest)}` }] : [];
  };
  return [...edit('-', old, edited), ...edit('+', edited, old)];
}

/** Each index in a batch refers to the list as it was before the batch. */
function listEdits(name: string, old: unknown[], edited: unknown[]): Edit[] {
  const origins = originsOf(old, edited);
  return Array.from({ length: Math.max(old.length, edited.length) }).flatMap((_, at) => {
    if (at < old.length && at < edited.length && isSame(old[at], edited[at])) return [];
    const index = origins[at];
    return {
      assignment:
        at < old.length
          ? `${name}[${at}] = ${termOf(edited[at])}`
          : `${name} = ${name} + ${termOf([edited[at]])}`,
      old: index === undefined ? undefined : { selector: name, index },
    };
  });
}

/** For a map or a user-defined value. */
function memberEdits(old: Item, edited: Item, selectorOf: (member: string) => string): Edit[] {
  const [before, after] = [new Map(Object.entries(old)), new Map(Object.entries(edited))];
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter((member) => !isSame(before.get(member), after.get(member)))
    .map((member) => ({
      assignment: `${selectorOf(member)} = ${termOf(after.get(member))}`,
      old: (before.get(member) ?? null) === null ? undefined : { selector: selectorOf(member), index: 0 },
    }));
}

function editsOf({ name: plainName, type }: Column, old: unknown, edited: unknown): Edit[] {
  const name = cqlName(plainName);
  if (type === 'counter') {
    if (!/^-?\d+$/.test(JSON.stringify(edited)))
      throw new Error(`The counter ${plainName} needs an integer.`);
    const increment = BigInt(JSON.stringify(edited)) - BigInt(JSON.stringify(old ?? 0));
    return [{ assignment: `${name} = ${name} + ${increment}` }];
  }
  if (Array.isArray(old) && Array.isArray(edited)) {
    if (type.startsWith('set<')) return setEdits(name, old, edited);
    if (type.startsWith('list<')) return listEdits(name, old, edited);
  }
  if (isItem(old) && isItem(edited) && !type.startsWith('frozen<')) {
    const fieldOf = (member: string) => cqlName(/^"(.*)"$/s.exec(member)?.[1] ?? member.toLowerCase());
    return memberEdits(old, edited, (member) =>
      type.startsWith('map<') ? `${name}[${termOf(member)}]` : `${name}.${fieldOf(member)}`,
    );
  }
  // The time of a whole value is that of its column.
  return [{ assignment: `${name} = ${termOf(edited)}` }];
}

export function changesOf(column: Column, base: Item, row: Item): Change[] {
  const [old = null, edited = null] = [valueIn(base, column), valueIn(row, column)];
  return isSame(old, edited) ? [] : editsOf(column, old, edited).map((edit) => ({ column, ...edit }));
}
