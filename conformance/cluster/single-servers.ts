/** One PostgreSQL or etcd on loopback, and certificates from a private authority. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import pg from 'pg';
import { findUser } from '../../src/runtime/index.ts';
import { freePort } from '../../test/kit/ports.mjs';
import { until } from './real-cluster.ts';

const DEBIAN_POSTGRES = '/usr/lib/postgresql';

/** The folder of the newest PostgreSQL's server programs. */
export const postgresPrograms = () =>
  `${DEBIAN_POSTGRES}/${Math.max(...readdirSync(DEBIAN_POSTGRES).map(Number))}/bin`;

export class SingleServers {
  readonly path = mkdtempSync(`${tmpdir()}/orrery-servers-`);
  readonly #stops = [];

  constructor() {
    chmodSync(this.path, 0o755);
    this.#openssl('ca', ['-subj', '/CN=Test authority']);
  }

  /** Writes NAME.pem and NAME.key for 127.0.0.1. */
  certificate(name: string, { subject = '/O=Test', usage = 'serverAuth,clientAuth' } = {}): void {
    const extensions = [
      'basicConstraints=CA:FALSE',
      'subjectAltName=IP:127.0.0.1',
      `extendedKeyUsage=${usage}`,
    ];
    const signer = ['-CA', 'ca.pem', '-CAkey', 'ca.key', '-subj', subject];
    this.#openssl(name, [...signer, ...extensions.flatMap((one) => ['-addext', one])]);
  }

  #openssl(name: string, args: string[]): void {
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', `${name}.key`];
    execFileSync('openssl', ['req', '-x509', ...key, '-out', `${name}.pem`, ...args], {
      cwd: this.path,
      stdio: 'pipe',
    });
  }

  /** Returns `stop`. */
  run(program: string, args: string[], options = {}, signal = 'SIGKILL') {
    const child = spawn(program, args, { cwd: this.path, stdio: 'ignore', ...options });
    const exited = once(child, 'exit');
    const stop = async () => {
      child.kill(signal);
      await exited;
    };
    this.#stops.push(stop);
    return stop;
  }

  /** The role and database `orrery` need TLS, as under deploy/patroni.yml. The role `plain` may not use it. */
  async postgres(name = 'postgres') {
    const user = process.getuid() === 0 ? findUser(['postgres', 'nobody']) : undefined;
    const [folder, port] = [`${this.path}/${name}`, await freePort()];
    mkdirSync(folder);
    this.certificate(name);
    if (user) for (const path of [folder, `${folder}.key`]) chownSync(path, user.uid, user.gid);
    execFileSync(`${postgresPrograms()}/initdb`, ['--no-sync', '-U', 'postgres', folder], {
      ...user,
      cwd: folder,
      stdio: 'pipe',
    });
    const access = ['host all postgres', 'hostssl all orrery', 'hostnossl all plain'];
    writeFileSync(`${folder}/pg_hba.conf`, access.map((line) => `${line} 127.0.0.1/32 trust\n`).join(''));
    const tls = ['--ssl=on', `--ssl_cert_file=${folder}.pem`, `--ssl_key_file=${folder}.key`];
    const args = ['-D', folder, '-h', '127.0.0.1', '-p', `${port}`, '-k', '', ...tls];
    const start = () => this.run(`${postgresPrograms()}/postgres`, args, user, 'SIGQUIT');
    /** Ends the server without a checkpoint, so that `start` recovers it from its WAL. */
    const crash = start();
    const admin = async (database = 'orrery') => {
      const client = new pg.Client({ host: '127.0.0.1', port, user: 'postgres', database });
      await client.on('error', () => undefined).connect();
      return client;
    };
    const first = await until(() => admin('postgres').catch(() => undefined));
    await first.query('CREATE ROLE orrery LOGIN; CREATE ROLE plain LOGIN IN ROLE orrery');
    await first.query('CREATE DATABASE orrery OWNER orrery');
    await first.end();
    return { port, admin, crash, start };
  }

  async close(): Promise<void> {
    for (const stop of this.#stops.reverse()) await stop();
    rmSync(this.path, { recursive: true, force: true });
  }
}
