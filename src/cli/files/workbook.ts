/**
 * Reads one sheet of an .xlsx workbook as records, which then take the way of a CSV file's. Libraries read
 * the archive, its XML and its number formats. The small libraries for whole workbooks give a duration as a
 * date, from which its length cannot always be recovered.
 */
import { unzipSync } from 'fflate';
import { CommandError, messageOf } from '../terminal.ts';
import type { Cell, CsvRecord, RecordSource } from './csv/csv-records.ts';
import type { FindingOptions } from './findings.ts';
import { bytesInMemory, type FileBytes, TextFile } from './text-file.ts';
import { builtInFormat, numberReader, plainNumber, shortDate } from './workbook-numbers.ts';
import { childNamed, type XmlElement, xmlElements } from './xml-elements.ts';

export interface SheetOptions extends FindingOptions {
  /** The sheet's name; the first visible one that has cells unless given. */
  readonly sheet?: string | undefined;
  readonly isSeed?: boolean | undefined;
  readonly note: (message: string) => void;
}

interface Sheet {
  readonly name: string;
  readonly part: string;
  readonly isHidden: boolean;
}

const EMPTY: Cell = { text: '', isQuoted: false };
const PART_BYTES_MAX = 2 ** 30;

/** The sheet is held in memory. @throws CommandError */
export function readSheet(
  file: FileBytes,
  { sheet: wanted, isSeed, note, found }: SheetOptions,
): RecordSource {
  const book = new Workbook(file);
  const filled = book.sheets.filter((sheet) => !book.records(sheet).next().done);
  const namesOf = (sheets: Sheet[]) => sheets.map(({ name }) => `'${name}'`).join(', ');
  const visible = filled.filter(({ isHidden }) => !isHidden);
  const chosen =
    wanted === undefined ? (visible[0] ?? filled[0]) : filled.find(({ name }) => name === wanted);
  if (chosen === undefined)
    throw new CommandError(
      filled.length === 0
        ? `${file.path} has no cells`
        : `--sheet names '${wanted}', but the sheets are ${namesOf(filled)}`,
    );
  found?.({ sheets: filled.map(({ name }) => name), sheet: chosen.name });
  const gaps = new Map<string, string>();
  const rows = [...book.records(chosen, (what, place) => gaps.set(what, gaps.get(what) ?? place))];
  const width = rows.reduce((widest, { cells }) => Math.max(widest, cells.length), 0);
  const hasColumns = (sheet: Sheet) => {
    for (const { cells } of book.records(sheet)) if (cells.length > 1) return true;
    return false;
  };
  const isOtherTable = (sheet: Sheet) => sheet !== chosen && hasColumns(sheet);
  const other = wanted === undefined && !isSeed ? visible.find(isOtherTable) : undefined;
  if (other !== undefined)
    throw new CommandError(
      `${file.path}: '${chosen.name}' is the first sheet, but '${other.name}' has a table; ` +
        'choose with --sheet',
    );
  if (wanted === undefined && filled.length > 1)
    note(`of the sheets ${namesOf(filled)}, only '${chosen.name}' is read; see --sheet`);
  for (const [what, place] of gaps) note(`cells with ${what} are left out, the first in ${place}`);
  function* records(): Generator<CsvRecord> {
    for (const { line, cells } of rows)
      yield { line, cells: Array.from({ length: width }, (_, at) => cells[at] ?? EMPTY) };
  }
  return { path: file.path, isSheet: true, records };
}

class Workbook {
  /** Without the sheets that hold only a chart. */
  readonly sheets: readonly Sheet[];
  readonly #path: string;
  readonly #archive: Uint8Array;
  readonly #strings: readonly string[];
  /** By the number of a cell's style. */
  readonly #numberReaders: readonly ((value: number) => Cell)[];

  constructor(file: FileBytes) {
    this.#path = file.path;
    this.#archive = new Uint8Array(file.read(0, file.size));
    if (new TextDecoder().decode(this.#archive.subarray(0, 100)).includes('opendocument'))
      throw new CommandError(`${file.path} is an OpenDocument file; save it as .xlsx or CSV`);
    const main = this.#relations('').find(({ type }) => type === 'officeDocument')?.part ?? 'xl/workbook.xml';
    if (main.endsWith('.bin'))
      throw new CommandError(`${file.path} is an .xlsb workbook; save it as .xlsx or CSV`);
    const [book] = this.#elements(main, 'workbook');
    if (book === undefined) throw this.#unreadable('unpack it, and import each file');
    const relations = this.#relations(main);
    const partOf = (wanted: string) =>
      relations.find(({ type }) => type === wanted)?.part ?? `xl/${wanted}.xml`;
    this.sheets = (childNamed(book, 'sheets')?.children ?? []).flatMap(({ attributes }) => {
      const [, id] = Object.entries(attributes).find(([name]) => name.endsWith(':id')) ?? [];
      const { type, part = '' } = relations.find((one) => one.id === id) ?? {};
      const { name = '', state = 'visible' } = attributes;
      return type === 'worksheet' ? { name, part, isHidden: state !== 'visible' } : [];
    });
    this.#strings = Array.from(this.#elements(partOf('sharedStrings'), 'si'), richText);
    const system = /^(1|true)$/.test(childNamed(book, 'workbookPr')?.attributes.date1904 ?? '') ? 1904 : 1900;
    const [styles] = this.#elements(partOf('styles'), 'styleSheet');
    const listed = (name: string) => childNamed(styles, name)?.children.map((one) => one.attributes) ?? [];
    const patterns = new Map(listed('numFmts').map(({ numFmtId, formatCode }) => [numFmtId, formatCode]));
    this.#numberReaders = listed('cellXfs').map(({ numFmtId }) =>
      numberReader(patterns.get(numFmtId) ?? builtInFormat(Number(numFmtId)), system),
    );
  }

  /** The rows that have content. `onGap` hears of each cell that shows no value. */
  *records(
    { part }: Sheet,
    onGap?: (what: string, place: string) => void,
  ): Generator<{ line: number; cells: Cell[] }> {
    let line = 0;
    for (const row of this.#elements(part, 'row')) {
      // The anchor of a control has an element of the same name.
      if (row.text.trim() !== '') continue;
      line = Number(row.attributes.r ?? line + 1);
      const cells: Cell[] = [];
      let column = -1;
      for (const element of row.children) {
        column = columnOf(element.attributes.r) ?? column + 1;
        const gap = gapOf(element);
        if (gap !== undefined) onGap?.(gap, element.attributes.r ?? `line ${line}`);
        const cell = gap === undefined ? this.#cellOf(element) : EMPTY;
        if (cell.text !== '') cells[column] = cell;
      }
      if (cells.length > 0) yield { line, cells };
    }
  }

  #cellOf(element: XmlElement): Cell {
    const { t: type = 'n', s: style = 0 } = element.attributes;
    const inline = childNamed(element, 'is');
    if (inline !== undefined) return { text: richText(inline), isQuoted: true };
    const value = childNamed(element, 'v')?.text ?? '';
    if (value === '') return EMPTY;
    if (type === 'b') return { text: String(/^(1|true)$/.test(value)), isQuoted: false };
    if (type === 'd') return { text: shortDate(value), isQuoted: true };
    if (type === 'n' && Number.isFinite(Number(value))) {
      // Programs other than spreadsheets write integers that no double holds.
      if (/^-?\d{16,}$/.test(value) && BigInt(value) !== BigInt(Number(value)))
        return { text: value, isQuoted: false };
      return (this.#numberReaders[Number(style)] ?? plainNumber)(Number(value));
    }
    const text = type === 's' ? this.#strings[Number(value)] : unescaped(value);
    if (text === undefined) throw this.#unreadable(`it lacks the text of ${element.attributes.r}`);
    return { text, isQuoted: true };
  }

  /** The parts to which a part refers. The archive itself is the part without a name. */
  #relations(from: string): { id: string | undefined; type: string | undefined; part: string }[] {
    const list = from.replace(/[^/]*$/, '_rels/$&.rels');
    return Array.from(this.#elements(list, 'Relationship'), ({ attributes: { Id, Type, Target = '' } }) => ({
      id: Id,
      type: Type?.split('/').at(-1),
      part: (Target.startsWith('/') ? Target.slice(1) : from.replace(/[^/]*$/, () => Target)).replace(
        /[^/]+\/\.\.\/|\.\//g,
        '',
      ),
    }));
  }

  /** None if the archive lacks the part. */
  #elements(part: string, wanted: string): Iterable<XmlElement> {
    const path = `${this.#path} (${part})`;
    const filter = ({ name, originalSize }: { name: string; originalSize: number }) => {
      if (name.replaceAll('\\', '/').toLowerCase() !== part.toLowerCase()) return false;
      if (originalSize > PART_BYTES_MAX) throw new CommandError(`${part} has over 1 GB; save it as CSV`);
      return true;
    };
    try {
      const [bytes] = Object.values(unzipSync(this.#archive, { filter }));
      return bytes
        ? xmlElements(path, new TextFile(bytesInMemory(path, bytes)).checked().chunks(), [wanted])
        : [];
    } catch (error) {
      throw this.#unreadable(messageOf(error));
    }
  }

  #unreadable(reason: string): CommandError {
    return new CommandError(`${this.#path} is a ZIP archive, but no readable .xlsx workbook (${reason})`);
  }
}

function gapOf(cell: XmlElement): string | undefined {
  const value = childNamed(cell, 'v')?.text ?? '';
  const { t: type = 'n' } = cell.attributes;
  if (type === 'e') return `the error ${value}`;
  return type === 'n' && value === '' && childNamed(cell, 'f')
    ? 'a formula that was never calculated'
    : undefined;
}

/** 0 for `A7`. */
function columnOf(reference = ''): number | undefined {
  const letters = /^[A-Z]{1,3}/.exec(reference)?.[0];
  if (letters === undefined) return undefined;
  return [...letters].reduce((sum, letter) => sum * 26 + letter.charCodeAt(0) - 64, 0) - 1;
}

/** Joins the runs of a text, without its phonetic readings. */
function richText({ children }: XmlElement): string {
  return children
    .map((one) => (one.name === 'r' ? richText(one) : one.name === 't' ? unescaped(one.text) : ''))
    .join('');
}

/** A workbook writes a control character as `_x000D_`. */
function unescaped(text: string): string {
  return text.replace(/_x([\dA-Fa-f]{4})_/g, (_, code: string) =>
    String.fromCharCode(Number.parseInt(code, 16)),
  );
}
