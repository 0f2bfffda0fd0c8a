/** The size and use of the indexes that an indexing policy defines, which serve every API but MongoDB's. */
import type { Scope } from '../api/items.ts';
import { describeContainer, type Page, sql } from '../api/sql.ts';
import { formatBytes, formatNumber } from '../ui/format.ts';
import { Card, Empty, Loaded, Table } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';

const KINDS = {
  range: 'Range',
  composite: 'Composite',
  fullText: 'Full text',
  spatial: 'Spatial',
  vector: 'Vector',
  other: 'Range',
};

interface Figures {
  kind: keyof typeof KINDS;
  path: string;
  entries: number;
  bytes: number;
  uses: number;
}

async function readIndexes(scope: Scope): Promise<Figures[]> {
  const { reader, database, container } = scope;
  const { body } = await sql<Page<Figures>>(reader, 'POST', ['_statements', 'indexes'], {
    database,
    container,
  });
  const rows = body.rows.sort((a, b) => b.bytes - a.bytes);
  if (scope.api !== 'cassandra') return rows;
  const { indexes = [] } = await describeContainer(reader, scope);
  // Only the index of a vector column has no path: its searches read the rows.
  const none = { kind: 'vector', entries: 0, bytes: 0, uses: 0 } as const;
  return indexes.map(({ name, column, path }) => ({
    ...(rows.find((row) => row.path === path) ?? none),
    path: `${name} (${column})`,
  }));
}

function rowOf({ kind, path, entries, bytes, uses }: Figures) {
  const name = kind === 'other' ? 'Other paths' : <code class="wrapping">{path}</code>;
  return [name, KINDS[kind], formatNumber(entries), formatBytes(bytes), formatNumber(uses)];
}

export function PolicyIndexesTab({ scope }: { scope: Scope }) {
  const indexes = useLoad(() => readIndexes(scope), [scope.reader]);
  const hint =
    scope.api === 'cassandra'
      ? 'Add one with CREATE INDEX in the Query tab.'
      : 'The container is empty, or its policy in the Settings tab indexes nothing.';
  return (
    <Card title="Indexes">
      <Loaded from={indexes}>
        {(rows) =>
          rows.length === 0 ? (
            <Empty title="No indexes" text={hint} />
          ) : (
            <Table head={['Index', 'Kind', 'Entries', 'Size', 'Uses']} rows={rows.map(rowOf)} />
          )
        }
      </Loaded>
      <p class="muted">
        Entries and sizes are estimates from a sample, before compression. Uses are the reads by queries in{' '}
        {scope.reader} since it started, counted for each page and partition.
      </p>
    </Card>
  );
}
