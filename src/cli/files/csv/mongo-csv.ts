/** What the CSV of `mongoexport`, `mongoimport` and Compass adds to plain CSV. */
import { isJsonObject, type Json, type JsonObject, stringifyJson } from '../../../base/index.ts';
import type { OtherApi } from '../item-ids.ts';
import { RowError } from '../text-file.ts';
import type { CellReader, CsvDialect } from './csv-dialect.ts';
import type { Cell } from './csv-records.ts';
import { spellsNested } from './csv-values.ts';
import { integerIn, TYPED_HEADING, typedReader } from './mongoimport-types.ts';

export const OBJECT_ID = /^ObjectId\("?([\da-f]{24})"?\)$/i;

/** Whether import takes the text for another type, after any apostrophes. An apostrophe marks it as text. */
export function needsTextMark(text: string, api: OtherApi | undefined): boolean {
  return spellsNested(text) || (api === 'mongo' && OBJECT_ID.test(text.replace(/^'+/, '')));
}

const HEX_ID = /^[\da-f]{24}$/;
const INDEXES = /(?<=.)(\[\d{1,5}\])+$/;
const ISO_TIME = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d{1,3})?(Z|[+-]\d\d:?\d\d)$/;

const integer = (text: string): Json => (integerIn(text, 32) ? Number(text) : { $numberLong: text });

/** Compass writes these types as bare text. A column has the first type that fits all its cells. */
const COMPASS_TYPES: readonly (readonly [fits: (text: string) => boolean, (text: string) => Json])[] = [
  [(text) => HEX_ID.test(text), ($oid) => ({ $oid })],
  [
    (text) => ISO_TIME.test(text) && !Number.isNaN(Date.parse(text)),
    (text) => ({ $date: new Date(text).toISOString() }),
  ],
  [(text) => integerIn(text, 64) === text, integer],
  [(text) => /^\$M(in|ax)Key$/.test(text), (text) => ({ [text.replace('M', 'm')]: 1 })],
];

/** The long that a cell of over 15 digits spells. `mongoimport` reads it so, where plain CSV has a code. */
export function longIn(text: string): Json | undefined {
  return /^-?[1-9]\d{15,18}$/.test(text) && integerIn(text, 64) ? { $numberLong: text } : undefined;
}

/** Whether the headings or the first row's `_id` show that the file is meant for MongoDB. */
export function isMongoCsv(names: readonly string[], first: readonly Cell[]): boolean {
  // NoSQL items have an `id`, and can have any other heading.
  if (names.some((name) => /^id$/i.test(name))) return false;
  const id = first[names.indexOf('_id')]?.text ?? '';
  return names.some((name) => TYPED_HEADING.test(name)) || OBJECT_ID.test(id) || HEX_ID.test(id);
}

/** `rows` makes a pass over the cells, in which `isQuoted` marks text. */
export function mongoDialect(names: readonly string[], rows: () => Iterable<readonly Cell[]>): CsvDialect {
  const paths = new Map(names.map((name) => [name, fieldPath(name)]));
  const textOf: CsvDialect['textOf'] = (entries) => {
    const document: JsonObject = Object.create(null);
    for (const [heading, value] of entries) place(document, paths.get(heading) ?? [heading], value);
    return stringifyJson(document);
  };
  if (names.some((name) => TYPED_HEADING.test(name)))
    return { maker: 'mongoimport', api: 'mongo', readers: names.map(typedReader), textOf };
  const [first = []] = rows();
  const id = first[names.indexOf('_id')];
  const isCompass =
    (id?.isQuoted === false && HEX_ID.test(id.text)) || [...paths.values()].some((path) => path.includes(0));
  if (!isCompass) return { api: 'mongo', readers: [], textOf };
  return { maker: 'Compass', api: 'mongo', readers: compassReaders(names, rows()), textOf };
}

function compassReaders(
  names: readonly string[],
  rows: Iterable<readonly Cell[]>,
): (CellReader | undefined)[] {
  let candidates = names.map(() => COMPASS_TYPES);
  let hasHexIds = false;
  const idAt = names.indexOf('_id');
  for (const cells of rows) {
    hasHexIds ||= cells[idAt]?.isQuoted === false && HEX_ID.test(cells[idAt].text);
    candidates = candidates.map((types, at) => {
      const { text = '', isQuoted = false } = cells[at] ?? {};
      return isQuoted ? [] : types.filter(([fits]) => text === '' || fits(text));
    });
  }
  return candidates.map(([type], at): CellReader | undefined => {
    // One id of another type must not change the ids of all other documents.
    const convert = type?.[1] ?? (at === idAt && hasHexIds ? anyId : undefined);
    return convert && (({ text }) => (text === '' ? undefined : convert(text)));
  });
}

function anyId(text: string): Json {
  return COMPASS_TYPES.find(([fits]) => fits(text))?.[1](text) ?? text;
}

/** The names and positions that a heading such as `lines[0].price` leads through. */
export function fieldPath(heading: string): (string | number)[] {
  const field = TYPED_HEADING.exec(heading)?.[1] ?? heading;
  const names = field.split('.');
  if (names.includes('')) return [field];
  return names.flatMap((name) => [
    name.replace(INDEXES, ''),
    ...(INDEXES.exec(name)?.[0].match(/\d+/g) ?? []).map(Number),
  ]);
}

function place(
  parent: JsonObject | Json[],
  [step = '', ...rest]: readonly (string | number)[],
  value: Json,
): void {
  const members = parent as Record<string | number, Json>;
  // Compass writes an empty cell for a null.
  while (Array.isArray(parent) && parent.length < Number(step)) parent.push(null);
  const isList = typeof rest[0] === 'number';
  if (rest.length === 0) members[step] = value;
  else if (!Object.hasOwn(parent, step) || (Array.isArray(parent) && members[step] === null))
    members[step] = isList ? [] : Object.create(null);
  if (rest.length === 0) return;
  const child = members[step];
  if (isList ? Array.isArray(child) : isJsonObject(child)) place(child as JsonObject | Json[], rest, value);
  else if (Array.isArray(parent)) throw new RowError('two columns give one element of an array');
  // Another column has given the field a value, so the rest of the heading stays one name.
  else members[step + rest.map((one) => (typeof one === 'number' ? `[${one}]` : `.${one}`)).join('')] = value;
}
