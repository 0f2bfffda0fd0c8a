// A temporary PostgreSQL server on loopback, from an installation that the user names.
import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { chown, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import pg from 'pg';
import { folderOnPath } from '../../conformance/harness/requirements.mjs';
import { freePort } from '../../test/kit/ports.mjs';

/** PostgreSQL refuses to run as root, so root starts it as this user. */
const UNPRIVILEGED_ID = 65_534;
const SETTINGS = [
  'listen_addresses=127.0.0.1',
  'unix_socket_directories=',
  'shared_buffers=512MB',
  'maintenance_work_mem=1GB',
  'random_page_cost=1.1',
  'work_mem=64MB',
  // With JIT, an expensive plan is compiled again on each run.
  'jit=off',
  // One core for a query, as in Orrery.
  'max_parallel_workers_per_gather=0',
];
const READY_MS_MAX = 30_000;
const CHUNK_ROWS = 1_000;

/** Debian keeps PostgreSQL's server programs off the search path. */
const DEBIAN_FOLDER = '/usr/lib/postgresql';

/** The folder that contains `bin/postgres`, if there is one. */
export function installedPostgres() {
  const bin = folderOnPath('initdb');
  if (bin !== undefined) return join(bin, '..');
  const [newest] = existsSync(DEBIAN_FOLDER) ? readdirSync(DEBIAN_FOLDER).sort((a, b) => b - a) : [];
  return newest && join(DEBIAN_FOLDER, newest);
}

export class Postgres {
  #folder;
  #child;
  #pool;
  #statements = new Map();

  constructor(folder, child, connection) {
    this.#folder = folder;
    this.#child = child;
    this.pid = child.pid;
    const types = { getTypeParser: () => (text) => text };
    this.#pool = new pg.Pool({ ...connection, types, max: 32, idleTimeoutMillis: 0 });
  }

  /** `installed` contains `bin/postgres`. */
  static async start(installed, moreSettings = []) {
    const folder = await mkdtemp(join(tmpdir(), 'orrery-bench-'));
    const user = process.getuid() === 0 ? { uid: UNPRIVILEGED_ID, gid: UNPRIVILEGED_ID } : {};
    if (user.uid !== undefined) await chown(folder, user.uid, user.gid);
    const connection = {
      host: '127.0.0.1',
      port: await freePort(10),
      user: 'postgres',
      password: randomUUID(),
    };
    await writeFile(join(folder, 'password'), connection.password);
    // Without a locale, texts compare by their bytes, as in Orrery, and an index can serve LIKE.
    const argv = '-D data -U postgres -A scram-sha-256 --pwfile password -E UTF8 --no-locale'.split(' ');
    const options = { ...user, cwd: folder, stdio: 'ignore' };
    await promisify(execFile)(join(installed, 'bin/initdb'), argv, options);
    const settings = [...SETTINGS, ...moreSettings, `port=${connection.port}`].flatMap((one) => ['-c', one]);
    const child = spawn(join(installed, 'bin/postgres'), ['-D', 'data', ...settings], options);
    const postgres = new Postgres(folder, child, connection);
    for (const deadline = performance.now() + READY_MS_MAX; ; await setTimeout(100)) {
      try {
        await postgres.query('SELECT 1');
        return postgres;
      } catch (error) {
        if (performance.now() > deadline) throw error;
      }
    }
  }

  /** Runs a prepared statement. Each row is an array of texts. */
  async query(text, values = []) {
    if (!this.#statements.has(text)) this.#statements.set(text, `s${this.#statements.size}`);
    return (await this.#pool.query({ name: this.#statements.get(text), text, values, rowMode: 'array' }))
      .rows;
  }

  /** Creates `items (id, doc)` with `count` rows from `rowOf(n)`, and then the indexes and statistics. */
  async load({ type, count, rowOf, indexes }) {
    await this.query(`CREATE TABLE items (id text PRIMARY KEY, doc ${type} NOT NULL)`);
    const insert = `INSERT INTO items SELECT id, doc::${type} FROM unnest($1::text[], $2::text[]) AS t (id, doc)`;
    for (let first = 0; first < count; first += CHUNK_ROWS) {
      const rows = Array.from({ length: Math.min(CHUNK_ROWS, count - first) }, (_, at) => rowOf(first + at));
      await this.query(insert, [rows.map(([id]) => id), rows.map(([, doc]) => doc)]);
    }
    for (const index of indexes) await this.query(`CREATE INDEX ON items ${index}`);
    await this.query('VACUUM (ANALYZE) items');
    await this.checkpoint();
  }

  /** @param {string} name */
  async hasExtension(name) {
    return (await this.query('SELECT 1 FROM pg_available_extensions WHERE name = $1', [name])).length > 0;
  }

  checkpoint = () => this.query('CHECKPOINT');

  async dispose() {
    await this.#pool.end();
    this.#child.kill('SIGTERM');
    await once(this.#child, 'exit');
    await rm(this.#folder, { recursive: true, force: true });
  }
}
