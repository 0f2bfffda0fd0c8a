// migrate-mongo applies and reverts a rename, a view and a transaction across collections.
import assert from 'node:assert/strict';
import { fileURLToPath } from 'node:url';
import { config, database, down, status, up } from 'migrate-mongo';

config.set({
  mongodb: { url: process.argv[2], databaseName: 'migrated' },
  migrationsDir: fileURLToPath(new URL('migrations', import.meta.url)),
  // The rest is what `migrate-mongo init -m esm` writes.
  changelogCollectionName: 'changelog',
  lockCollectionName: 'changelog_lock',
  lockTtl: 0,
  migrationFileExtension: '.js',
  useFileHash: false,
  moduleSystem: 'esm',
});
const { db, client } = await database.connect();
const count = (name, filter) => db.collection(name).countDocuments(filter);
const pendingCount = async () => (await status(db)).filter(({ appliedAt }) => appliedAt === 'PENDING').length;

assert.equal((await up(db, client)).length, 3);
assert.deepEqual([await pendingCount(), await up(db, client)], [0, []]);
assert.deepEqual([await count('wallets'), await count('users', { credit: 0 })], [100, 200]);
await assert.rejects(db.collection('customers').insertOne({ email: 'u1@example.test' }), { code: 11000 });
await assert.rejects(db.collection('customers').insertOne({}), { code: 121 });

assert.deepEqual(await down(db, client), ['3-move-balances.js']);
assert.deepEqual(await down(db, client), ['2-rename-users.js']);
assert.deepEqual([await pendingCount(), await count('users', { credit: 1 })], [2, 100]);
await down(db, client);
assert.deepEqual(await db.listCollections({ name: { $not: /^(changelog|system)/ } }).toArray(), []);
await client.close();
