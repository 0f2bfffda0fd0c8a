/** Creates and deletes databases and containers, each through its own API. */
import { tolerate } from '../api/http.ts';
import type { Scope } from '../api/items.ts';
import { provider, resourceId } from '../api/provider.ts';
import { type HeaderMap, pathOf, runStatement, sql } from '../api/sql.ts';
import { API_NAMES, type Api } from '../api/types.ts';
import { ask, askToDelete, type Field } from '../ui/dialog.tsx';
import { navigate } from '../ui/state.ts';
import { releaseDrafts } from './unsaved.ts';

const DEFAULTS = {
  api: 'sql',
  database: '',
  container: '',
  partitionKey: '/pk',
  columns: 'id text PRIMARY KEY, value text',
  throughput: '',
  conflicts: 'discard',
  hours: '24',
  path: '',
  procedure: '',
};
type Form = typeof DEFAULTS;

export const TABLE_DATABASE = 'TablesDB';
/** See docs/table.md. */
const TABLE_DEFINITION = {
  partitionKey: { paths: ['/$pk'], kind: 'Hash', version: 2 },
  indexingPolicy: {
    includedPaths: [{ path: '/*' }],
    compositeIndexes: [[{ path: '/"$pk"' }, { path: '/id' }]],
  },
};
const CONFLICT_MODES = {
  discard: 'Last writer wins, losers are discarded',
  keep: 'Last writer wins, losers are kept for a time',
  custom: 'Custom: by hand or by a stored procedure',
};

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

/** A PUT would redefine a resource that exists. */
async function provideIfMissing(collection: string, id: string, definition?: object): Promise<string> {
  const path = `${collection}/${encodeURIComponent(id)}`;
  const existing = await provider('GET', path).catch(tolerate(404));
  if (existing === null)
    await provider('PUT', path, { properties: { resource: { id, ...definition }, options: {} } });
  return path;
}

const CREATORS: Record<Api, (region: string, form: Form) => Promise<unknown>> = {
  async sql(region, form) {
    const body = {
      id: form.container,
      partitionKey: partitionKeyOf(form),
      conflictResolutionPolicy: conflictPolicyOf(form),
    };
    const headers: HeaderMap = form.throughput ? { 'x-ms-offer-throughput': form.throughput } : {};
    await sql(region, 'POST', ['dbs'], { id: form.database }).catch(tolerate(409));
    await sql(region, 'POST', ['dbs', form.database, 'colls'], body, headers);
  },
  mongo: (region, form) => runStatement(region, 'mongo', form, JSON.stringify({ create: form.container })),
  async cassandra(region, { database, container, columns }) {
    const run = (text: string) => runStatement(region, 'cassandra', { database: '', container: '' }, text);
    const replication = "{'class': 'SimpleStrategy', 'replication_factor': 1}";
    await run(`CREATE KEYSPACE IF NOT EXISTS ${cqlName(database)} WITH replication = ${replication}`);
    await run(`CREATE TABLE ${cqlName(database)}.${cqlName(container)} (${columns})`);
  },
  async gremlin(region, form) {
    // Any SQL container can serve as a graph.
    if ((await resourceId()) === undefined) return CREATORS.sql(region, form);
    const database = await provideIfMissing('/gremlinDatabases', form.database);
    return provideIfMissing(`${database}/graphs`, form.container, { partitionKey: partitionKeyOf(form) });
  },
  async table(region, { container }) {
    if ((await resourceId()) !== undefined) return provideIfMissing('/tables', container);
    await sql(region, 'POST', ['dbs'], { id: TABLE_DATABASE }).catch(tolerate(409));
    return sql(region, 'POST', ['dbs', TABLE_DATABASE, 'colls'], { id: container, ...TABLE_DEFINITION });
  },
};

/** Also creates the database, if it is missing. */
export function createContainer(region: string, given: Partial<Form>): Promise<unknown> {
  const form = { ...DEFAULTS, ...given };
  return CREATORS[form.api as Api](region, form);
}

function sqlFields({ conflicts }: Form): (Field<keyof Form> | false)[] {
  return [
    { name: 'throughput', label: 'Throughput in RU/s (optional)', type: 'number', isOptional: true },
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

export function askToCreateContainer(region: string, database = ''): void {
  ask<keyof Form>({
    title: 'New container',
    action: 'Create',
    initial: { ...DEFAULTS, database },
    fields: (form) => [
      { name: 'api', label: 'API', options: Object.entries(API_NAMES) },
      form.api !== 'table' && { name: 'database', label: 'Database (new or existing)' },
      { name: 'container', label: 'Name' },
      form.api === 'cassandra' && { name: 'columns', label: 'Columns in CQL' },
      ['sql', 'gremlin'].includes(form.api) && { name: 'partitionKey', label: 'Partition key' },
      ...(form.api === 'sql' ? sqlFields(form) : []),
    ],
    async run(form) {
      await createContainer(region, form);
      navigate('data', {
        database: form.api === 'table' ? TABLE_DATABASE : form.database,
        container: form.container,
      });
    },
  });
}

export function askToDeleteContainer(scope: Scope): void {
  askToDelete(`the container ${scope.container}`, 'All its items are deleted in every region.', async () => {
    await sql(scope.writer, 'DELETE', pathOf(scope));
    releaseDrafts();
    navigate('data', { database: scope.database });
  });
}

export function askToDeleteDatabase(region: string, database: string): void {
  askToDelete(`the database ${database}`, 'All its containers are deleted in every region.', async () => {
    await sql(region, 'DELETE', ['dbs', database]);
    navigate('data');
  });
}
