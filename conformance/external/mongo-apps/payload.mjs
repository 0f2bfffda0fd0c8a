// Payload saves each document in a transaction, reads the documents that it joins there, and never retries.
import assert from 'node:assert/strict';
import { mongooseAdapter } from '@payloadcms/db-mongodb';
import { buildConfig, getPayload } from 'payload';

const EDITORS = 10;
const SAVES = 5;
const collections = [
  {
    slug: 'tags',
    fields: [
      { name: 'name', type: 'text', unique: true },
      { name: 'posts', type: 'join', collection: 'posts', on: 'tag' },
    ],
  },
  {
    slug: 'posts',
    versions: true,
    fields: [
      { name: 'title', type: 'text' },
      { name: 'tag', type: 'relationship', relationTo: 'tags' },
    ],
  },
];
// Payload uses transactions only if the address names the replica set.
const url = new URL(process.argv[2]);
url.searchParams.set('replicaSet', 'globaldb');
const payload = await getPayload({
  config: buildConfig({
    secret: 'b7Qm2xVt9KpLr4ZsW8nHc3YdF6uJa1Ge',
    telemetry: false,
    typescript: { autoGenerate: false },
    db: mongooseAdapter({ url: url.href, connectOptions: { dbName: 'payload' }, ensureIndexes: true }),
    collections,
  }),
});
const probe = await payload.db.beginTransaction();
assert.notEqual(probe, null, 'Payload has switched its transactions off');
await payload.db.rollbackTransaction(probe);

const tag = await payload.create({ collection: 'tags', data: { name: 'news' } });
const posts = [];
for (let at = 0; at < EDITORS; at++)
  posts.push(await payload.create({ collection: 'posts', data: { title: 'draft', tag: tag.id } }));
const edit = async ({ id }) => {
  for (let save = 1; save <= SAVES; save++)
    await payload.update({ collection: 'posts', id, data: { title: `save ${save}` } });
};
await Promise.all(posts.map(edit));

const saved = await payload.findByID({ collection: 'tags', id: tag.id });
assert.deepEqual(
  saved.posts.docs.map(({ title }) => title),
  Array(EDITORS).fill(`save ${SAVES}`),
);
assert.equal((await payload.countVersions({ collection: 'posts' })).totalDocs, EDITORS * (1 + SAVES));
await payload.destroy();
process.exit(0);
