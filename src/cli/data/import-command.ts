import { IMPORT_OPTIONS } from '../../config/index.ts';
import { CommandError, printable } from '../terminal.ts';
import { BulkLoader, partitionKeyOf } from './bulk-loader.ts';
import { containerCommand, type Invocation } from './container-command.ts';
import { type BadRow, openItems } from './item-rows.ts';
import { counted, type Progress, startProgress } from './output.ts';

/** `orrery import`: exits with 1 if any row failed. */
export const importItems = containerCommand({
  usage: 'orrery import DATABASE/CONTAINER FILE [flags]',
  options: IMPORT_OPTIONS,
  takesArgument: true,
  run,
});

async function run(invocation: Invocation<typeof IMPORT_OPTIONS>): Promise<number> {
  const { client, link, argument: path, values, json, terminal } = invocation;
  let progress: Progress | undefined;
  const say = (record: object, text: string) =>
    (progress?.say ?? terminal.err)(json ? JSON.stringify(record) : printable(`orrery: ${text}`));
  const note = (message: string) => say({ event: 'note', message }, message);
  const onBadRow = (row: BadRow) =>
    say({ event: 'bad-row', ...row }, `${path}, line ${row.line}: ${row.problem}`);
  const { file, rows } = openItems(path, { ...values, note });
  await ensureContainer(invocation, note);
  progress = await startProgress(terminal, !json, async () => file.size);
  const onProgress = (): void => progress.update(file.position, loader.counts.imported);
  const loader = new BulkLoader({
    client,
    link,
    keepExisting: values.keepExisting,
    onBadRow,
    note,
    onProgress,
  });
  const { counts } = loader;
  try {
    await loader.load(rows);
  } finally {
    progress.stop();
    terminal.out(json ? JSON.stringify({ event: 'imported', ...counts }) : summary(counts));
  }
  return counts.failed === 0 ? 0 : 1;
}

async function ensureContainer(
  { client, database, container, link, values }: Invocation<typeof IMPORT_OPTIONS>,
  note: (message: string) => void,
): Promise<void> {
  const partitionKey = partitionKeyOf(values.partitionKey ?? '/id');
  const wanted = partitionKey.paths.join(',');
  const { status, text } = await client.demand({ method: 'GET', path: link }, 404);
  if (status === 404) {
    await client.ensure('dbs', { id: database });
    await client.ensure(`dbs/${database}/colls`, { id: container, partitionKey });
    note(`created ${database}/${container} with the partition key ${wanted}`);
    return;
  }
  const present = JSON.parse(text).partitionKey?.paths.join(',');
  if (values.partitionKey !== undefined && present !== wanted) {
    throw new CommandError(
      `${database}/${container} exists with the partition key ${present}, not ${wanted}`,
    );
  }
}

function summary({ imported, replaced, kept, failed }: BulkLoader['counts']): string {
  const parts = [`imported ${counted(imported, 'item')}`];
  if (replaced > 0) parts.push(`${replaced} of them replaced an item with the same id`);
  if (kept > 0) parts.push(`kept ${counted(kept, 'existing item')}`);
  if (failed > 0) parts.push(`${counted(failed, 'row')} failed`);
  return parts.join('; ');
}
