/** The indexes and the schema of a MongoDB collection. */
import { BSON_TYPES } from '../../src/cli/files/preview.ts';
import type { Scope } from '../api/items.ts';
import { type Item, isItem, jsonOf } from '../api/json.ts';
import { toExtendedJson } from '../api/mongo-syntax.ts';
import { ask, askToDelete } from '../ui/dialog.tsx';
import { formatBytes, formatCount, formatNumber } from '../ui/format.ts';
import { Badge, Button, Card, Empty, Loaded, Table } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';
import { listIndexes, runCommand } from './mongo-documents.ts';

const SAMPLE_SIZE = 1000;
const PATHS_MAX = 500;
const INDEX_KINDS = { plain: 'Regular', unique: 'Unique', sparse: 'Sparse', ttl: 'Time to live' };

function askToCreateIndex(scope: Scope): void {
  ask({
    title: 'New index',
    action: 'Create',
    initial: { key: '', name: '', kind: 'plain', seconds: '86400' },
    fields: ({ kind }) => [
      { name: 'key', label: 'Fields', hint: 'For example {name: 1, born: -1} or {notes: "text"}.' },
      { name: 'name', label: 'Name (optional)', isOptional: true },
      { name: 'kind', label: 'Kind', options: Object.entries(INDEX_KINDS) },
      kind === 'ttl' && {
        name: 'seconds',
        label: 'Seconds after the date in the field',
        type: 'number',
        hint: 'Documents that are older than this are deleted at once.',
      },
    ],
    async run({ key, name, kind, seconds }) {
      const json = toExtendedJson(key);
      const options = JSON.stringify({
        name: name || Object.entries(JSON.parse(json)).flat().join('_'),
        unique: kind === 'unique' || undefined,
        sparse: kind === 'sparse' || undefined,
        expireAfterSeconds: kind === 'ttl' ? Number(seconds) : undefined,
      });
      const index = `{"key":${json},${options.slice(1)}`;
      await runCommand(
        scope.writer,
        scope,
        `{"createIndexes":${JSON.stringify(scope.container)},"indexes":[${index}]}`,
      );
    },
  });
}

function optionsOf({ v, key, name, ns, ...options }: Item): string[] {
  return Object.entries(options).map(([option, value]) =>
    value === true ? option : `${option}: ${JSON.stringify(value)}`,
  );
}

export function IndexesTab({ scope }: { scope: Scope }) {
  const indexes = useLoad(() => listIndexes(scope), [scope.reader]);
  const { container } = scope;
  const run = async (command: object) => (await runCommand(scope.reader, scope, command)).rows;
  const sizes = useLoad(() => run({ collStats: container }), [scope.reader]);
  const uses = useLoad(
    () => run({ aggregate: container, pipeline: [{ $indexStats: {} }], cursor: {} }),
    [scope.reader],
  );
  const figuresOf = (name: string) => {
    const bytes: number | undefined = Object(sizes.data?.[0]?.indexSizes)[name];
    const count: number | undefined = Object(uses.data?.find((one) => one.name === name)?.accesses).ops;
    return [bytes === undefined ? '–' : formatBytes(bytes), formatNumber(count)];
  };
  const drop = (index: string) =>
    askToDelete(`the index ${index}`, 'Queries that used it will scan the collection.', () =>
      runCommand(scope.writer, scope, { dropIndexes: scope.container, index }),
    );
  const rowOf = (index: Item) => [
    String(index.name),
    <code key="fields">{JSON.stringify(index.key)}</code>,
    <div key="options" class="row compact">
      {optionsOf(index).map((text) => (
        <Badge key={text} tone="info">
          {text}
        </Badge>
      ))}
    </div>,
    ...figuresOf(String(index.name)),
    index.name !== '_id_' && (
      <div key="action" class="row compact">
        <Button label={`Delete the index ${index.name}`} onClick={() => drop(String(index.name))}>
          Delete
        </Button>
      </div>
    ),
  ];
  return (
    <Card
      title="Indexes"
      actions={
        <Button kind="primary" onClick={() => askToCreateIndex(scope)}>
          New index
        </Button>
      }
    >
      <Loaded from={indexes}>
        {(rows) => (
          <Table head={['Name', 'Fields', 'Options', 'Size', 'Uses', 'Action']} rows={rows.map(rowOf)} />
        )}
      </Loaded>
      <p class="muted">
        Sizes are estimates before compression. Uses are the commands in {scope.reader} since it started.{' '}
        {(sizes.error ?? uses.error)?.message}
      </p>
    </Card>
  );
}

/** The BSON type of a value in typed Extended JSON, where a bare number is an int32. */
function typeOf(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'array';
  if (!isItem(value)) return { number: 'int', boolean: 'bool' }[typeof value as string] ?? 'string';
  const [first = ''] = Object.keys(value);
  return BSON_TYPES.get(first) ?? 'object';
}

/** For each path, the documents that have it, by type. `[]` in a path stands for an array's elements. */
function schemaOf(documents: Item[]): [path: string, types: Map<string, Set<number>>][] {
  const paths = new Map<string, Map<string, Set<number>>>();
  const visit = (path: string, value: unknown, document: number) => {
    if (!paths.has(path) && paths.size === PATHS_MAX) return;
    const type = typeOf(value);
    const types = paths.get(path) ?? new Map<string, Set<number>>();
    paths.set(path, types.set(type, (types.get(type) ?? new Set<number>()).add(document)));
    if (Array.isArray(value)) for (const element of value) visit(`${path}[]`, element, document);
    if (type === 'object')
      for (const [name, field] of Object.entries(value as Item)) visit(`${path}.${name}`, field, document);
  };
  for (const [index, document] of documents.entries())
    for (const [name, field] of Object.entries(JSON.parse(jsonOf(document)))) visit(name, field, index);
  return [...paths].sort(([a], [b]) => a.localeCompare(b));
}

export function SchemaTab({ scope }: { scope: Scope }) {
  const sample = useLoad(async () => {
    const command = { find: scope.container, limit: SAMPLE_SIZE, batchSize: SAMPLE_SIZE, singleBatch: true };
    const { rows } = await runCommand(scope.reader, scope, command);
    return { size: rows.length, paths: schemaOf(rows) };
  }, [scope.reader]);
  return (
    <Card title="Schema">
      <Loaded from={sample}>
        {({ size, paths }) => {
          const share = (count: number) => formatNumber((100 * count) / size, '%');
          const rows = paths.map(([path, types]) => {
            const present = new Set([...types.values()].flatMap((documents) => [...documents])).size;
            return [
              <code key="path">{path}</code>,
              <div key="share" class="row compact">
                <progress aria-label={`Documents with ${path}`} value={present} max={size} />
                {share(present)}
              </div>,
              <div key="types" class="row compact">
                {[...types].map(([type, documents]) => (
                  <Badge key={type} tone="info">
                    {types.size === 1 ? type : `${type} ${share(documents.size)}`}
                  </Badge>
                ))}
              </div>,
            ];
          });
          if (size === 0) return <Empty title="No documents yet" />;
          return (
            <>
              <p class="muted">
                The {paths.length === PATHS_MAX && `first ${PATHS_MAX} `}fields of the first{' '}
                {formatCount(size, 'document')}.
              </p>
              <Table head={['Field', 'Present in', 'Types']} rows={rows} />
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}
