/** Creates and deletes databases and containers, each through its own API. */
import { askToDrop } from '../admin/restores.tsx';
import { tolerate } from '../api/http.ts';
import type { Scope } from '../api/items.ts';
import { provider, resourceId } from '../api/provider.ts';
import { type HeaderMap, pathOf, runStatement, sql } from '../api/sql.ts';
import { API_NAMES, type Api } from '../api/types.ts';
import { ask, type Field } from '../ui/dialog.tsx';
import { navigate } from '../ui/state.ts';
import { releaseDrafts } from './unsaved.ts';

const DEFAULTS = {
  api: 'sql',
  database: '',
  container: '',
  partitionKey: '/pk',
  columns: 'id text PRIMARY KEY, value text',
  scaling: 'manual',
  throughput: '',
  uniqueKeys: '',
  shardKey: '',
  conflicts: 'discard',
  hours: '24',
  path: '',
  procedure: '',
};
type Form = typeof DEFAULTS;

export const TABLE_DATABASE = 'TablesDB';
const CONFLICT_MODES = {
  discard: 'Last writer wins, losers are discarded',
  keep: 'Last writer wins, losers are kept for a time',
  custom: 'Custom: by hand or by a stored procedure',
};

const SCALINGS = { manual: 'Manual', autoscale: 'Autoscale' };

export function cqlName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

function conflictPolicyOf({ conflicts, hours, path, procedure }: Form): object {
  if (conflicts === 'custom') return { mode: 'Custom', conflictResolutionProcedure: procedure };
  if (path && !path.startsWith('/')) throw new Error('The resolution path must start with a slash.');
  const loserRetentionSeconds = conflicts === 'keep' ? Math.round(Number(hours) * 3600) : undefined;
  return { mode: 'LastWriterWins', conflictResolutionPath: path, loserRetentionSeconds };
}

function partitionKeyOf({ partitionKey }: Form): object {
  const paths = partitionKey.split(',').map((path) => path.trim());
  return { paths, kind: paths.length > 1 ? 'MultiHash' : 'Hash', version: 2 };
}

/** One list of paths for each unique key: `/email; /first, /last`. */
function uniqueKeysOf({ uniqueKeys }: Form): string[][] {
  const keys = uniqueKeys.split(';').filter((key) => key.trim() !== '');
  return keys.map((key) => key.split(',').map((path) => path.trim()));
}

/** Chooses an API's form of the throughput; undefined if the form gives none. */
function throughputOf<T>(
  { scaling, throughput }: Form,
  manual: (units: number) => T,
  autoscale: (units: number) => T,
): T | undefined {
  if (throughput === '' && scaling === 'manual') return undefined;
  return (scaling === 'manual' ? manual : autoscale)(Number(throughput));
}

/** A PUT would redefine a resource that exists, so this returns false instead. */
async function provide(collection: string, id: string, definition?: object, form?: Form): Promise<boolean> {
  const path = `${collection}/${encodeURIComponent(id)}`;
  if ((await provider('GET', path).catch(tolerate(404))) !== null) return false;
  const options =
    form &&
    throughputOf<object>(
      form,
      (throughput) => ({ throughput }),
      (maxThroughput) => ({ autoscaleSettings: { maxThroughput } }),
    );
  await provider('PUT', path, { properties: { resource: { id, ...definition }, options: options ?? {} } });
  return true;
}

async function provideContainer(collection: string, form: Form, definition?: object): Promise<void> {
  if (!(await provide(collection, form.container, definition, form)))
    throw new Error(`${form.container} already exists.`);
}

function uniqueKeyPolicyOf(form: Form): object | undefined {
  const uniqueKeys = uniqueKeysOf(form).map((paths) => ({ paths }));
  return uniqueKeys.length > 0 ? { uniqueKeys } : undefined;
}

function offerHeadersOf(form: Form): HeaderMap | undefined {
  return throughputOf<HeaderMap>(
    form,
    (units) => ({ 'x-ms-offer-throughput': String(units) }),
    (maxThroughput) => ({ 'x-ms-cosmos-offer-autopilot-settings': JSON.stringify({ maxThroughput }) }),
  );
}

function createCollectionCommand(form: Form): object {
  const indexes = uniqueKeysOf(form).map((fields) => ({
    key: Object.fromEntries(fields.map((field) => [field, 1])),
    name: fields.map((field) => `${field}_1`).join('_'),
    unique: true,
  }));
  return {
    customAction: 'CreateCollection',
    collection: form.container,
    shardKey: form.shardKey.trim() || undefined,
    indexes,
    ...throughputOf<object>(
      form,
      (offerThroughput) => ({ offerThroughput }),
      (maxThroughput) => ({ autoScaleSettings: { maxThroughput } }),
    ),
  };
}

const CREATORS: Record<Api, (region: string, form: Form) => Promise<unknown>> = {
  async sql(region, form) {
    const body = {
      id: form.container,
      partitionKey: partitionKeyOf(form),
      conflictResolutionPolicy: conflictPolicyOf(form),
      uniqueKeyPolicy: uniqueKeyPolicyOf(form),
    };
    await sql(region, 'POST', ['dbs'], { id: form.database }).catch(tolerate(409));
    await sql(region, 'POST', ['dbs', form.database, 'colls'], body, offerHeadersOf(form));
  },
  mongo: (region, form) => runStatement(region, 'mongo', form, JSON.stringify(createCollectionCommand(form))),
  async cassandra(region, form) {
    const { database, container, columns } = form;
    const offer = throughputOf(
      form,
      (units) => ` WITH cosmosdb_provisioned_throughput = ${units}`,
      (units) => ` WITH cosmosdb_autoscale_max_throughput = ${units}`,
    );
    const run = (text: string) => runStatement(region, 'cassandra', { database: '', container: '' }, text);
    const replication = "{'class': 'SimpleStrategy', 'replication_factor': 1}";
    await run(`CREATE KEYSPACE IF NOT EXISTS ${cqlName(database)} WITH replication = ${replication}`);
    await run(`CREATE TABLE ${cqlName(database)}.${cqlName(container)} (${columns})${offer ?? ''}`);
  },
  async gremlin(region, form) {
    // Any NoSQL container can serve as a graph.
    if ((await resourceId()) === undefined) return CREATORS.sql(region, form);
    await provide('/gremlinDatabases', form.database);
    const definition = { partitionKey: partitionKeyOf(form) };
    return provideContainer(
      `/gremlinDatabases/${encodeURIComponent(form.database)}/graphs`,
      form,
      definition,
    );
  },
  async table(region, form) {
    if ((await resourceId()) !== undefined) return provideContainer('/tables', form);
    const offer = throughputOf(
      form,
      (units) => `manual ${units}`,
      (units) => `autoscale ${units}`,
    );
    return runStatement(region, 'table', form, offer ?? '', { write: 'create' });
  },
};

/** Also creates the database, if it is missing. */
export function createContainer(region: string, given: Partial<Form>): Promise<unknown> {
  const form = { ...DEFAULTS, ...given };
  return CREATORS[form.api as Api](region, form);
}

function sqlFields({ conflicts }: Form): (Field<keyof Form> | false)[] {
  return [
    {
      name: 'uniqueKeys',
      label: 'Unique keys (optional)',
      isOptional: true,
      hint: 'For example /email; /first, /last. Each holds within a partition, and cannot be changed later.',
    },
    {
      name: 'conflicts',
      label: 'Conflict resolution',
      options: Object.entries(CONFLICT_MODES),
      hint: 'This cannot be changed later.',
    },
    conflicts === 'keep' && { name: 'hours', label: 'Hours to keep losers', type: 'number' },
    conflicts === 'custom'
      ? { name: 'procedure', label: 'Merge procedure (optional)', isOptional: true }
      : {
          name: 'path',
          label: 'Resolution path (optional)',
          isOptional: true,
          hint: 'The highest number at this path wins, instead of the latest write.',
        },
  ];
}

const MONGO_FIELDS: Field<keyof Form>[] = [
  {
    name: 'shardKey',
    label: 'Shard key (optional)',
    isOptional: true,
    hint: 'One field. It cannot be changed later.',
  },
  {
    name: 'uniqueKeys',
    label: 'Unique indexes (optional)',
    isOptional: true,
    hint: 'For example email; first, last.',
  },
];

export function askToCreateContainer(region: string, database = ''): void {
  ask<keyof Form>({
    title: 'New container',
    action: 'Create',
    isWide: true,
    initial: { ...DEFAULTS, database },
    fields: (form) => [
      { name: 'api', label: 'API', options: Object.entries(API_NAMES) },
      form.api !== 'table' && { name: 'database', label: 'Database (new or existing)' },
      { name: 'container', label: 'Name' },
      form.api === 'cassandra' && { name: 'columns', label: 'Columns in CQL' },
      ['sql', 'gremlin'].includes(form.api) && { name: 'partitionKey', label: 'Partition key' },
      { name: 'scaling', label: 'Scaling', options: Object.entries(SCALINGS) },
      form.scaling === 'manual'
        ? { name: 'throughput', label: 'Throughput in RU/s (optional)', type: 'number', isOptional: true }
        : { name: 'throughput', label: 'Maximum throughput in RU/s', type: 'number' },
      ...(form.api === 'sql' ? sqlFields(form) : []),
      ...(form.api === 'mongo' ? MONGO_FIELDS : []),
    ],
    async run(form) {
      // The form keeps what the user typed for another API.
      const hasUniqueKeys = form.api === 'sql' || form.api === 'mongo';
      await createContainer(region, hasUniqueKeys ? form : { ...form, uniqueKeys: '' });
      navigate('data', {
        database: form.api === 'table' ? TABLE_DATABASE : form.database,
        container: form.container,
      });
    },
  });
}

export function askToDeleteContainer(scope: Scope): void {
  askToDrop(`the container ${scope.container}`, 'All its items are deleted in every region.', async () => {
    await sql(scope.writer, 'DELETE', pathOf(scope));
    releaseDrafts();
    navigate('data', { database: scope.database });
  });
}

export function askToDeleteDatabase(region: string, database: string): void {
  askToDrop(`the database ${database}`, 'All its containers are deleted in every region.', async () => {
    await sql(region, 'DELETE', ['dbs', database]);
    navigate('data');
  });
}
