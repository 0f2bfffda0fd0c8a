import { IMPORT_OPTIONS } from '../../config/index.ts';
import { isArchive } from '../files/mongodump/archive.ts';
import { addIndexes } from '../files/mongodump/collections.ts';
import { SeenItems } from '../files/row-keys.ts';
import { type BadRow, bytesInMemory, EncodingError, type FileBytes } from '../files/text-file.ts';
import { CommandError, printable } from '../terminal.ts';
import { API_NAMES, ApiContainer } from './api-container.ts';
import { containerCommand } from './container-command.ts';
import { isFolder, isPipe, withUnpacked } from './disk-file.ts';
import { type Import, type ImportPlan, planImport } from './import-plan.ts';
import { showPreview } from './import-preview.ts';
import { archivedSources, type Source, sourcesOf } from './import-sources.ts';
import { isArchiveFile } from './mongo-dump.ts';
import { createInApi, keyForApi } from './new-container.ts';
import { counted, noteLine, type Progress, startProgress } from './output.ts';
import { partitionKeyOf } from './partition-keys.ts';
import { RowLoader } from './row-loader.ts';

/** `orrery import`: exits with 1 if any row failed. */
export const importItems = containerCommand({
  usage: 'orrery import DATABASE/CONTAINER FILE [flags]',
  options: IMPORT_OPTIONS,
  takesArgument: true,
  namesContainers: (path) => isFolder(path) || isPipe(path) || isArchiveFile(path),
  // A load balancer drops its connections when it changes nodes.
  outageMs: 30_000,
  run: (invocation) =>
    run(invocation).catch((error) => {
      if (!(error instanceof EncodingError) || error.example === undefined) throw error;
      throw new CommandError(`${error.message}, or name the encoding, as in --encoding ${error.example}`);
    }),
});

/** The import of one file. */
type FileImport = Import & Source;

/** What the files before one have brought. */
interface Earlier {
  readonly vertexIds: Set<string>;
  readonly seen: SeenItems;
}

async function run(invocation: Import): Promise<number> {
  const { database, container, argument, json, terminal } = invocation;
  if (invocation.values.lastWins && invocation.values.keepExisting)
    throw new CommandError('--last-wins replaces items, which --keep-existing forbids');
  const note = (message: string) => terminal.err(noteLine(json, message));
  if (!isPipe(argument) && !isArchiveFile(argument))
    return importAll(invocation, await sourcesOf(argument, invocation, note, invocation.values.encoding));
  return withUnpacked(argument, async (bytes) => {
    if (isArchive(bytes)) return importAll(invocation, archivedSources(bytes, invocation, note));
    if (container === '')
      throw new CommandError('the input is no archive of mongodump; name DATABASE/CONTAINER');
    return importAll(invocation, [{ database, container, file: argument, bytes }]);
  });
}

async function importAll(invocation: Import, sources: readonly Source[]): Promise<number> {
  const imports = sources.map(
    (source): FileImport => ({
      ...invocation,
      ...source,
      link: `dbs/${source.database}/colls/${source.container}`,
    }),
  );
  // No file of a folder is written unless all are recognized.
  for (const one of imports.length > 1 ? imports : [])
    await withBytes(one, (bytes) => planImport(one, bytes, { note: () => undefined }));
  const earlier = { vertexIds: new Set<string>(), seen: new SeenItems() };
  let failed = 0;
  for (const one of imports) failed += await withBytes(one, (bytes) => importFile(one, bytes, earlier));
  return failed === 0 ? 0 : 1;
}

function withBytes<T>({ file, container, bytes }: Source, use: (bytes: FileBytes) => Promise<T>): Promise<T> {
  if (bytes !== undefined) return use(bytes);
  return file === undefined
    ? use(bytesInMemory(`${container}.bson`, new Uint8Array()))
    : withUnpacked(file, use);
}

/** Returns the number of rows and indexes that failed. */
async function importFile(
  invocation: FileImport,
  bytes: FileBytes,
  { vertexIds, seen }: Earlier,
): Promise<number> {
  const { client, link, file, argument, dumped, values, json, terminal } = invocation;
  let progress: Progress | undefined;
  const say = (line: string) => (progress?.say ?? terminal.err)(line);
  const note = (message: string) => say(noteLine(json, message));
  const inFolder = file === argument ? undefined : file;
  const onBadRow = (row: BadRow) =>
    say(
      json
        ? JSON.stringify({ event: 'bad-row', file: inFolder, ...row })
        : printable(`orrery: ${bytes.path}, line ${row.line}: ${row.problem}`),
    );
  const plan = await planImport(invocation, bytes, { note, vertexIds });
  if (plan.isNew && !values.dryRun) await create(invocation, plan);
  if (plan.isNew) note(`${values.dryRun ? 'would create' : 'created'} ${describeNew(invocation, plan)}`);
  if (file === undefined) return 0;
  if (values.dryRun) return showPreview({ ...invocation, argument: file }, plan, onBadRow, note);
  const through = plan.api && new ApiContainer(client, plan.api, invocation);
  const refused = through && dumped ? await addIndexes(through, invocation.container, dumped.indexes) : [];
  for (const problem of refused) note(problem);
  progress = await startProgress(terminal, !json, async () => bytes.size);
  const onProgress = (): void => progress.update(plan.progress() * bytes.size, loader.counts.imported);
  const rules = {
    keepExisting: values.keepExisting,
    repeats: values.lastWins ? 'replace' : undefined,
  } as const;
  const loader = new RowLoader({ client, link, through, ...rules, seen, onBadRow, note, onProgress });
  const { counts } = loader;
  try {
    await loader.load(plan.rows, (line) => `line ${line}`);
  } finally {
    progress.stop();
    terminal.out(
      json
        ? JSON.stringify({ event: 'imported', file: inFolder, ...counts })
        : (inFolder ? printable(`${inFolder}: `) : '') + summary(counts),
    );
  }
  return counts.failed + refused.length;
}

async function create(invocation: FileImport, { api, paths }: ImportPlan): Promise<void> {
  const { client, database, container, values, dumped } = invocation;
  if (api !== undefined)
    return createInApi(client, api, invocation, { ...values, settings: dumped?.settings });
  await client.ensure('dbs', { id: database });
  await client.ensure(`dbs/${database}/colls`, { id: container, partitionKey: partitionKeyOf(paths.join()) });
}

function describeNew({ database, container, values }: Import, { api, paths }: ImportPlan): string {
  if (api === undefined) return `${database}/${container} with the partition key ${paths.join()}`;
  const key = keyForApi(api, values.partitionKey);
  return `${database}/${container} for the ${API_NAMES[api]} API${key ? `, with the key ${key}` : ''}`;
}

function summary({ imported, replaced, kept, failed }: RowLoader['counts']): string {
  const parts = [`imported ${counted(imported, 'item')}`];
  if (replaced > 0) parts.push(`${replaced} of them replaced an item with the same id`);
  if (kept > 0) parts.push(`kept ${counted(kept, 'existing item')}`);
  if (failed > 0) parts.push(`${counted(failed, 'row')} failed`);
  return parts.join('; ');
}
