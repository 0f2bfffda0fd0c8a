/** Names the formats that import does not read, so that none of them is taken for CSV. */
import { CommandError } from '../terminal.ts';
import { type FileBytes, hexOf, type TextFile } from './text-file.ts';

const CONVERT = 'convert it to CSV or JSON';
const UNPACK = 'unpack it first';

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
  [/^(377abcaf|526172211a)/, `an archive; ${UNPACK}`],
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
/** Other bytes, read as UTF-16, give halves of surrogate pairs and private characters. */
const ODD_IN_UTF16 = /[^\P{Cc}\s]|[\ufffd\p{Co}]/gu;

/** @throws CommandError for a known binary format. */
export function refuseBySignature(file: FileBytes): void {
  const start = hexOf(file.read(0, 16));
  const [, what] = SIGNATURES.find(([signature]) => signature.test(start)) ?? [];
  if (what !== undefined) throw new CommandError(`${file.path} is ${what}`);
}

/** `isNamed`: the file's extension is that of a text format. @throws CommandError */
export function refuseByText(file: TextFile, start: string, isNamed: boolean): void {
  const isUtf8 = file.encoding === 'utf-8' && !file.hasInvalidBytes;
  const oddCount = start.match(file.encoding.startsWith('utf-16') ? ODD_IN_UTF16 : CONTROL)?.length ?? 0;
  if (!(isUtf8 && isNamed) && oddCount > Math.max(2, start.length / 50))
    throw new CommandError(`${file.path} is a binary file of no format that import reads`);
  const [, name] = LANGUAGES.find(([pattern]) => pattern.test(start.slice(0, 4096))) ?? [];
  if (name !== undefined)
    throw new CommandError(`${file.path} is ${name}, which import does not read; ${CONVERT}`);
}
