/** The planets, once for each API that listens. */
import { manage } from '../api/http.ts';
import { upsertItem } from '../api/items.ts';
import { runStatement } from '../api/sql.ts';
import { API_NAMES, type Api, type Endpoints, type Overview } from '../api/types.ts';
import { createContainer } from '../explorer/catalog-actions.ts';
import { runOnTable } from '../explorer/table-entities.ts';
import { navigate } from '../ui/state.ts';
import type { Report } from '../ui/tasks.tsx';

const PLANETS = [
  { id: 'Mercury', kind: 'rocky', radius: 2440, moons: [] },
  { id: 'Venus', kind: 'rocky', radius: 6052, moons: [] },
  { id: 'Earth', kind: 'rocky', radius: 6371, moons: ['Moon'] },
  { id: 'Mars', kind: 'rocky', radius: 3390, moons: ['Phobos', 'Deimos'] },
  { id: 'Jupiter', kind: 'gas giant', radius: 69911, moons: ['Io', 'Europa'] },
  { id: 'Saturn', kind: 'gas giant', radius: 58232, moons: ['Titan'] },
  { id: 'Uranus', kind: 'ice giant', radius: 25362, moons: ['Titania'] },
  { id: 'Neptune', kind: 'ice giant', radius: 24622, moons: ['Triton'] },
];

const DATABASES = {
  sql: 'sample',
  mongo: 'sample_mongo',
  cassandra: 'sample_cql',
  gremlin: 'sample_graph',
  table: 'TablesDB',
};

const vertex = (label: string, id: string) =>
  `g.addV('${label}').property('id', '${id}').property('kind', '${label}')`;
const orbit = (label: string, id: string, centre: string) =>
  `${vertex(label, id)}.addE('orbits').to(g.V('${centre}'))`;

async function loadInto(region: string, api: Api): Promise<void> {
  const name = { database: DATABASES[api], container: 'planets' };
  const columns = 'kind text, name text, radius int, PRIMARY KEY (kind, name)';
  await createContainer(region, { ...name, api, columns, partitionKey: '/kind', conflicts: 'keep' });
  const run = (text: string) => runStatement(region, api, name, text);
  if (api === 'gremlin') await run(vertex('star', 'Sun'));
  for (const { id, ...facts } of PLANETS) {
    const { kind, radius, moons } = facts;
    switch (api) {
      case 'sql':
        await upsertItem(region, { ...name, partitionKey: ['/kind'] }, JSON.stringify({ id, ...facts }));
        break;
      case 'mongo':
        await run(JSON.stringify({ insert: name.container, documents: [{ _id: id, ...facts }] }));
        break;
      case 'cassandra':
        await run(`INSERT INTO planets (kind, name, radius) VALUES ('${kind}', '${id}', ${radius})`);
        break;
      case 'gremlin':
        await run(orbit('planet', id, 'Sun'));
        for (const moon of moons) await run(orbit('moon', moon, id));
        break;
      case 'table':
        await runOnTable(region, name, JSON.stringify({ PartitionKey: kind, RowKey: id, radius }), {
          write: 'replace',
        });
    }
  }
}

const hasSample = ({ containers }: Overview, api: Api) =>
  containers.some(({ database, container }) => database === DATABASES[api] && container === 'planets');

export const lacksSampleData = (overview: Overview): boolean =>
  !(Object.keys(DATABASES) as Api[]).every((api) => hasSample(overview, api));

/** Leaves the containers that exist as they are. */
export async function loadSampleData(region: string, report: Report): Promise<void> {
  const overview = await manage<Overview>('GET', 'overview');
  const { apis = {} } = await manage<Endpoints>('GET', 'apis');
  for (const api of ['sql', ...Object.keys(apis)] as Api[]) {
    if (hasSample(overview, api)) continue;
    report(`${API_NAMES[api]}…`);
    await loadInto(region, api);
  }
  report('Done');
}

export function showSampleData(): void {
  navigate('data', { database: DATABASES.sql, container: 'planets' });
}
