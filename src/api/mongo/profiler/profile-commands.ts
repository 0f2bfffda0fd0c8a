/** The command `profile`, and the commands on the collection `system.profile`, which is in no catalog. */

import { refusesStrictly } from '../../protocol/index.ts';
import {
  compareValues,
  type Doc,
  decodeDocument,
  doc,
  double,
  encodeDocument,
  isNumeric,
  MongoError,
  toNumber,
} from '../bson/index.ts';
import { compileFilter } from '../match/index.ts';
import type { Command, Commands, Operation } from '../operation.ts';
import { type Batches, runPipeline } from '../pipeline/index.ts';
import { compileProjection } from '../projection/index.ts';
import { batchesOf } from '../query/aggregation.ts';
import { sliced } from '../query/light-batches.ts';
import { projected } from '../query/ordering.ts';
import { pipelineContext } from '../query/pipeline-context.ts';
import { sourceOf } from '../session/cursors.ts';
import { filterOf, type ProfileChange, type ProfileSettings } from './profiler.ts';

const NAME = 'system.profile';
const SLOW_MS_DEFAULT = 100;
const BYTES_MAX = 64 << 20;

/** Applies the change on every node of the region, because a client's next command may run on any. */
async function change(operation: Operation, made: ProfileChange): Promise<void> {
  const { services, database } = operation;
  operation.requireWriteAccess();
  services.activity.profiler.apply(database, made);
  await services.nodes.ask({ kind: 'profile', database, change: made });
}

function settingsOf({ services, database }: Operation): ProfileSettings {
  const slowMs = services.slowLog?.thresholdMs ?? SLOW_MS_DEFAULT;
  return (
    services.activity.profiler.settingsOf(database) ?? { level: 0, slowMs, sampleRate: 1, filter: undefined }
  );
}

function numberOf(operation: Operation, field: string): number | undefined {
  const value = operation.value(field);
  return value === undefined
    ? undefined
    : isNumeric(value)
      ? toNumber(value)
      : operation.wrongType(field, 'long');
}

async function profile(operation: Operation): Promise<Doc> {
  const was = settingsOf(operation);
  const given = numberOf(operation, 'profile') ?? operation.wrongType('profile', 'long');
  const sampleRate = numberOf(operation, 'sampleRate') ?? was.sampleRate;
  if (!(sampleRate >= 0 && sampleRate <= 1))
    throw new MongoError('BadValue', "'sampleRate' must be between 0.0 and 1.0 inclusive");
  const filter =
    operation.value('filter') === 'unset' ? undefined : (operation.document('filter') ?? filterOf(was));
  // Called only for its check.
  if (filter !== undefined) compileFilter(filter, { ...operation.contextFor(undefined), scripts: undefined });
  const settings = {
    // Any other level only asks for the settings.
    level: [0, 1, 2].includes(given) ? given : was.level,
    slowMs: Math.trunc(numberOf(operation, 'slowms') ?? was.slowMs),
    sampleRate,
    filter: filter && encodeDocument(filter),
  };
  const isSame = (['level', 'slowMs', 'sampleRate'] as const).every((key) => settings[key] === was[key]);
  // Setting a level again reaches the nodes that have restarted since it was set.
  const isRepeated =
    given >= 0 && operation.services.activity.profiler.settingsOf(operation.database) !== undefined;
  if (!isSame || isRepeated || operation.body.has('filter'))
    await change(operation, { kind: 'set', settings });
  return doc({
    was: was.level,
    slowms: was.slowMs,
    sampleRate: double(was.sampleRate),
    filter: filterOf(was),
  });
}

/** The entries of all the region's nodes, the oldest first. */
async function entriesOf({ services, database }: Operation): Promise<Doc[]> {
  const { activity, nodes } = services;
  const others = await nodes.ask<Buffer[]>({ kind: 'profiled', database });
  const entries = [...activity.profiler.entriesOf(database), ...others.flat()].map((one) =>
    decodeDocument(one),
  );
  return entries.sort((a, b) => compareValues(a.get('ts'), b.get('ts')));
}

async function read(operation: Operation, stages: Doc[], isBackward = false): Promise<Batches> {
  const entries = await entriesOf(operation);
  operation.work.matchedBytes += operation.services.activity.profiler.bytesMaxOf(operation.database) ?? 0;
  const context = pipelineContext(operation, operation.contextFor(undefined));
  return runPipeline(stages, batchesOf(isBackward ? entries.reverse() : entries), context);
}

/** The entries that a `find` or `count` selects. */
async function matching(operation: Operation, field: string): Promise<Batches> {
  const sort = operation.document('sort');
  const natural = sort?.get('$natural');
  const stages = [doc({ $match: operation.document(field) ?? doc() })];
  if (sort?.size && natural === undefined) stages.push(doc({ $sort: sort }));
  const input = await read(operation, stages, isNumeric(natural) && toNumber(natural) < 0);
  const projection = operation.document('projection');
  const project = projection?.size
    ? compileProjection(projection, operation.contextFor(undefined))
    : undefined;
  const page = sliced(input, operation.count('skip') ?? 0, operation.count('limit') || Infinity);
  return projected(page, operation, project);
}

async function find(operation: Operation): Promise<Doc> {
  operation.refuse(['tailable', 'hint', 'min', 'max', 'returnKey', 'showRecordId']);
  return operation.services.cursors.open(operation, NAME, sourceOf(await matching(operation, 'filter')));
}

async function count(operation: Operation): Promise<Doc> {
  let n = 0;
  for await (const batch of await matching(operation.refuse(['hint']), 'query')) n += batch.length;
  return doc({ n });
}

async function distinct(operation: Operation): Promise<Doc> {
  const path = `$${operation.refuse(['hint']).string('key') ?? operation.missing('key')}`;
  const stages = [
    { $match: operation.document('query') ?? doc() },
    { $unwind: path },
    { $group: { _id: path } },
    { $sort: { _id: 1 } },
  ].map((stage) => doc(stage));
  const values = [];
  for await (const batch of await read(operation, stages))
    values.push(...batch.map((one) => one.get('_id') ?? null));
  return doc({ values });
}

async function aggregate(operation: Operation): Promise<Doc> {
  const stages = operation.refuse(['explain', 'hint']).documents('pipeline') ?? operation.missing('pipeline');
  const source = sourceOf(await read(operation, stages));
  // An output stage runs now, even if the first batch may hold no document.
  if (stages.at(-1)?.has('$out') || stages.at(-1)?.has('$merge'))
    while (await source.next(0)) await operation.pause();
  return operation.services.cursors.open(operation, NAME, source);
}

/** Gives `system.profile` another size than the default. */
async function create(operation: Operation): Promise<Doc> {
  const { services, database } = operation;
  const bytesMax = operation.count('size');
  if (!operation.refuse(['max']).flag('capped') || bytesMax === undefined || bytesMax > BYTES_MAX)
    throw new MongoError(
      'InvalidOptions',
      `${NAME} must be capped, with a size of at most ${BYTES_MAX} bytes`,
    );
  if ((services.activity.profiler.bytesMaxOf(database) ?? bytesMax) !== bytesMax)
    throw new MongoError(
      'NamespaceExists',
      `namespace ${database}.${NAME} already exists, but with different options`,
    );
  await change(operation, { kind: 'create', bytesMax });
  return doc({});
}

async function drop(operation: Operation): Promise<Doc> {
  const { services, database } = operation;
  if (settingsOf(operation).level > 0)
    throw new MongoError('IllegalOperation', `turn off profiling before dropping ${NAME} collection`);
  const exists = services.activity.profiler.bytesMaxOf(database) !== undefined;
  await change(operation, { kind: 'drop' });
  return doc(exists ? { nIndexesWas: 0, ns: `${database}.${NAME}` } : {});
}

const ON_PROFILE = new Map(Object.entries({ find, count, distinct, aggregate, create, drop }));

/** How to run the command, if it names `system.profile` or drops a database that has been profiled. */
export function profileCommandOf(operation: Operation, listed: Command): Command['run'] | undefined {
  const { name, body, database, services } = operation;
  if (body.get(name) === NAME) {
    const run = ON_PROFILE.get(name);
    const place = { database, container: NAME };
    return run && refusesStrictly(services, 'mongo', "The profiler's collection", place) ? undefined : run;
  }
  if (name !== 'dropDatabase') return undefined;
  const { profiler } = services.activity;
  if (profiler.settingsOf(database) === undefined && profiler.bytesMaxOf(database) === undefined)
    return undefined;
  return async () => {
    const reply = await listed.run(operation);
    await change(operation, { kind: 'dropDatabase' });
    return reply;
  };
}

export const PROFILE_COMMANDS: Commands = {
  profile: { access: 'read', fields: ['slowms', 'sampleRate', 'filter'], run: profile },
};
