import { IMPORT_OPTIONS } from '../../config/index.ts';
import { CommandError, printable } from '../terminal.ts';
import { containerCommand, type Invocation } from './container-command.ts';
import { openItems } from './item-rows.ts';
import { counted, noteLine, type Progress, startProgress } from './output.ts';
import { keyNamesOf, partitionKeyOf } from './partition-keys.ts';
import { RowLoader } from './row-loader.ts';
import type { BadRow } from './text-file.ts';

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
  const say = (line: string) => (progress?.say ?? terminal.err)(line);
  const note = (message: string) => say(noteLine(json, message));
  const onBadRow = (row: BadRow) =>
    say(
      json
        ? JSON.stringify({ event: 'bad-row', ...row })
        : printable(`orrery: ${path}, line ${row.line}: ${row.problem}`),
    );
  const { status, text } = await client.demand({ method: 'GET', path: link }, 404);
  const present: string[] | undefined = status === 404 ? undefined : JSON.parse(text).partitionKey.paths;
  const { file, idHeading, rows } = openItems(path, { ...values, note, keyNames: keyNamesOf(present ?? []) });
  await ensureContainer(invocation, { present, idHeading, note });
  progress = await startProgress(terminal, !json, async () => file.size);
  const onProgress = (): void => progress.update(file.position, loader.counts.imported);
  const loader = new RowLoader({
    client,
    link,
    keepExisting: values.keepExisting,
    onBadRow,
    note,
    onProgress,
  });
  const { counts } = loader;
  try {
    await loader.load(rows, (line) => `line ${line}`);
  } finally {
    progress.stop();
    terminal.out(json ? JSON.stringify({ event: 'imported', ...counts }) : summary(counts));
  }
  return counts.failed === 0 ? 0 : 1;
}

interface Findings {
  /** The paths of the container's partition key; undefined if there is no container. */
  readonly present: readonly string[] | undefined;
  readonly idHeading: string | undefined;
  readonly note: (message: string) => void;
}

async function ensureContainer(
  { client, database, container, values }: Invocation<typeof IMPORT_OPTIONS>,
  { present, idHeading, note }: Findings,
): Promise<void> {
  const given = partitionKeyOf(values.partitionKey ?? '/id');
  // A column such as `ID` becomes the property `id`, so a key path that names it is changed too.
  const paths = given.paths.map((path) =>
    idHeading !== undefined && path === `/${idHeading}` ? '/id' : path,
  );
  const wanted = paths.join(',');
  if (present === undefined) {
    await client.ensure('dbs', { id: database });
    await client.ensure(`dbs/${database}/colls`, { id: container, partitionKey: { ...given, paths } });
    note(`created ${database}/${container} with the partition key ${wanted}`);
  } else if (
    values.partitionKey !== undefined &&
    ![wanted, given.paths.join(',')].includes(present.join(','))
  ) {
    throw new CommandError(
      `${database}/${container} exists with the partition key ${present.join(',')}, not ${wanted}`,
    );
  }
}

function summary({ imported, replaced, kept, failed }: RowLoader['counts']): string {
  const parts = [`imported ${counted(imported, 'item')}`];
  if (replaced > 0) parts.push(`${replaced} of them replaced an item with the same id`);
  if (kept > 0) parts.push(`kept ${counted(kept, 'existing item')}`);
  if (failed > 0) parts.push(`${counted(failed, 'row')} failed`);
  return parts.join('; ');
}
