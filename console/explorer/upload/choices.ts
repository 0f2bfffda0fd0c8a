/** The options of `orrery import` that overrule a guess, as the fields of the upload's preview. */
import type { Findings } from '../../../src/cli/files/findings.ts';
import type { ReadOptions } from '../../../src/cli/files/item-rows.ts';

export type Choices = Pick<
  ReadOptions,
  | 'format'
  | 'encoding'
  | 'sheet'
  | 'items'
  | 'delimiter'
  | 'decimal'
  | 'headerLine'
  | 'columns'
  | 'quotes'
  | 'escapes'
  | 'formulaGuard'
  | 'types'
> & { readonly repeats?: 'replace' | undefined };

type Value = string | number | boolean | undefined;
type Entry = readonly [value: Value, label: string];

export interface ChoiceField {
  readonly name: Exclude<keyof Choices, 'types'>;
  readonly label: string;
  /** The entry of the value undefined leaves the choice to the reader. Without entries, the user types. */
  readonly entries?: readonly Entry[];
  readonly placeholder?: string;
}

const LABELS = {
  format: 'Format',
  encoding: 'Encoding',
  sheet: 'Sheet',
  items: 'Items',
  delimiter: 'Delimiter',
  decimal: 'Decimal mark',
  headerLine: 'Header line',
  columns: 'Column names',
  quotes: 'Quotes',
  escapes: 'Backslashes',
  formulaGuard: "Apostrophe in '=1",
  repeats: 'Repeated keys',
};

const FORMATS = Object.entries({ csv: 'CSV', json: 'JSON', jsonl: 'JSON Lines' });
const MARKS = Object.entries({ point: 'Point', comma: 'Comma' });
const DELIMITERS = Object.entries({
  ',': 'Comma',
  ';': 'Semicolon',
  '\t': 'Tab',
  '|': 'Bar',
  ':': 'Colon',
  ' ': 'Space',
  '^': 'Caret',
  '~': 'Tilde',
});
const ENCODINGS = Object.entries({
  'windows-1252': 'Western European',
  'windows-1250': 'Central European',
  'windows-1251': 'Cyrillic',
  'windows-1253': 'Greek',
  'windows-1254': 'Turkish',
  'windows-1255': 'Hebrew',
  'windows-1256': 'Arabic',
  'windows-1257': 'Baltic',
  'windows-1258': 'Vietnamese',
  'windows-874': 'Thai',
  'iso-8859-2': 'Central European',
  'iso-8859-15': 'Western European',
  macintosh: 'Western European',
  'koi8-r': 'Cyrillic',
  shift_jis: 'Japanese',
  'euc-jp': 'Japanese',
  'iso-2022-jp': 'Japanese',
  gb18030: 'Simplified Chinese',
  big5: 'Traditional Chinese',
  'euc-kr': 'Korean',
  'utf-16le': 'Unicode',
  'utf-16be': 'Unicode',
}).map(([name, script]): Entry => [name, `${name} (${script})`]);

/** The fields that apply to a file of which the readers have found this much. */
export function fieldsFor(found: Findings, chosen: Choices, isCassandra: boolean): ChoiceField[] {
  const isCsv = found.format === 'csv';
  const isTable = isCsv || found.sheets !== undefined;
  const list = (name: ChoiceField['name'], ...entries: Entry[]) => ({ name, label: LABELS[name], entries });
  // Once the user has chosen, the readers find only that choice.
  const guessed = (name: 'format' | 'sheet' | 'delimiter' | 'decimal', entries: Entry[]) => {
    const guess = chosen[name] === undefined ? found[name] : undefined;
    const text = entries.find(([value]) => value === guess)?.[1] ?? guess;
    return list(name, [undefined, text ? `Auto: ${text}` : 'Auto'], ...entries);
  };
  const named = (names: readonly string[]) => names.map((name): Entry => [name, name]);
  // The readers guess no encoding, but XML can declare one.
  const ownEncoding = (chosen.encoding === undefined && found.encoding) || 'utf-8';
  const header = found.headerLine === undefined ? 'Auto' : `Auto: ${found.headerLine || 'none'}`;
  const fields: (ChoiceField | false | undefined)[] = [
    found.format && guessed('format', FORMATS),
    found.encoding !== undefined && list('encoding', [undefined, ownEncoding], ...ENCODINGS),
    found.sheets && guessed('sheet', named(found.sheets)),
    found.lists && list('items', [undefined, 'Auto'], ...named(found.lists)),
    isCsv && guessed('delimiter', DELIMITERS),
    isCsv && guessed('decimal', MARKS),
    isTable && { name: 'headerLine', label: LABELS.headerLine, placeholder: header },
    isTable && { name: 'columns', label: LABELS.columns, placeholder: 'Auto, or id,name' },
    isCsv && list('quotes', [undefined, 'Auto'], [true, 'Enclose a cell'], [false, 'Are text']),
    isCsv && isCassandra && list('escapes', [undefined, 'Auto'], [true, 'Escape'], [false, 'Are text']),
    isTable && list('formulaGuard', [undefined, 'Is removed'], [false, 'Is text']),
    list('repeats', [undefined, 'Are refused'], ['replace', 'The last row wins']),
  ];
  return fields.filter((field) => typeof field === 'object');
}

const RENAMING: readonly (keyof Choices)[] = [
  'encoding',
  'sheet',
  'delimiter',
  'headerLine',
  'columns',
  'quotes',
];

/** Drops the choices that the change takes the ground from, such as the types of columns that are gone. */
export function withChoice(choices: Choices, name: keyof Choices, value: Choices[keyof Choices]): Choices {
  const { encoding, repeats } = choices;
  const kept = name === 'format' ? { encoding, repeats } : choices;
  return { ...kept, ...(RENAMING.includes(name) && { types: undefined }), [name]: value };
}

/** How the readers' messages name their flags, longer phrases first, and the field that stands for each. */
const FLAGS: readonly (readonly [RegExp, string])[] = [
  [/; save as UTF-8$/, `; see “${LABELS.encoding}”, or save it as UTF-8`],
  [/pass --format csv/, `choose CSV as its “${LABELS.format}”`],
  [/import it with --items .*/, `choose it under “${LABELS.items}”`],
  [/--last-wins(, or --partition-key for a new container)?/, `“${LABELS.repeats}”`],
  [/--quotes for the cell, and --no-quotes for the rows|--no-quotes/, `“${LABELS.quotes}”`],
  [/--escapes( for a file of cqlsh, and --no-escapes for any other)?/, `“${LABELS.escapes}”`],
  [/--header-line/, `“${LABELS.headerLine}”`],
  [/--(text|types)\b/, "the column's type"],
  ...(['sheet', 'delimiter', 'decimal', 'columns'] as const).map(
    (name) => [new RegExp(`--${name}\\b`), `“${LABELS[name]}”`] as const,
  ),
];

/** A reader's message, which names the fields of the preview in place of flags. */
export function inFieldNames(message: string): string {
  return FLAGS.reduce((text, [flag, field]) => text.replace(flag, field), message);
}
