/** The flags of `orrery query`, `import`, `export` and `copy`. */
import type { OptionTable } from './option.ts';
import { CLIENT_OPTIONS, EXPLAIN_OPTIONS } from './options.ts';

/** How the data commands find the server. */
export const DATA_OPTIONS = {
  ...CLIENT_OPTIONS,
  port: { ...EXPLAIN_OPTIONS.port, min: 0 },
  endpoint: EXPLAIN_OPTIONS.endpoint,
  key: EXPLAIN_OPTIONS.key,
} as const satisfies OptionTable;

const OPTIONAL = { type: 'text', default: undefined, variable: false } as const;

const FORMAT = {
  ...OPTIONAL,
  type: 'choice',
  choices: ['json', 'jsonl', 'csv'],
  help: "By the file's extension unless given.",
} as const;

export const QUERY_OPTIONS = { partitionKey: EXPLAIN_OPTIONS.partitionKey } as const satisfies OptionTable;

export const IMPORT_OPTIONS = {
  partitionKey: {
    ...OPTIONAL,
    placeholder: 'PATH,…',
    help: 'Of a container that has to be created; /id unless given.',
  },
  keepExisting: { type: 'switch', default: false, variable: false, help: 'Do not replace existing items.' },
  format: FORMAT,
  encoding: { ...OPTIONAL, placeholder: 'NAME', help: 'Such as shift_jis; detected unless given.' },
  delimiter: { ...OPTIONAL, placeholder: 'CHARACTER|tab', help: 'CSV: detected unless given.' },
  headerLine: {
    ...OPTIONAL,
    type: 'integer',
    placeholder: 'N',
    min: 1,
    max: 1_000_000,
    help: 'CSV: the line of the header; detected unless given.',
  },
  columns: {
    ...OPTIONAL,
    placeholder: 'NAME,…',
    help: 'CSV: the names of the columns of a file without a header.',
  },
  decimal: {
    ...OPTIONAL,
    type: 'choice',
    choices: ['point', 'comma'],
    help: 'CSV: the decimal mark; detected unless given.',
  },
  text: { ...OPTIONAL, placeholder: 'COLUMN,…', help: 'CSV: columns that stay text.' },
  items: { ...OPTIONAL, placeholder: 'PROPERTY', help: 'JSON: the array that holds the items.' },
} as const satisfies OptionTable;

export const EXPORT_OPTIONS = {
  to: { ...OPTIONAL, placeholder: 'FILE', default: '-', help: 'The file, or - for standard output.' },
  format: FORMAT,
} as const satisfies OptionTable;

export const COPY_OPTIONS = {
  from: {
    type: 'text',
    default: undefined,
    placeholder: 'CONNECTION',
    help: 'The connection string of the source.',
  },
  to: {
    type: 'text',
    default: undefined,
    placeholder: 'CONNECTION',
    help: 'The connection string of the target.',
  },
  follow: {
    type: 'switch',
    default: false,
    variable: false,
    help: 'Keep copying new and changed items until stopped.',
  },
  state: {
    ...OPTIONAL,
    placeholder: 'FILE',
    help: 'Where the copy keeps its position, also after it is complete.',
  },
  json: CLIENT_OPTIONS.json,
} as const satisfies OptionTable;
