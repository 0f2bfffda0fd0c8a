/** The dialogs that show what a file holds, and then upload it. */
import {
  type ArchivedCollection,
  archivedCollections,
  isArchive,
} from '../../../src/cli/files/mongodump/archive.ts';
import { addIndexes, seriesOf } from '../../../src/cli/files/mongodump/collections.ts';
import type { FileBytes } from '../../../src/cli/files/text-file.ts';
import type { Scope } from '../../api/items.ts';
import { runStatement, transfer } from '../../api/sql.ts';
import type { ContainerName } from '../../api/types.ts';
import { ask } from '../../ui/dialog.tsx';
import { formatCount, formatNumber } from '../../ui/format.ts';
import { type Option, Table } from '../../ui/parts.tsx';
import type { Report } from '../../ui/tasks.tsx';
import { showAsGraph } from '../open-source.ts';
import { PendingUpload } from './pending-upload.ts';
import { PreviewGrid } from './preview-grid.tsx';
import { type Rows, readRows, unpacked } from './read-items.ts';
import { sendRows, upsertIn, upsertThrough } from './send-rows.ts';
import type { Destination } from './upload.ts';
import { REPLACES, UploadPreview } from './upload-preview.tsx';

type Collection = ArchivedCollection & Rows & { name: string };

const ALL = 'All, under their own names';

export async function previewFile(
  file: File,
  bytesMax: number,
  destination: Destination,
  report: Report,
): Promise<void> {
  const { scope, onEnd } = destination;
  const bytes = await unpacked(file, bytesMax);
  if (isArchive(bytes)) return previewArchive(bytes, destination, report);
  if (scope === undefined)
    throw new Error(
      'This is no file of "mongodump --archive". Upload other files in the Items tab of a container.',
    );
  await previewItems(bytes, scope, onEnd, report);
}

async function previewItems(
  bytes: FileBytes,
  scope: Scope,
  onEnd: Destination['onEnd'],
  report: Report,
): Promise<void> {
  const upload = await PendingUpload.open(bytes, scope, report);
  ask({
    title: `Upload ${bytes.path}?`,
    details: () => <UploadPreview upload={upload} />,
    canRun: upload.isReady,
    action: 'Upload',
    async run(_values, progress) {
      const { api = scope.api, texts } = upload.state.value.rows;
      await sendRows(upsertIn({ ...scope, api }), texts, progress).finally(onEnd);
      if (api !== scope.api) showAsGraph(scope, true);
    },
  });
}

async function previewArchive(
  archive: FileBytes,
  { writer, scope, onEnd }: Destination,
  report: Report,
): Promise<void> {
  const notes: string[] = [];
  const all: Collection[] = [];
  for (const one of archivedCollections(archive, (note) => notes.push(note))) {
    const name = `${one.database} / ${one.id}`;
    const reading = {
      api: 'mongo' as const,
      series: seriesOf(one),
      paths: [],
      keyFieldsOf: async () => ['_id'],
    };
    const read = await readRows(one.bytes, report, reading);
    if (read.problem) throw new Error(`Nothing was uploaded. ${name}: ${read.problem.message}`);
    notes.push(...read.notes.map((note) => `${name}: ${note}`));
    all.push({ ...one, ...read, name });
  }
  if (all.length === 0) throw new Error(`${archive.path} has no collection.`);
  const open = scope?.api === 'mongo' ? scope : undefined;
  const singles = all.filter(({ file }) => file !== undefined);
  const into = open ? `, into ${open.database} / ${open.container}` : '';
  const options = singles.map(({ name }): Option => [name, `Only ${name}${into}`]);
  const chosenBy = (choice: string) => singles.find(({ name }) => name === choice);
  // As in `orrery import`, the container takes the only collection, or the one of its name.
  const fitting = singles.filter(({ id }) => open && (singles.length === 1 || id === open.container));
  ask({
    title: `Upload ${archive.path}?`,
    text: `Read as an archive of mongodump, it has ${formatCount(all.length, 'collection')}. ${REPLACES}`,
    notes,
    initial: {
      choice: (fitting.find(({ database }) => database === open?.database) ?? fitting[0])?.name ?? ALL,
    },
    fields: () => [{ name: 'choice', label: 'Collections', options: [ALL, ...options] }],
    details({ choice }) {
      const chosen = chosenBy(choice);
      return chosen ? <PreviewGrid rows={chosen} /> : <Contents all={all} />;
    },
    action: 'Upload',
    async run({ choice }, progress) {
      const chosen = chosenBy(choice);
      const refused: string[] = [];
      try {
        for (const one of chosen ? [chosen] : all) {
          const place = (chosen && open) ?? { database: one.database, container: one.id };
          refused.push(...(await restore(one, writer, place, progress).catch(naming(one.name))));
        }
      } finally {
        onEnd?.();
      }
      if (refused.length > 0) throw new Error(`All items are uploaded, but ${refused.join('; ')}`);
    },
  });
}

function naming(name: string): (error: Error) => never {
  return ({ message }) => {
    throw new Error(`${name}: ${message}`);
  };
}

/** Creates what is missing. Returns the refusals of indexes. */
async function restore(
  { name, settings, indexes, texts }: Collection,
  writer: string,
  place: ContainerName,
  report: Report,
): Promise<string[]> {
  const target = { ...place, api: 'mongo' as const, writer };
  await transfer(writer, { ...target, container: '' }, 'create');
  await transfer(writer, target, 'create', { definition: { settings } });
  const run = (command: string) =>
    runStatement(writer, 'mongo', place, command).then(
      () => undefined,
      ({ message }: Error) => message,
    );
  const refused = await addIndexes({ run }, place.container, indexes);
  await sendRows(
    (rows) => upsertThrough(target, rows),
    texts,
    (text) => report(`${name}: ${text}`),
  );
  return refused.map((problem) => `in ${name}, ${problem}`);
}

function Contents({ all }: { all: readonly Collection[] }) {
  const rowOf = (one: Collection) =>
    one.file === undefined
      ? [one.name, 'View', '', '']
      : [
          one.name,
          seriesOf(one) ? 'Time series' : 'Collection',
          formatNumber(one.texts.length),
          one.indexes.map(({ name }) => name).join(', '),
        ];
  return (
    <div class="stack preview">
      <Table head={['Name', 'Kind', 'Items', 'Indexes']} rows={all.map(rowOf)} />
    </div>
  );
}
