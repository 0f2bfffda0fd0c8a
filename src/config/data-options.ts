/** The flags of `orrery query`, `import`, `export` and `copy`. */
import type { OptionTable } from './option.ts';
import { ALLOW_PARTIAL, CLIENT_OPTIONS, EXPLAIN_OPTIONS } from './options.ts';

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

const API = {
  ...OPTIONAL,
  type: 'choice',
  choices: ['nosql', 'mongo', 'cassandra', 'gremlin', 'table', 'sql'],
} as const;

const SWITCH = { type: 'switch', default: false, variable: false } as const;

export const QUERY_OPTIONS = {
  partitionKey: EXPLAIN_OPTIONS.partitionKey,
  api: { ...API, help: "The query's language; NoSQL, or else that of the container's API, unless given." },
} as const satisfies OptionTable;

export const IMPORT_OPTIONS = {
  api: { ...API, help: "Of a container that has to be created; its database's unless given." },
  partitionKey: {
    ...OPTIONAL,
    placeholder: 'PATH,…',
    help: 'Of a container that has to be created; /id unless given. For MongoDB, the shard key.',
  },
  schema: {
    ...OPTIONAL,
    placeholder: 'CQL',
    help: 'The columns of a Cassandra table that has to be created.',
  },
  dryRun: { ...SWITCH, help: 'Show the format, columns, first items and warnings, and write nothing.' },
  keepExisting: { ...SWITCH, help: 'Do not replace existing items.' },
  lastWins: {
    ...SWITCH,
    help: 'Let a row replace an earlier one with the same key; otherwise it is a bad row.',
  },
  format: { ...FORMAT, help: 'Detected unless given.' },
  encoding: {
    ...OPTIONAL,
    placeholder: 'NAME',
    help: 'Of text without a byte order mark, such as windows-1252; UTF-8 unless given.',
  },
  delimiter: { ...OPTIONAL, placeholder: 'CHARACTER|tab', help: 'CSV: detected unless given.' },
  quotes: {
    ...SWITCH,
    default: undefined,
    help: 'CSV: a quote begins a quoted cell; with --no-quotes it is text. Detected in tab-separated text.',
  },
  escapes: {
    ...SWITCH,
    default: undefined,
    help: "Cassandra's CSV: a backslash escapes, as in cqlsh; with --no-escapes it is text.",
  },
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
  types: {
    ...OPTIONAL,
    placeholder: 'COLUMN=TYPE,…',
    help: 'CSV: text, number, boolean, json, or for MongoDB date; detected unless given.',
  },
  formulaGuard: {
    ...SWITCH,
    default: true,
    help: 'CSV: remove the apostrophe before a formula; --no-formula-guard keeps it.',
  },
  items: { ...OPTIONAL, placeholder: 'PROPERTY', help: 'JSON: the array that holds the items.' },
  sheet: {
    ...OPTIONAL,
    placeholder: 'NAME',
    help: 'Workbook: the sheet; the first visible one unless given.',
  },
} as const satisfies OptionTable;

export const EXPORT_OPTIONS = {
  to: { ...OPTIONAL, placeholder: 'FILE', default: '-', help: 'The file, or - for standard output.' },
  format: FORMAT,
  formulaGuard: {
    ...SWITCH,
    default: true,
    help: 'CSV: put an apostrophe before text that a spreadsheet would run; --no-formula-guard omits it.',
  },
  markText: {
    ...SWITCH,
    default: true,
    help: 'CSV: put an apostrophe before text that spells JSON or an ObjectId; --no-mark-text omits it.',
  },
  api: { ...API, help: "The items' form; that of the container's own API unless given." },
  allowPartial: ALLOW_PARTIAL,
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
  follow: { ...SWITCH, help: 'Keep copying changes until stopped.' },
  verify: { ...SWITCH, help: 'Copy nothing: compare all items, and list the differences.' },
  partitionKey: { ...OPTIONAL, placeholder: 'PATH,…', help: "Of the target; the source's unless given." },
  restartTtl: { ...SWITCH, help: "Leave each item's ttl as it is, so that its time to live starts again." },
  state: {
    ...OPTIONAL,
    placeholder: 'FILE',
    help: 'Where the copy keeps its position, also after it is complete.',
  },
  json: CLIENT_OPTIONS.json,
  allowPartial: ALLOW_PARTIAL,
} as const satisfies OptionTable;
