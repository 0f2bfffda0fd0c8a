/** Names the formats that import does not read, so that none of them is taken for CSV. */
import { CommandError } from '../terminal.ts';
import { type FileBytes, hexOf } from './text-file.ts';

const CONVERT = 'convert it to CSV or JSON';
const UNPACK = 'unpack it first';
const TAR_MAGIC_AT = 257;

/** By the bytes with which a file begins. Where those are letters, a later byte tells it from a heading. */
const SIGNATURES: readonly (readonly [hex: RegExp, what: string])[] = [
  [/^6de29981/, 'an archive of mongodump, which holds collections and not items'],
  [/^5041523115/, `a Parquet file; ${CONVERT}`],
  [/^4f626a01/, `an Avro file; ${CONVERT}`],
  [/^4152524f573100/, `an Arrow file; ${CONVERT}`],
  [/^53514c69746520666f726d6174203300/, `an SQLite database; ${CONVERT}`],
  [/^67696f01/, 'a Gryo file; write the graph as GraphSON or GraphML'],
  [/^255044462d/, 'a PDF document'],
  [/^(89504e47|ffd8ff|474946383[79]61)/, 'an image'],
  [/^28b52ffd/, `compressed with zstd; ${UNPACK}`],
  [/^425a683.314159/, `compressed with bzip2; ${UNPACK}`],
  [/^fd377a585a/, `compressed with xz; ${UNPACK}`],
  [/^(377abcaf|526172211a|1f8b)/, `an archive; ${UNPACK}`],
  [/^d0cf11e0/, 'an .xls workbook, or has a password; save it as .xlsx or CSV'],
  [/^(fffe0000|0000feff)/, 'UTF-32; save as UTF-8'],
  [
    new RegExp(`^(?=(..){0,${TAR_MAGIC_AT - 1}}00)(..){${TAR_MAGIC_AT}}7573746172[02]0`),
    'a tar archive; unpack it, and import each file',
  ],
];

const SQL_COMMENTS = /^(\s|--.*[\r\n]|\/\*.*[\r\n])*/.source;
/** In lower case, the verbs of the second pattern could be the headings of a file with semicolons. */
const SQL_STARTS = [
  /(INSERT INTO \S+ ?(\(|VALUES)|CREATE TABLE .*\(|(BEGIN|START) TRANSACTION;|BEGIN;\s*\n)/i,
  /((DROP|SET|PRAGMA) .*;\s|(USE|CREATE|ALTER) [^;\n]*;\s*\n)/,
];

/** Text that can have the shape of a table. */
const LANGUAGES: readonly (readonly [RegExp, string])[] = [
  [/^\s*<(!doctype html|html|table)[\s>]/i, 'HTML'],
  [/^\s*<([?!]|[\w:.-]+(\s[^<>]*)?\/?>\s*(<|$))/, 'XML'],
  [/^\{\\rtf/, 'RTF'],
  [/^(%YAML|---\s*\n(- |[\w-]+:\s)|- [\w-]+: )/, 'YAML'],
  ...SQL_STARTS.map(
    (start) => [new RegExp(SQL_COMMENTS + start.source, start.flags), 'a script of SQL'] as const,
  ),
  [/^(\s|(Creator|Version|#).*[\r\n])*graph\s*\[\s/, 'a graph in GML'],
  [/^\s*\*(vertices \d|network\s)/i, 'a graph of Pajek'],
  [/^\s*g\.(add[VE]|V)\(/, 'a script of Gremlin'],
  [/^[^"]*?\n\| ?:?-{3,}:? ?\| ?:?-{3}/, 'a Markdown table'],
];

const CONTROL = /[^\P{Cc}\s\u007f-\u009f]/gu;

/** @throws CommandError for a known binary format. */
export function refuseBySignature(file: FileBytes): void {
  const start = hexOf(file.read(0, TAR_MAGIC_AT + 6));
  const [, what] = SIGNATURES.find(([signature]) => signature.test(start)) ?? [];
  if (what !== undefined) throw new CommandError(`${file.path} is ${what}`);
}

/** `isText`: the file's extension and its encoding leave no doubt that it is text. @throws CommandError */
export function refuseByText(path: string, start: string, isText: boolean): void {
  if (!isText && (start.match(CONTROL)?.length ?? 0) > Math.max(2, start.length / 50))
    throw new CommandError(`${path} is a binary file of no format that import reads`);
  const [, name] = LANGUAGES.find(([pattern]) => pattern.test(start.slice(0, 4096))) ?? [];
  if (name !== undefined)
    throw new CommandError(`${path} is ${name}, which import does not read; ${CONVERT}`);
}
