/** A report as Markdown and as an HTML page. Text from users stays text in both. */
import type { ReportCell, ReportTable } from '../../monitor/index.ts';
import { printable } from '../terminal.ts';

const TITLE = 'Orrery report';
/** Control characters, line separators, and the marks that change the direction of text. */
const INVISIBLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
const STYLE = `
:root { color-scheme: light dark; font: 15px/1.4 system-ui, sans-serif; }
body { max-width: 1200px; margin: 24px auto; padding: 0 16px; }
table { width: 100%; border-collapse: collapse; }
th, td { padding: 6px 10px; border-bottom: 1px solid #8886; text-align: left; vertical-align: top; }
code { font-size: 13px; white-space: pre-wrap; }
.long { overflow-wrap: anywhere; }
.number { text-align: right; font-variant-numeric: tabular-nums; }
`;
/** A longer text may break anywhere. */
const UNBROKEN_LENGTH_MAX = 24;

const isNumeric = ({ rows }: ReportTable, column: number): boolean => typeof rows[0]?.[column] === 'number';

export function markdownOf(tables: readonly ReportTable[], warnings: readonly string[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  const sections = tables.map((table) =>
    [
      `## ${table.title}\n`,
      line(table.head),
      line(table.head.map((_, column) => (isNumeric(table, column) ? '--:' : '---'))),
      ...table.rows.map((row) => line(row.map(markdownCell))),
    ].join('\n'),
  );
  return [`# ${TITLE}`, ...warnings.map((warning) => `Warning: ${codeSpan(warning)}`), ...sections].join(
    '\n\n',
  );
}

function markdownCell(cell: ReportCell): string {
  if (typeof cell !== 'object') return String(cell);
  // Parsers disagree on whether a bar after two backslashes ends the cell, so no bar follows a user's one.
  return codeSpan(printable(cell.code, /(?<=\\)\|/g)).replaceAll('|', '\\|');
}

/** The fence is longer than any run of backticks in the text. */
function codeSpan(raw: string): string {
  const text = printable(raw, INVISIBLE);
  const fence = '`'.repeat(1 + Math.max(0, ...(text.match(/`+/g) ?? []).map(({ length }) => length)));
  const pad = /^[` ]|[` \\]$/.test(text) ? ' ' : '';
  return fence + pad + text + pad + fence;
}

/** A page that needs no other file, and may run no script. */
export function htmlOf(tables: readonly ReportTable[], warnings: readonly string[]): string {
  const sections = tables.flatMap((table) => {
    const row = (tag: string, cells: readonly ReportCell[]): string => {
      const style = (column: number) => (isNumeric(table, column) ? ' class="number"' : '');
      const parts = cells.map((cell, column) => `<${tag}${style(column)}>${htmlCell(cell)}</${tag}>`);
      return `<tr>${parts.join('')}</tr>`;
    };
    const rows = table.rows.map((cells) => row('td', cells));
    return [`<h2>${escaped(table.title)}</h2>`, '<table>', row('th', table.head), ...rows, '</table>'];
  });
  return [
    '<!doctype html>',
    '<html lang="en">',
    '<meta charset="utf-8">',
    `<meta http-equiv="content-security-policy" content="default-src 'none'; style-src 'unsafe-inline'">`,
    '<meta name="viewport" content="width=device-width">',
    `<title>${TITLE}</title>`,
    `<style>${STYLE}</style>`,
    `<h1>${TITLE}</h1>`,
    ...warnings.map((warning) => `<p><strong>Warning:</strong> ${escaped(warning)}</p>`),
    ...sections,
    '</html>',
  ].join('\n');
}

function htmlCell(cell: ReportCell): string {
  if (typeof cell !== 'object') return escaped(String(cell));
  return `<code${cell.code.length > UNBROKEN_LENGTH_MAX ? ' class="long"' : ''}>${escaped(cell.code)}</code>`;
}

function escaped(text: string): string {
  return printable(text, INVISIBLE).replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}
