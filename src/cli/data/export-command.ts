import { lstatSync } from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';
import { EXPORT_OPTIONS } from '../../config/index.ts';
import { containerCommand, type Invocation } from './container-command.ts';
import { formatItems, withoutSystemProperties } from './export-formats.ts';
import { formatOf } from './item-rows.ts';
import { rowsOfPage } from './json-values.ts';
import { counted, noteLine, startProgress, writeOut } from './output.ts';
import { readPartitionKey } from './partition-keys.ts';
import { queryPages } from './query-command.ts';
import type { SqlClient } from './sql-client.ts';

/** `orrery export`: all items, without their system properties. */
export const exportItems = containerCommand({
  usage: 'orrery export DATABASE/CONTAINER [--to FILE] [flags]',
  options: EXPORT_OPTIONS,
  takesArgument: false,
  run,
});

async function run({
  client,
  link,
  values,
  json,
  terminal,
}: Invocation<typeof EXPORT_OPTIONS>): Promise<number> {
  const { to, format = formatOf(to) ?? 'jsonl' } = values;
  const { paths } = await readPartitionKey(client, link);
  const partitionKey = paths.join(',');
  const progress = await startProgress(terminal, !json && to !== '-', () => countItems(client, link));
  let exported = 0;
  async function* pages(): AsyncGenerator<string[]> {
    for await (const page of client.pages({ method: 'GET', path: `${link}/docs` })) {
      const rows = rowsOfPage(page).map(withoutSystemProperties);
      exported += rows.length;
      progress.update(exported, exported);
      yield rows;
    }
  }
  const note = (message: string) => progress.say(noteLine(json, message));
  // Import defaults to the partition key `/id`, under which items with equal ids would replace each other.
  const noteKey = () => {
    if (partitionKey !== '/id') note(`import these items with --partition-key ${partitionKey}`);
  };
  const pieces = formatItems(pages(), { format, delimiter: /\.tsv$/i.test(to) ? '\t' : ',', note });
  if (to === '-') {
    for await (const piece of pieces) await writeOut(piece);
    noteKey();
    return 0;
  }
  await replaceFile(to, pieces).finally(progress.stop);
  noteKey();
  terminal.out(
    json
      ? JSON.stringify({ event: 'exported', exported, to, partitionKey })
      : `exported ${counted(exported, 'item')} to ${to}`,
  );
  return 0;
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
  if (existing?.isFile() === false) return writeFile(path, pieces);
  const partial = `${path}.${process.pid}.partial`;
  try {
    await writeFile(partial, pieces, { mode: existing?.mode ?? 0o666 });
    await rename(partial, path);
  } finally {
    await rm(partial, { force: true });
  }
}
