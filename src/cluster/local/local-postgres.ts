import { commandLineOf, findUser, giveFolder } from '../../runtime/index.ts';
import { readText } from '../../server/index.ts';
import { ClusterError } from '../cluster-error.ts';
import type { Programs } from './required-programs.ts';
import { LOOPBACK, type ProcessRow, type Workspace } from './workspace.ts';

const MEMBERS = 3;

/** The settings for majority commit and a bounded WAL. deploy/patroni.yml has the same. */
export const PATRONI_SETTINGS = {
  ttl: 20,
  loop_wait: 1,
  retry_timeout: 8,
  synchronous_mode: true,
  synchronous_mode_strict: true,
  synchronous_node_count: 1,
  member_slots_ttl: 0,
};

/**
 * Every commit waits while the primary, and then a standby, fills a new segment with zeros and syncs it. With
 * the default of 16 MB, that takes many times as long as a commit. deploy/patroni.yml has the same size.
 */
export const WAL_SEGMENT_MB = 2;

/**
 * PostgreSQL's usual limits, which `initdb` would shrink with the segments. That would make its checkpoints
 * frequent, and after each, deleting trimmed rows copies their pages into the WAL.
 */
const WAL_SIZES = { min_wal_size: '80MB', max_wal_size: '1GB' };

/** Ends the stream to a hung standby, so that Patroni names the other. deploy/patroni.yml has the same. */
export const WAL_SENDER_TIMEOUT = '3s';

/** A Patroni that returned before its leader key had expired would lead again, without a failover. */
const RESTART_MS = (PATRONI_SETTINGS.ttl + 10) * 1000;

interface PostgresMember {
  readonly name: string;
  readonly address: string;
  /** Patroni's REST API. */
  readonly api: string;
}

interface PatroniStatus {
  readonly state?: string;
  readonly role?: string;
  readonly replication?: readonly { readonly state: string }[];
}

/** Three PostgreSQL servers under Patroni. */
export class LocalPostgres {
  readonly #workspace: Workspace;
  readonly #folder: string;
  readonly #members: PostgresMember[] = [];
  #password = '';

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
    this.#folder = `${workspace.path}/postgres`;
  }

  /** `host:port` of each member. */
  get addresses(): string[] {
    return this.#members.map(({ address }) => address);
  }

  /** The value of a node's --log. */
  url(addresses: readonly string[] = this.addresses): string {
    return `postgres://postgres:${this.#password}@${addresses.join(',')}/postgres`;
  }

  /** `etcd` has the `host:port` of each member of Patroni's etcd. */
  async start(programs: Programs, etcd: readonly string[]): Promise<void> {
    const workspace = this.#workspace;
    const { postgresHost = LOOPBACK } = workspace.options;
    await workspace.disk.makeDirectory(this.#folder, 'owner');
    const user = process.getuid?.() === 0 ? findUser(['postgres', 'nobody']) : undefined;
    if (user !== undefined && !giveFolder(this.#folder, user))
      throw new ClusterError(
        `PostgreSQL does not run as root, and its user cannot reach ${workspace.path}; see --data`,
      );
    this.#password = await workspace.keep('password', () => workspace.runtime.uuid());
    for (let index = 1; index <= MEMBERS; index++) {
      const name = `postgres-${index}`;
      const address = `${postgresHost}:${await workspace.port(name)}`;
      const member = { name, address, api: `${postgresHost}:${await workspace.port(`${name} api`)}` };
      this.#members.push(member);
      const configuration = JSON.stringify(this.#configuration(member, programs.postgres, etcd));
      workspace.run(
        name,
        [programs.patroni],
        { PATRONI_CONFIGURATION: configuration },
        { user, restartMs: RESTART_MS },
      );
    }
    await workspace.until('PostgreSQL', () => this.isHealthy());
  }

  /** Whether a primary streams to both standbys, and Patroni may promote one of them. */
  async isHealthy(): Promise<boolean> {
    const statuses = await Promise.all(this.#members.map((member) => this.#status(member)));
    const streams = statuses
      .flatMap((status) => status?.replication ?? [])
      .filter(({ state }) => state === 'streaming');
    const promotable = await Promise.all(this.#members.map(({ api }) => this.#workspace.probe(api, '/sync')));
    return streams.length === MEMBERS - 1 && promotable.some(Boolean);
  }

  /** `pid` is PostgreSQL's. Patroni restarts a server that is killed alone. */
  rows(): Promise<ProcessRow | undefined>[] {
    return this.#members.map(async (member): Promise<ProcessRow | undefined> => {
      const { name, api } = member;
      const status = await this.#status(member);
      const pid = await this.#serverPid(member);
      if (status?.state !== 'running' || pid === undefined) return undefined;
      const role = status.role === 'replica' ? 'standby' : 'primary';
      const synchronous = (await this.#workspace.probe(api, '/sync')) !== undefined;
      return {
        kind: 'postgres',
        name,
        region: null,
        role,
        pid,
        synchronous,
        patroniPid: this.#workspace.programs.get(name)?.pid,
      };
    });
  }

  async stop(): Promise<void> {
    const stopping = this.#members.map(async (member) => {
      await this.#workspace.programs.get(member.name)?.stop();
      // A server outlives a Patroni that was killed.
      const orphan = await this.#serverPid(member);
      if (orphan !== undefined && commandLineOf(orphan).includes(this.#folder))
        process.kill(orphan, 'SIGQUIT');
    });
    await Promise.allSettled(stopping);
  }

  #status({ api }: PostgresMember): Promise<PatroniStatus | undefined> {
    return this.#workspace.probe(api, '/patroni');
  }

  async #serverPid({ name }: PostgresMember): Promise<number | undefined> {
    const text = await readText(this.#workspace.disk, `${this.#folder}/${name}/postmaster.pid`).catch(
      () => '',
    );
    const pid = Number.parseInt(text, 10);
    return pid > 1 ? pid : undefined;
  }

  #configuration({ name, address, api }: PostgresMember, programs: string, etcd: readonly string[]): object {
    const login = { username: 'postgres', password: this.#password };
    return {
      scope: 'orrery',
      name,
      restapi: { listen: api, connect_address: api, authentication: login },
      etcd3: { hosts: etcd },
      watchdog: { mode: 'off' },
      bootstrap: {
        dcs: {
          ...PATRONI_SETTINGS,
          postgresql: {
            use_pg_rewind: true,
            parameters: {
              max_connections: 500,
              wal_keep_size: '1GB',
              wal_sender_timeout: WAL_SENDER_TIMEOUT,
              ...WAL_SIZES,
            },
          },
        },
        initdb: [{ encoding: 'UTF8' }, 'data-checksums', { 'wal-segsize': `${WAL_SEGMENT_MB}` }],
      },
      postgresql: {
        listen: address,
        connect_address: address,
        bin_dir: programs,
        data_dir: `${this.#folder}/${name}`,
        pgpass: `${this.#folder}/${name}.pgpass`,
        authentication: { superuser: login, replication: { ...login, username: 'replicator' } },
        pg_hba: ['host all all all scram-sha-256', 'host replication all all scram-sha-256'],
        parameters: {
          unix_socket_directories: '',
          password_encryption: 'scram-sha-256',
          wal_retrieve_retry_interval: '500ms',
        },
        basebackup: [{ checkpoint: 'fast' }],
      },
    };
  }
}
