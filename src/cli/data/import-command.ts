import type { JsonObject } from '../../base/index.ts';
import { IMPORT_OPTIONS } from '../../config/index.ts';
import { splitPath } from '../../resource/index.ts';
import type { OtherApi } from '../files/item-ids.ts';
import { openItems } from '../files/item-rows.ts';
import type { BadRow, FileBytes } from '../files/text-file.ts';
import { CommandError, printable } from '../terminal.ts';
import { API_NAMES, ApiContainer, type Found, findContainer } from './api-container.ts';
import { containerCommand, type Invocation } from './container-command.ts';
import { sha256, withUnpacked } from './disk-file.ts';
import {
  apiMismatch,
  checkKeySpelling,
  createInApi,
  evidentApi,
  keyForApi,
  likelyApi,
  sampled,
} from './new-container.ts';
import { counted, noteLine, type Progress, startProgress } from './output.ts';
import { keyNamesOf, partitionKeyOf } from './partition-keys.ts';
import { RowLoader } from './row-loader.ts';

type Import = Invocation<typeof IMPORT_OPTIONS>;

/** `orrery import`: exits with 1 if any row failed. */
export const importItems = containerCommand({
  usage: 'orrery import DATABASE/CONTAINER FILE [flags]',
  options: IMPORT_OPTIONS,
  takesArgument: true,
  run: (invocation) => withUnpacked(invocation.argument, (file) => run(invocation, file)),
});

/** A Cassandra table's CSV has no header, so reading it for NoSQL would turn its first row into names. */
const HEADERLESS_IN_KEYSPACE =
  'the file seems to have no header, so nothing was created. Create the table with CQL, ' +
  "or pass --schema 'id int PRIMARY KEY, name text'; for a NoSQL container, pass --api nosql";

async function run(invocation: Import, bytes: FileBytes, headerlessError?: string): Promise<number> {
  const { client, link, values, json, terminal } = invocation;
  let progress: Progress | undefined;
  const say = (line: string) => (progress?.say ?? terminal.err)(line);
  /** The notes wait until the API is certain, because the file may have to be read again for another. */
  let held: string[] | undefined = [];
  const note = (message: string) => void (held?.push(message) ?? say(noteLine(json, message)));
  const onBadRow = (row: BadRow) =>
    say(
      json
        ? JSON.stringify({ event: 'bad-row', ...row })
        : printable(`orrery: ${bytes.path}, line ${row.line}: ${row.problem}`),
    );
  const found = await findContainer(client, invocation, values.api);
  const { api } = found;
  if (values.schema !== undefined && api !== 'cassandra')
    throw new CommandError('--schema applies only to a Cassandra table; see --api');
  const through = api && new ApiContainer(client, api, invocation);
  const isInferred = values.api === undefined && found.paths === undefined;
  const runAs = (other: OtherApi | 'nosql') =>
    run(
      { ...invocation, values: { ...values, api: other } },
      bytes,
      api === 'cassandra' ? HEADERLESS_IN_KEYSPACE : undefined,
    );
  const fits = (inferred: OtherApi, items?: readonly JsonObject[]): boolean => {
    const reason = apiMismatch(inferred, values, items);
    if (reason !== undefined)
      say(noteLine(json, `the container is for NoSQL, not for the ${API_NAMES[inferred]} API: ${reason}`));
    return reason === undefined;
  };
  if (isInferred && api !== undefined && !fits(api)) return runAs('nosql');
  // A Cassandra table says how to read its file, and the other containers take their key from the file.
  if (!isInferred || api === 'cassandra') held = undefined;
  if (api === 'cassandra') await ensureInApi(invocation, found, [], note);
  const cqlColumns = api === 'cassandra' ? (await through?.describe())?.columns : undefined;
  const keyNames = keyNamesOf(found.paths ?? []);
  const file = await openItems(bytes, {
    ...values,
    api,
    note,
    sha256,
    keyNames,
    cqlColumns,
    headerlessError,
  });
  const [sample, rows] = found.paths === undefined ? sampled(file.rows) : [[], file.rows];
  if (held !== undefined) {
    const inferred = api ?? evidentApi(sample, invocation.database, values.partitionKey);
    if (inferred !== undefined && !fits(inferred, sample)) return runAs('nosql');
    if (inferred !== undefined && inferred !== api) return runAs(inferred);
    for (const message of held) say(noteLine(json, message));
    held = undefined;
  }
  if (api === undefined) await ensureContainer(invocation, { ...found, ...file, sample, note });
  else if (api !== 'cassandra') await ensureInApi(invocation, found, sample, note);
  progress = await startProgress(terminal, !json, async () => bytes.size);
  const onProgress = (): void => progress.update(file.progress() * bytes.size, loader.counts.imported);
  const { keepExisting } = values;
  const loader = new RowLoader({ client, link, through, keepExisting, onBadRow, note, onProgress });
  const { counts } = loader;
  try {
    await loader.load(rows, (line) => `line ${line}`);
  } finally {
    progress.stop();
    terminal.out(json ? JSON.stringify({ event: 'imported', ...counts }) : summary(counts));
  }
  return counts.failed === 0 ? 0 : 1;
}

interface Findings extends Found {
  readonly idHeading: string | undefined;
  /** The first items, if there is no container. */
  readonly sample: readonly JsonObject[];
  readonly note: (message: string) => void;
}

async function ensureContainer(
  { client, database, container, values }: Import,
  { paths: present, idHeading, sample, note }: Findings,
): Promise<void> {
  const given = partitionKeyOf(values.partitionKey ?? '/id');
  // A column such as `ID` becomes the property `id`, so a key path that names it is changed too.
  const paths = given.paths.map((path) =>
    idHeading !== undefined && path === `/${idHeading}` ? '/id' : path,
  );
  const wanted = paths.join(',');
  if (present === undefined) {
    checkKeySpelling(paths.map(splitPath), sample, note);
    await client.ensure('dbs', { id: database });
    await client.ensure(`dbs/${database}/colls`, { id: container, partitionKey: { ...given, paths } });
    note(`created ${database}/${container} with the partition key ${wanted}`);
    const other = values.api === undefined ? likelyApi(sample[0]) : undefined;
    if (other !== undefined)
      note(`the rows seem to be of the ${API_NAMES[other]} API, but the container is for NoSQL; see --api`);
  } else if (
    values.partitionKey !== undefined &&
    ![wanted, given.paths.join(',')].includes(present.join(','))
  ) {
    throw new CommandError(
      `${database}/${container} exists with the partition key ${present.join(',')}, not ${wanted}`,
    );
  }
}

async function ensureInApi(
  invocation: Import,
  { api = 'gremlin', paths }: Found,
  sample: readonly JsonObject[],
  note: (message: string) => void,
): Promise<void> {
  const { client, database, container, values } = invocation;
  const key = keyForApi(api, values.partitionKey);
  if (paths !== undefined) {
    const { partitionKey } = await new ApiContainer(client, api, invocation).describe();
    if (key !== undefined && key !== partitionKey)
      throw new CommandError(
        `${database}/${container} exists with the key ${partitionKey ?? 'none'}, not ${key}`,
      );
    if (values.schema !== undefined) note(`${database}/${container} exists, and keeps its own schema`);
    return;
  }
  if (key !== undefined && api === 'mongo') checkKeySpelling([key.split('.')], sample, note);
  else if (key !== undefined) {
    const flat = sample.map(({ properties, ...members }) => ({ ...members, ...Object(properties) }));
    checkKeySpelling(key.split(',').map(splitPath), flat, note);
  }
  await createInApi(client, api, invocation, values);
  note(`created ${database}/${container} for the ${API_NAMES[api]} API${key ? `, with the key ${key}` : ''}`);
}

function summary({ imported, replaced, kept, failed }: RowLoader['counts']): string {
  const parts = [`imported ${counted(imported, 'item')}`];
  if (replaced > 0) parts.push(`${replaced} of them replaced an item with the same id`);
  if (kept > 0) parts.push(`kept ${counted(kept, 'existing item')}`);
  if (failed > 0) parts.push(`${counted(failed, 'row')} failed`);
  return parts.join('; ');
}
