/** `orrery import --dry-run`: reads a whole file, and shows what an import would write. */
import { ITEM_BYTES_MAX, splitPath } from '../../resource/index.ts';
import { filledCount, Preview, typesText } from '../files/preview.ts';
import { KeyCheck } from '../files/row-keys.ts';
import type { BadRow } from '../files/text-file.ts';
import { printable } from '../terminal.ts';
import { API_NAMES } from './api-container.ts';
import type { Import, ImportPlan } from './import-plan.ts';
import { counted } from './output.ts';
import { keyNamesOf } from './partition-keys.ts';

const ITEM_CHARACTERS_SHOWN = 400;

/** Returns the number of bad rows. */
export function showPreview(
  invocation: Import,
  plan: ImportPlan,
  onBadRow: (row: BadRow) => void,
  note: (message: string) => void,
): number {
  const { database, container, link, argument: file, values, json, terminal } = invocation;
  const { api, format, paths } = plan;
  const preview = new Preview(api, plan.description?.columns);
  const keys = new KeyCheck({
    api,
    link,
    paths: paths.map(splitPath),
    keyFields: keyFieldsOf(plan),
    repeats: values.lastWins ? 'replace' : undefined,
    note,
    placeOf: (line) => `line ${line}`,
  });
  let failed = 0;
  for (const row of plan.rows) {
    const isLarge = 'text' in row && api === undefined && Buffer.byteLength(row.text) > ITEM_BYTES_MAX;
    const tooLarge = isLarge ? { line: row.line, problem: 'it is larger than 2 MB' } : undefined;
    const bad = 'problem' in row ? row : (tooLarge ?? keys.check(row));
    if (bad !== undefined) {
      failed++;
      onBadRow(bad);
    } else if ('item' in row) preview.add(row);
  }
  keys.finish();
  const { count: items, columns, first } = preview;
  if (json) {
    const facts = {
      event: 'preview',
      file,
      format,
      database,
      container,
      api: api ?? 'nosql',
      items,
      failed,
      columns,
    };
    // The items stay text, so that their numbers keep all digits.
    terminal.out(`${JSON.stringify(facts).slice(0, -1)},"first":[${first.join()}]}`);
    return failed;
  }
  const table = [
    ['Column', 'Items', 'Type'],
    ...columns.map((one) => [one.name, String(filledCount(one)), typesText(one)]),
  ];
  const width = Math.max(...table.map(([name = '']) => name.length));
  const failures = failed > 0 ? `; ${counted(failed, 'row')} failed` : '';
  const lines = [
    `${file}: ${format}, for ${database}/${container} of the ${api ? API_NAMES[api] : 'NoSQL'} API`,
    '',
    ...table.map(([name = '', count = '', type]) => `${name.padEnd(width)} ${count.padStart(8)}  ${type}`),
    '',
    ...first.map((text) =>
      text.length > ITEM_CHARACTERS_SHOWN ? `${text.slice(0, ITEM_CHARACTERS_SHOWN)}…` : text,
    ),
    '',
    `would import ${counted(items, 'item')}${failures}; nothing was written`,
  ];
  for (const line of lines) terminal.out(printable(line));
  return failed;
}

/** The server describes only a container that exists, and a Cassandra table. */
function keyFieldsOf({ api, description, paths }: ImportPlan): readonly string[] | undefined {
  if (api === undefined || description !== undefined) return description?.keyFields;
  if (api === 'table') return ['PartitionKey', 'RowKey'];
  return [...(api === 'mongo' ? ['_id'] : ['id', 'outV']), ...keyNamesOf(paths)];
}
