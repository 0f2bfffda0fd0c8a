/** Recognizes the file of an import, chooses its API and checks its container, without writing anything. */
import type { JsonObject } from '../../base/index.ts';
import type { IMPORT_OPTIONS } from '../../config/index.ts';
import { splitPath } from '../../resource/index.ts';
import { parseColumnTypes } from '../files/csv/column-types.ts';
import type { OtherApi } from '../files/item-ids.ts';
import { type ItemFile, openItems, type ReadOptions } from '../files/item-rows.ts';
import { isBson } from '../files/mongodump/bson-documents.ts';
import { seriesOf } from '../files/mongodump/collections.ts';
import { flatElement } from '../files/preview.ts';
import { sampled } from '../files/row-sample.ts';
import type { FileBytes } from '../files/text-file.ts';
import { CommandError } from '../terminal.ts';
import { API_NAMES, ApiContainer, type Description, type Found, findContainer } from './api-container.ts';
import type { Invocation } from './container-command.ts';
import { sha256 } from './disk-file.ts';
import type { Source } from './import-sources.ts';
import {
  apiMismatch,
  checkKeySpelling,
  evidentApi,
  keyForApi,
  likelyApi,
  requireSchema,
} from './new-container.ts';
import { keyNamesOf, partitionKeyOf } from './partition-keys.ts';

export type Import = Invocation<typeof IMPORT_OPTIONS>;

export interface ImportPlan extends ItemFile {
  /** The container has to be created. */
  readonly isNew: boolean;
  /** Of the container's partition key. */
  readonly paths: readonly string[];
  readonly description: Description | undefined;
}

type Reading = Pick<ReadOptions, 'note' | 'vertexIds' | 'headerlessError'>;

/** A Cassandra table's CSV has no header, so reading it for NoSQL would turn its first row into names. */
const HEADERLESS_IN_KEYSPACE =
  'the file seems to have no header, so nothing was created. Create the table with CQL, ' +
  "or pass --schema 'id int PRIMARY KEY, name text'; for a NoSQL container, pass --api nosql";

/** @throws CommandError */
export async function planImport(
  invocation: Import & Pick<Source, 'dumped'>,
  bytes: FileBytes,
  reading: Reading,
): Promise<ImportPlan> {
  const { client, database, values } = invocation;
  const found = await findContainer(client, invocation, values.api);
  if (values.schema !== undefined && found.api !== 'cassandra')
    throw new CommandError('--schema applies only to a Cassandra table; see --api');
  const isNew = found.paths === undefined;
  const isInferred = values.api === undefined && isNew;
  const planAs = (api: OtherApi | 'nosql') =>
    planImport({ ...invocation, values: { ...values, api } }, bytes, {
      ...reading,
      headerlessError: found.api === 'cassandra' ? HEADERLESS_IN_KEYSPACE : undefined,
    });
  const fits = (api: OtherApi, items?: readonly JsonObject[]): boolean => {
    const reason = apiMismatch(api, values, items);
    if (reason !== undefined)
      reading.note(`the container is for NoSQL, not for the ${API_NAMES[api]} API: ${reason}`);
    return reason === undefined;
  };
  if (isInferred && found.api !== undefined && !fits(found.api)) return planAs('nosql');
  /** The notes wait until the API is certain, because the file may have to be read again for another. */
  let held: string[] | undefined = isInferred ? [] : undefined;
  const description = await describe(invocation, found);
  // Text with a partition key is how documents move from MongoDB to NoSQL.
  const mayBeMongo = isNew && (values.partitionKey === undefined || isBson(bytes));
  const file = await openItems(bytes, {
    ...values,
    ...reading,
    types: values.types === undefined ? undefined : parseColumnTypes(values.types),
    api: found.api,
    // Any NoSQL container can serve as a graph.
    otherApis: (values.api ?? found.api) !== undefined ? [] : mayBeMongo ? ['gremlin', 'mongo'] : ['gremlin'],
    note: (message) => void (held?.push(message) ?? reading.note(message)),
    sha256,
    keyNames: keyNamesOf(found.paths ?? []),
    series: seriesOf(invocation.dumped, description),
    cqlColumns: description?.columns,
  });
  const [sample, rows] = isNew ? sampled(file.rows) : [[], file.rows];
  const inferred = isInferred ? (file.api ?? evidentApi(sample, database, values.partitionKey)) : undefined;
  if (inferred !== undefined && !fits(inferred, sample)) return planAs('nosql');
  if (inferred !== undefined && inferred !== file.api) return planAs(inferred);
  for (const message of held ?? []) reading.note(message);
  held = undefined;
  const [first] = isNew && sample.length === 0 ? rows : [];
  if (first !== undefined && 'problem' in first)
    throw new CommandError(
      `${bytes.path}, line ${first.line}: ${first.problem}. ` +
        `Read as ${file.format}, the file gives no item, so nothing was created`,
    );
  // A column such as `ID` becomes the property `id`, so a key path that names it is changed too.
  const wanted = partitionKeyOf(values.partitionKey ?? '/id').paths.map((path) =>
    file.api === undefined && file.idHeading !== undefined && path === `/${file.idHeading}` ? '/id' : path,
  );
  const plan = { ...file, rows, isNew, description, paths: found.paths ?? wanted };
  if (isNew) checkNew(invocation, plan, sample, reading.note);
  else checkExisting(invocation, plan, wanted.join(), reading.note);
  return plan;
}

/** A Cassandra table says how to read its file, so the server describes a new one from its schema. */
async function describe(invocation: Import, { api, paths }: Found): Promise<Description | undefined> {
  if (api === undefined) return undefined;
  const through = new ApiContainer(invocation.client, api, invocation);
  if (paths !== undefined) return through.describe();
  const { schema } = invocation.values;
  requireSchema(api, invocation, schema);
  return schema === undefined ? undefined : through.describe({ schema });
}

function checkNew(
  { values }: Import,
  { api, paths }: ImportPlan,
  sample: readonly JsonObject[],
  note: Reading['note'],
): void {
  const key = api && keyForApi(api, values.partitionKey);
  if (api === undefined) checkKeySpelling(paths.map(splitPath), sample, note);
  else if (key !== undefined && api === 'mongo') checkKeySpelling([key.split('.')], sample, note);
  else if (key !== undefined) checkKeySpelling(paths.map(splitPath), sample.map(flatElement), note);
  const other = (api ?? values.api) === undefined ? likelyApi(sample[0]) : undefined;
  if (other !== undefined)
    note(`the rows seem to be of the ${API_NAMES[other]} API, but the container is for NoSQL; see --api`);
}

function checkExisting(
  { database, container, values }: Import,
  { api, paths, description }: ImportPlan,
  wanted: string,
  note: Reading['note'],
): void {
  const name = `${database}/${container}`;
  if (values.schema !== undefined) note(`${name} exists, and keeps its own schema`);
  if (values.partitionKey === undefined) return;
  if (api !== undefined && description !== undefined) {
    const key = keyForApi(api, values.partitionKey);
    if (key !== undefined && key !== description.partitionKey)
      throw new CommandError(`${name} exists with the key ${description.partitionKey ?? 'none'}, not ${key}`);
  } else if (![wanted, partitionKeyOf(values.partitionKey).paths.join()].includes(paths.join()))
    throw new CommandError(`${name} exists with the partition key ${paths.join()}, not ${wanted}`);
}
