/**
 * Creates the definitions of a restore in the running account.
 *
 * A *staged* container stays hidden from clients while the restore fills it, and is *published* afterwards.
 * Its database and client encryption keys are created at once, unless they exist.
 */

import { isDeepStrictEqual } from 'node:util';
import {
  type AccountState,
  accessOf,
  bucketsField,
  type ContainerRecord,
  type DatabaseRecord,
  type Directory,
} from '../../account/index.ts';
import type { RestoredContainer, RestoredDatabase } from '../../api/management/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  type ContainerDefinition,
  containerBody,
  type Model,
  normalizeAccess,
  normalizeContainer,
  normalizeScript,
  parseBuckets,
  scriptBody,
} from '../../resource/index.ts';

export interface StagingOptions {
  readonly directory: Pick<Directory, 'state' | 'execute'>;
  readonly timeMs: number;
}

/** A graph is a container of the NoSQL API. */
const apiOf = (model: Model | undefined) =>
  model === undefined || model.api === 'gremlin' ? 'NoSQL' : model.api;

const containersIn = ({ containers }: AccountState, rid: string | undefined) =>
  Object.values(containers).filter((one) => (one.staged ?? one).databaseRid === rid);

/** Yields each container once it is staged. @throws DatabaseError `Conflict` if a name is taken. */
export async function* stageDatabase(
  options: StagingOptions,
  wanted: RestoredDatabase,
): AsyncGenerator<ContainerRecord> {
  const { directory, timeMs } = options;
  const existing = Object.values(directory.state.databases).find(({ id }) => id === wanted.id);
  if (existing !== undefined) demandRoom(directory.state, existing, wanted);
  const { rid } = existing ?? (await createDatabase(options, wanted));
  for (const { id, properties } of wanted.encryptionKeys) {
    if (accessOf(directory.state, rid, 'clientencryptionkeys').some((key) => key.id === id)) continue;
    const definition = normalizeAccess('clientencryptionkeys', { ...properties, id });
    await directory.execute({ kind: 'putAccess', databaseRid: rid, ownerRid: rid, definition, timeMs });
  }
  for (const container of wanted.containers) {
    const definition = await fitted(options, rid, container.definition, wanted.model);
    const record = await createContainer(options, rid, { ...container, definition }, true);
    yield record;
    await completeContainer(options, record, container);
  }
}

function demandRoom(state: AccountState, database: DatabaseRecord, wanted: RestoredDatabase): void {
  const refuse = (problem: string) =>
    new DatabaseError('Conflict', `${problem}; restore under another name.`);
  if (apiOf(database.model) !== apiOf(wanted.model))
    throw refuse(`The database ${wanted.id} is of another API`);
  const live = containersIn(state, database.rid).filter(({ staged }) => staged === undefined);
  for (const { definition } of wanted.containers) {
    if (live.some((one) => one.definition.id === definition.id))
      throw refuse(`The container ${wanted.id}/${definition.id} exists`);
    const policy = JSON.stringify(definition.others.clientEncryptionPolicy ?? {});
    for (const { id, properties } of wanted.encryptionKeys.filter(({ id }) =>
      policy.includes(JSON.stringify(id)),
    )) {
      // A key keeps its record when it is wrapped again, but one that was created again is another key.
      const key = accessOf(state, database.rid, 'clientencryptionkeys').find((one) => one.id === id);
      if (key !== undefined && key.createdTs === undefined && !isDeepStrictEqual(key.properties, properties))
        throw refuse(`The database ${wanted.id} has another encryption key '${id}'`);
    }
  }
}

async function createDatabase(
  { directory, timeMs }: StagingOptions,
  { id, model: given, throughput }: RestoredDatabase,
): Promise<DatabaseRecord> {
  let model = given;
  if (model?.api === 'cassandra' && model.schema !== undefined) {
    const { restoredKeyspace } = await import('../../api/cassandra/index.ts');
    model = { ...model, schema: restoredKeyspace(model.schema) };
  }
  return directory.execute({ kind: 'createDatabase', id, model, throughput, timeMs });
}

/** A Cassandra table shares types, and the names of indexes, with its keyspace. */
async function fitted(
  { directory, timeMs }: StagingOptions,
  rid: string,
  definition: ContainerDefinition,
  source: Model | undefined,
): Promise<ContainerDefinition> {
  const { id: name, model } = definition;
  if (model?.api !== 'cassandra' || model.schema === undefined || source?.schema === undefined)
    return definition;
  const { restoredTable } = await import('../../api/cassandra/index.ts');
  const database = directory.state.databases[rid];
  const target = database?.model?.schema ?? {};
  const siblings = containersIn(directory.state, rid)
    .map((one) => (one.staged ?? one).definition)
    .flatMap(({ id, model }) => (id === name || model?.schema === undefined ? [] : [model.schema]));
  const { table, keyspace } = restoredTable({
    name,
    table: model.schema,
    source: source.schema,
    target,
    siblings,
  });
  if (!isDeepStrictEqual(keyspace, target)) {
    const changed = { api: model.api, schema: keyspace };
    await directory.execute({
      kind: 'replaceDatabase',
      rid,
      model: changed,
      ifMatch: database?.etag,
      timeMs,
    });
  }
  return { ...definition, model: { ...model, schema: table } };
}

/** Validates the definition as a client's, since every region must be able to open the container. */
function createContainer(
  { directory, timeMs }: StagingOptions,
  databaseRid: string,
  { definition: given, throughput }: RestoredContainer,
  isStaged: boolean,
): Promise<ContainerRecord> {
  const keys = accessOf(directory.state, databaseRid, 'clientencryptionkeys');
  const { model, restoredAtMs } = given;
  const encryptionKeyIds = new Set(keys.map(({ id }) => id));
  const checked = normalizeContainer(containerBody(given), { previous: given, model, encryptionKeyIds });
  const definition = { ...checked, ...(isStaged && { restoredAtMs: Number(restoredAtMs) }) };
  return directory.execute({
    kind: 'createContainer',
    databaseRid,
    definition,
    throughput,
    isStaged,
    timeMs,
  });
}

/** Adds what the command that creates a container cannot name: its throughput buckets and scripts. */
async function completeContainer(
  { directory, timeMs }: StagingOptions,
  { rid }: ContainerRecord,
  { buckets: given, scripts }: RestoredContainer,
): Promise<void> {
  const offer = Object.values(directory.state.offers).find(({ resourceRid }) => resourceRid === rid);
  if (offer !== undefined && given?.length) {
    // The account directory of an older release would drop the buckets in silence.
    const buckets = bucketsField(directory.state, offer, parseBuckets({ throughputBuckets: [...given] }));
    await directory.execute({
      kind: 'replaceOffer',
      rid: offer.rid,
      throughput: offer.throughput,
      ...buckets,
      timeMs,
    });
  }
  for (const script of scripts) {
    const definition = normalizeScript(script.kind, scriptBody(script));
    await directory.execute({ kind: 'createScript', containerRid: rid, definition, timeMs });
  }
}

/** Creates the global secondary indexes of published containers. Returns a warning for each failure. */
export async function createIndexes(
  options: StagingOptions,
  databaseRid: string,
  indexes: readonly RestoredContainer[],
): Promise<string[]> {
  const warnings: string[] = [];
  for (const index of indexes) {
    try {
      await completeContainer(options, await createContainer(options, databaseRid, index, false), index);
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      warnings.push(`the global secondary index ${index.definition.id} is left out: ${error.message}`);
    }
  }
  return warnings;
}
