// Checks that fixtures/mongo-rights.txt, against which the slow tier tests Orrery's roles, is what MongoDB
// does. `--record` writes it.
// Needs: `mongod` 7.0.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { MongoClient } from 'mongodb';
import { describeRights, uriFor } from '../../fixtures/mongo-rights.mjs';
import { startMongod } from '../../harness/mongo-servers.mjs';

const file = new URL('../../fixtures/mongo-rights.txt', import.meta.url);
const first = await startMongod('--auth');
await first.db('admin').command({ createUser: 'owner', pwd: 'p', roles: ['root'] });
const root = await MongoClient.connect(uriFor(first.uri, 'owner', 'p', 'admin'));
const lines = await describeRights(root, first.uri);
if (process.argv.includes('--record')) writeFileSync(file, lines);
assert.equal(lines, readFileSync(file, 'utf8'));
console.log('mongod does what is recorded.');
process.exit(0);
