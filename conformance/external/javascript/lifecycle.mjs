// See harness/client-lifecycle.mjs.
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { ChangeFeedStartFrom, CosmosClient } from '@azure/cosmos';

const creations = (items) =>
  items.map((resourceBody) => ({ operationType: 'Create', partitionKey: resourceBody.pk, resourceBody }));
const created = (results) =>
  results.map((result) => result.resourceBody ?? assert.fail(JSON.stringify(result)));
const rows = async ({ items }, query) => (await items.query(query).fetchAll()).resources;
let reader;

const KINDS = {
  create: (container, items) =>
    Promise.all(items.map(async (item) => (await container.items.create(item)).resource)),
  batch: async (container, items) =>
    created((await container.items.batch(creations(items), items[0].pk)).result),
  bulk: async (container, items) => created(await container.items.bulk(creations(items))),
  async executor(container, items) {
    const results = await container.items.executeBulkOperations(creations(items));
    return created(results.map(({ response, error }) => response ?? error));
  },
  read: (container, items) =>
    Promise.all(items.map(async ({ id, pk }) => (await container.item(id, pk).read()).resource)),
  query: (container) => rows(container, 'SELECT * FROM c'),
  sorted: (container) => rows(container, 'SELECT * FROM c ORDER BY c.n'),
  async feed({ items }) {
    const open =
      reader ?? items.getChangeFeedIterator({ changeFeedStartFrom: ChangeFeedStartFrom.Beginning() });
    reader = undefined;
    const changes = [];
    // The first round over the ranges may end at one that has just split.
    for (let idle = 0; idle < 3;) {
      const { result, statusCode } = await open.readNext();
      changes.push(...result);
      idle = statusCode === 304 ? idle + 1 : 0;
    }
    reader = open;
    return changes;
  },
};

const { COSMOS_ENDPOINT: endpoint, COSMOS_KEY: key } = process.env;
const containers = {};
console.log(Object.keys(KINDS).join(' '));
for await (const line of createInterface(process.stdin)) {
  const [kind, ...ids] = line.split(' ');
  containers[kind] ??= new CosmosClient({ endpoint, key }).database('lifecycle').container('c');
  try {
    const items = await KINDS[kind](
      containers[kind],
      ids.map((id) => ({ id, pk: `p${id >> 1}`, n: Number(id) })),
    );
    console.log(`ok ${items.map(({ n }) => n).join(' ')}`);
  } catch (error) {
    console.log('error', JSON.stringify(error.message));
  }
}
