import { createWriteStream, lstatSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { EXPORT_OPTIONS } from '../../config/index.ts';
import { formatOf } from '../files/item-rows.ts';
import { cqlLines } from '../files/item-writer.ts';
import { CommandError, demandComplete } from '../terminal.ts';
import { ApiContainer, type Description, findContainer } from './api-container.ts';
import { containerCommand, type Invocation } from './container-command.ts';
import { formatItems } from './export-formats.ts';
import { itemPages, readingAhead } from './item-pages.ts';
import { counted, noteLine, startProgress, writeOut } from './output.ts';
import { queryPages } from './query-command.ts';
import type { SqlClient } from './sql-client.ts';
import { WholeRead } from './whole-read.ts';

/** `orrery export`: all items, in the form of their own API and without their system properties. */
export const exportItems = containerCommand({
  usage: 'orrery export DATABASE/CONTAINER [--to FILE] [flags]',
  options: EXPORT_OPTIONS,
  takesArgument: false,
  run,
});

async function run(invocation: Invocation<typeof EXPORT_OPTIONS>): Promise<number> {
  const { client, link, values, json, terminal } = invocation;
  const { to, formulaGuard, markText, format = formatOf(to) ?? 'jsonl' } = values;
  if (/\.xlsx$/i.test(to))
    throw new CommandError('export writes no workbook; a spreadsheet opens a .csv file');
  if (!formulaGuard && format !== 'csv') throw new CommandError('--no-formula-guard applies only to CSV');
  if (!markText && format !== 'csv') throw new CommandError('--no-mark-text applies only to CSV');
  await client.demand({ method: 'GET', path: link });
  const isStored = values.api === 'nosql' || values.api === 'sql';
  const found = await findContainer(client, invocation, isStored ? undefined : values.api);
  const through = found.api && !isStored ? new ApiContainer(client, found.api, invocation) : undefined;
  const description = await through?.describe();
  const storedKey = found.paths?.join(',');
  const key = description ? (description.partitionKey ?? undefined) : storedKey;
  const isCql = through?.api === 'cassandra' && format === 'csv';
  const whole = new WholeRead(client, invocation, description?.isView);
  await whole.begin({ snapshot: true });
  const progress = await startProgress(terminal, !json && to !== '-', () => countItems(client, link));
  let exported = 0;
  async function* pages(): AsyncGenerator<string[]> {
    const all = through?.pages(isCql, whole.page) ?? itemPages(client, link, whole.page);
    for await (const rows of readingAhead(all)) {
      exported += rows.length;
      progress.update(exported, exported);
      yield rows;
    }
    await whole.checkTransactions(['several', 'parts']);
  }
  const note = (message: string) => progress.say(noteLine(json, message));
  const delimiter = /\.tsv(\.gz)?$/i.test(to) ? '\t' : ',';
  const firstNames = through?.api === 'gremlin' ? undefined : description?.keyFields;
  const pieces = isCql
    ? cqlLines(pages(), delimiter, formulaGuard ? description?.columns : undefined)
    : formatItems(pages(), {
        format,
        delimiter,
        firstNames,
        formulaGuard,
        markText,
        api: through?.api,
      });
  try {
    if (to === '-') for await (const piece of pieces) await writeOut(piece);
    else await replaceFile(to, pieces).finally(progress.stop);
  } finally {
    await whole.end();
  }
  const gaps = whole.takeGaps();
  const flags = importFlags(through?.api, key, description);
  if (delimiter === '\t' && format === 'csv') flags.push('--quotes');
  if (!formulaGuard) flags.push('--no-formula-guard');
  for (const gap of gaps) note(gap);
  if (flags.length > 0) note(`import these items with ${flags.join(' ')}`);
  if (to !== '-')
    terminal.out(
      json
        ? JSON.stringify({
            event: 'exported',
            exported,
            to,
            partitionKey: key ?? storedKey,
            api: through?.api,
          })
        : `exported ${counted(exported, 'item')} to ${to}`,
    );
  demandComplete('export', gaps.length > 0, values);
  return 0;
}

/** Import defaults to the partition key `/id`, under which items with equal ids would replace each other. */
function importFlags(api: string | undefined, key: string | undefined, description?: Description): string[] {
  const flags = { api, 'partition-key': key === '/id' ? undefined : key, schema: description?.schema };
  const quoted = (word: string) => (/^[\w/.,-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);
  return Object.entries(flags).flatMap(([name, value]) =>
    value === undefined ? [] : `--${name} ${quoted(value)}`,
  );
}

async function countItems(client: SqlClient, link: string): Promise<number> {
  // The count only sizes the progress bar.
  const first = await queryPages(client, link, 'SELECT VALUE COUNT(1) FROM c')
    .next()
    .catch(() => undefined);
  return Number(first?.value?.[0] ?? 0);
}

/** A failed export leaves an earlier file as it was. A device, pipe or link is written in place. */
async function replaceFile(path: string, pieces: AsyncIterable<string>): Promise<void> {
  const existing = lstatSync(path, { throwIfNoEntry: false });
  const write = (to: string) => {
    const file = createWriteStream(to, { mode: existing?.mode ?? 0o666 });
    return /\.gz$/i.test(path) ? pipeline(pieces, createGzip(), file) : pipeline(pieces, file);
  };
  if (existing?.isFile() === false) return write(path);
  const partial = `${path}.${process.pid}.partial`;
  try {
    await write(partial);
    await rename(partial, path);
  } finally {
    await rm(partial, { force: true });
  }
}
