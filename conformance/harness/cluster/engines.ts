/** Vitest's global set-up for a run on clusters: one PostgreSQL and one etcd, which all its clusters share. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { chownSync, existsSync, mkdtempSync, openSync, readdirSync, readFileSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { freeNetwork } from './addresses.ts';

/** Debian keeps PostgreSQL's server programs off the search path. */
const DEBIAN = '/usr/lib/postgresql';
const START_MS_MAX = 60_000;

function postgresProgram(name: string): string {
  const [newest] = existsSync(DEBIAN) ? readdirSync(DEBIAN).sort((a, b) => Number(b) - Number(a)) : [];
  return newest === undefined ? name : `${DEBIAN}/${newest}/bin/${name}`;
}

/** PostgreSQL does not run as root. */
function postgresUser(): { uid?: number; gid?: number } {
  if (process.getuid?.() !== 0) return {};
  const [uid, gid] = ['-u', '-g'].map((flag) => Number(execFileSync('id', [flag, 'postgres'])));
  return { uid, gid };
}

export async function setup() {
  const folder = mkdtempSync(`${tmpdir()}/orrery-engines-`);
  const user = postgresUser();
  if (user.uid !== undefined) chownSync(folder, user.uid, user.gid);
  const host = `${await freeNetwork()}.1`;
  const [password, etcd] = [randomUUID(), `${host}:12379`];
  const children: ChildProcess[] = [];
  const stop = async () => {
    const running = children.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
    // PostgreSQL's immediate shutdown. The data is not needed again.
    for (const child of running) child.kill('SIGQUIT');
    await Promise.allSettled(running.map((child) => once(child, 'exit')));
    await rm(folder, { recursive: true, force: true });
  };
  const run = async (program: string, argv: string[], readyText: string, options = {}) => {
    const path = `${folder}/${children.length}.log`;
    const log = openSync(path, 'w');
    const env = { PATH: process.env.PATH, LC_ALL: 'C', ETCD_UNSUPPORTED_ARCH: process.arch };
    const child = spawn(program, argv, { cwd: folder, env, stdio: ['ignore', log, log], ...options });
    await once(child, 'spawn');
    children.push(child);
    const deadline = Date.now() + START_MS_MAX;
    while (!readFileSync(path, 'utf8').includes(readyText)) {
      if (child.exitCode || Date.now() > deadline)
        throw new Error(`${program} does not start:\n${readFileSync(path, 'utf8')}`);
      await sleep(50);
    }
  };
  try {
    const urls = [`--listen-client-urls=http://${etcd}`, `--advertise-client-urls=http://${etcd}`];
    await run('etcd', [...urls, `--listen-peer-urls=http://${host}:12380`], 'ready to serve client requests');
    await writeFile(`${folder}/password`, password);
    const login = ['--username=postgres', '--pwfile=password', '--auth=scram-sha-256'];
    await run(postgresProgram('initdb'), ['--no-sync', '-E', 'UTF8', ...login, 'pg'], 'Success', user);
    const serving = ['-D', 'pg', '-h', host, '-p', '15432', '-k', '', '-N', '1000'];
    await run(postgresProgram('postgres'), serving, 'ready to accept connections', user);
  } catch (error) {
    await stop();
    throw error;
  }
  process.env.TEST_CLUSTER_DIRECTORY = `etcd://${etcd}`;
  process.env.TEST_CLUSTER_LOG = `postgres://postgres:${password}@${host}:15432/postgres`;
  return stop;
}
