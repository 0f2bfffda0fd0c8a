/** The CSV of Amazon Neptune's loader, in its formats for Gremlin and for openCypher. */
import type { Json } from '../../../base/index.ts';
import { CommandError } from '../../terminal.ts';
import { type GraphOptions, GraphRows, graphValue } from '../graph-rows.ts';
import type { CellReader, CsvDialect } from './csv-dialect.ts';

interface Column {
  /** What a system column gives: `id`, `label`, `from` or `to`. */
  readonly role?: string;
  /** The property that the column gives; empty for none. */
  readonly name: string;
  /** openCypher's ids are unique only in their id space. */
  readonly prefix?: string;
  readonly read: CellReader;
}

const GREMLIN_SYSTEM = /^~(id|label|from|to)$/i;
const CYPHER_SYSTEM = /^(.*):(ID|START_ID|END_ID|LABEL|TYPE)(?:\((.+)\))?$/;
const CYPHER_ROLES: Readonly<Record<string, string>> = { ID: 'id', START_ID: 'from', END_ID: 'to' };
const TYPED = /^(.+)(?<!\\):\s*(\w+)(?:\((?:single|set)\))?(\[\])?$/i;
const TYPES =
  /^(bool(ean)?|byte|short|int|long|float|double|string|char|(local)?(date(time)?|time)|duration|point)$/;

export function hasNeptuneHeadings(names: readonly string[]): boolean {
  const has = (pattern: RegExp) => names.some((name) => pattern.test(name));
  return has(/^~(id|from)$/i) || has(/^:(START_)?ID(\(.+\))?$/) || (has(/:ID(\(.+\))?$/) && has(/^:LABEL$/));
}

/** @throws CommandError for a heading with an unknown type. */
export function neptuneDialect(names: readonly string[], options: GraphOptions): CsvDialect {
  const columns = new Map(names.map((name) => [name, columnOf(name)]));
  const isEdge = [...columns.values()].some(({ role }) => role === 'from' || role === 'to');
  const graph = new GraphRows(options);
  return {
    maker: 'Neptune',
    api: 'gremlin',
    readers: Array.from(columns.values(), ({ read }) => read),
    textOf(entries) {
      const system: Record<string, string> = {};
      const properties: [string, Json][] = [];
      for (const [heading, value] of entries) {
        const { role, name, prefix = '' } = columns.get(heading) as Column;
        if (role !== undefined) system[role] = prefix + String(value);
        if (name !== '') properties.push([name, value]);
      }
      // Neptune's own Gremlin shows several labels in this way.
      const element = { id: system.id, label: system.label?.replaceAll(';', '::'), properties };
      return isEdge ? graph.edge(element, system.from, system.to) : graph.vertex(element);
    },
  };
}

function columnOf(heading: string): Column {
  const asText: CellReader = ({ text }) => text || undefined;
  if (GREMLIN_SYSTEM.test(heading)) return { role: heading.slice(1).toLowerCase(), name: '', read: asText };
  const [, property = '', word, space] = CYPHER_SYSTEM.exec(heading) ?? [];
  if (word !== undefined)
    return {
      role: CYPHER_ROLES[word] ?? 'label',
      name: property,
      prefix: space ? `${space}:` : '',
      read: asText,
    };
  const [, name = heading, spelled = 'string', brackets] = TYPED.exec(heading) ?? [];
  const type = spelled.toLowerCase();
  if (!TYPES.test(type)) throw new CommandError(`the heading '${heading}' names no type of Neptune's CSV`);
  const read: CellReader = ({ text, isQuoted }) => {
    if (text === '') return isQuoted && type === 'string' && !brackets ? '' : undefined;
    if (!brackets) return graphValue(text, type);
    return text.split(/(?<!\\);/).map((part) => graphValue(part.replaceAll('\\;', ';'), type));
  };
  return { name: name.replaceAll('\\:', ':'), read };
}
