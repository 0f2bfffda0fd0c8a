// Runs `DESCRIBE` and `COPY` in cqlsh, with its default settings.
// Needs: `cqlsh`.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { start } from '../../../dist/cli/library.js';
import { requireProgram } from '../../harness/requirements.mjs';

requireProgram('cqlsh', 'pip install cqlsh');
const home = mkdtempSync(join(tmpdir(), 'orrery-cqlsh-'));
process.on('exit', () => rmSync(home, { recursive: true }));
const options = { cwd: home, env: { ...process.env, HOME: home }, encoding: 'utf8' };
const server = await start({ regions: ['West US', 'North Europe'], write: 'single' });
after(() => server.stop());
const { contactPoint, username, password } = server.apis.cassandra;

/** What a script prints. Any error or warning but that about the password fails the test. */
function cqlsh(script) {
  writeFileSync(join(home, 'script.cql'), `${script}\n`);
  const argv = [...contactPoint.split(':'), '-u', username, '-p', password, '-f', 'script.cql'];
  const { status, stdout, stderr } = spawnSync('cqlsh', argv, options);
  assert.equal(status, 0, stdout + stderr);
  assert.doesNotMatch(stdout + stderr, /WARN|Traceback|Error|Failed/);
  return stdout;
}

const COLUMNS = `k int, c text, at timestamp, id uuid, b blob, d decimal, tags set<text>, m map<text, int>,
  p frozen<point>, PRIMARY KEY (k, c)`;

test('the output of DESCRIBE SCHEMA recreates the schema', () => {
  const schema = cqlsh(`CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy'}; USE shop;
    CREATE TYPE point (x int, y int);
    CREATE TABLE items (${COLUMNS}) WITH CLUSTERING ORDER BY (c DESC) AND comment = 'it''s';
    CREATE TABLE "Copy" (${COLUMNS});
    CREATE INDEX by_tag ON items (tags);
    DESCRIBE SCHEMA;`);
  assert.match(schema, /CREATE KEYSPACE.*CREATE TYPE.*CREATE TABLE.*CREATE INDEX/s);
  assert.equal(cqlsh(`DROP KEYSPACE shop;\n${schema}\nDESCRIBE SCHEMA;`), schema);
});

test('every statement goes to the first region, which takes the writes', () => {
  const printed = cqlsh('SELECT data_center FROM system.local;\n'.repeat(6));
  assert.deepEqual(printed.match(/West US|North Europe/g), new Array(6).fill('West US'));
});

test('every form of DESCRIBE', () => {
  const forms = Object.entries({
    CLUSTER: /Cluster: orrery.*Range ownership:\s+-?\d+ +\[127\.0\.0\.1\]/s,
    KEYSPACES: /shop +system /,
    KEYSPACE: /CREATE KEYSPACE shop.*CREATE TABLE/s,
    'ONLY KEYSPACE shop': /CREATE KEYSPACE shop[^;]*;\s*$/,
    'FULL SCHEMA': /CREATE TABLE system\.local/,
    TABLES: /"Copy" +items/,
    COLUMNFAMILIES: /"Copy" +items/,
    'TABLE items WITH INTERNALS': /WITH ID = [\da-f-]{36}/,
    'COLUMNFAMILY "Copy"': /CREATE TABLE shop\."Copy"/,
    'shop.items': /CREATE TABLE shop\.items/,
    'INDEX by_tag': /CREATE INDEX by_tag/,
    TYPES: /point/,
    'TYPE point': /CREATE TYPE shop\.point/,
    FUNCTIONS: /^\s*$/,
    AGGREGATES: /^\s*$/,
  });
  const script = forms.map(([form]) => `DESC ${form};\nSHOW VERSION;`).join('\n');
  const outputs = cqlsh(`USE shop;\n${script}`).split(/^\[cqlsh .*\]$/m);
  for (const [index, [form, expected]] of forms.entries()) assert.match(outputs[index], expected, form);
});

test('COPY FROM and COPY TO keep every row', () => {
  const lineOf = (n) =>
    `${n % 97},"row, ${n}",2024-01-02 03:04:05.000+0000,0x00ff,${n}.50,` +
    `00000000-0000-4000-8000-000000000001,{'a': ${n}},"{x: 1, y: 2}","{'a', 'b'}"`;
  const lines = Array.from({ length: 1500 }, (_, n) => lineOf(n));
  writeFileSync(join(home, 'in.csv'), lines.join('\n'));
  const printed = cqlsh(`USE shop;
    COPY items FROM 'in.csv';
    COPY items TO 'first.csv' WITH HEADER = true;
    COPY "Copy" FROM 'first.csv' WITH HEADER = true;
    COPY "Copy" TO 'second.csv';
    SELECT count(*) FROM "Copy";`);
  assert.match(printed, /count\s+-+\s+1500/);
  assert.deepEqual(readFileSync(join(home, 'second.csv'), 'utf8').trim().split(/\r?\n/).sort(), lines.sort());
});
