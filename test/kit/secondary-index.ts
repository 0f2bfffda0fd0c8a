/** A global secondary index `i` on the container `c`, keyed by the property `g`. */
export const INDEX_PATH = { database: 'd', container: 'i' };

export const indexBody = (definition = 'SELECT c.g, c.n FROM c', more = {}) => ({
  id: 'i',
  partitionKey: { paths: ['/g'], kind: 'Hash', version: 2 },
  materializedViewDefinition: { sourceCollectionId: 'c', definition },
  ...more,
});

async function itemsOf(items, path) {
  const all = [];
  let continuation: string | undefined;
  do {
    const page = await items.list({ path, ...(continuation && { continuation }) });
    all.push(...page.rows.map((row) => JSON.parse(row.toString())));
    continuation = page.continuation;
  } while (continuation !== undefined);
  return all;
}

/** The rows that the index has, and those that it should have. */
export async function rowsOf(items): Promise<{ actual: string[]; expected: string[] }> {
  const source = await itemsOf(items, { database: 'd', container: 'c' });
  const index = await itemsOf(items, INDEX_PATH);
  return {
    actual: index.map(({ _id, _sourceKey, g, n }) => JSON.stringify([_id, _sourceKey[0], g, n])).sort(),
    expected: source.map(({ id, pk, g, n }) => JSON.stringify([id, pk, g, n])).sort(),
  };
}

/** Writes or deletes one of few items, so that they often change their key in the index. */
export function changeAny(items, random): Promise<unknown> {
  const pick = (count: number) => Math.floor(random.next() * count);
  const [id, pk] = [`${pick(8)}`, `p${pick(5)}`];
  const target = { path: { database: 'd', container: 'c' }, partitionKey: [pk] };
  const kind = pick(40);
  if (kind === 0) return items.deletePartitionKey(target);
  if (kind < 8) return items.delete({ ...target, id });
  const item = { id, pk, g: kind < 12 ? undefined : pick(6), n: pick(1_000), ttl: kind < 16 ? 2 : undefined };
  return items.upsert({ ...target, body: Buffer.from(JSON.stringify(item)) });
}
