import { LOCAL_SITE, type ProcessRow, type Workspace } from './workspace.ts';

/**
 * Patroni's only etcd member restarts within Patroni's `retry_timeout`, so that the primary is not demoted.
 */
const KINDS = {
  etcd: { members: 3, restartMs: undefined },
  'patroni-etcd': { members: 1, restartMs: 1_000 },
};

/** The three etcd members of the directory, or the one of Patroni. */
export class LocalEtcd {
  readonly #workspace: Workspace;
  readonly #kind: keyof typeof KINDS;
  readonly #members: { name: string; region: string | null; client: string; peer: string }[] = [];

  constructor(workspace: Workspace, kind: keyof typeof KINDS) {
    this.#workspace = workspace;
    this.#kind = kind;
  }

  /** `host:port` of each member. */
  get addresses(): string[] {
    return this.#members.map(({ client }) => client);
  }

  /** The members are spread over `regions` in turn. Without regions, they run beside PostgreSQL. */
  async start(regions: readonly string[]): Promise<void> {
    const workspace = this.#workspace;
    const { members, restartMs } = KINDS[this.#kind];
    const siteOf = (index: number) => (regions.length > 0 ? workspace.site(index) : LOCAL_SITE);
    for (let index = 0; index < members; index++) {
      const name = `${this.#kind}-${index + 1}`;
      const { host } = siteOf(index);
      const client = `${host}:${await workspace.port(name)}`;
      const peer = `http://${host}:${await workspace.port(`${name} peers`)}`;
      this.#members.push({ name, region: regions[index % regions.length] ?? null, client, peer });
    }
    for (const [index, { name, client, peer }] of this.#members.entries()) {
      const variables = {
        ETCD_NAME: name,
        ETCD_DATA_DIR: name,
        ETCD_LISTEN_CLIENT_URLS: `http://${client}`,
        ETCD_ADVERTISE_CLIENT_URLS: `http://${client}`,
        ETCD_LISTEN_PEER_URLS: peer,
        ETCD_INITIAL_ADVERTISE_PEER_URLS: peer,
        ETCD_INITIAL_CLUSTER: this.#members.map((member) => `${member.name}=${member.peer}`).join(','),
        ETCD_AUTO_COMPACTION_RETENTION: '1h',
        ETCD_PRE_VOTE: 'true',
        // The longest that the election timeout of 1 s allows: fewer heartbeats, less idle work.
        ETCD_HEARTBEAT_INTERVAL: '200',
        ETCD_UNSUPPORTED_ARCH: process.arch,
      };
      workspace.run(name, [...siteOf(index).launcher, 'etcd'], variables, { restartMs });
    }
    await workspace.until(this.#kind, async () => {
      const answers = await Promise.all(this.addresses.map((address) => workspace.probe(address, '/health')));
      return !answers.includes(undefined);
    });
  }

  rows(): Promise<ProcessRow | undefined>[] {
    return this.#members.map(async ({ name, region, client }): Promise<ProcessRow | undefined> => {
      type Status = { leader?: string; header: { member_id: string } };
      const status = await this.#workspace.probe<Status>(client, '/v3/maintenance/status', {});
      const pid = this.#workspace.programs.get(name)?.pid;
      if (pid === undefined) return undefined;
      const role = status && (status.leader === status.header.member_id ? 'leader' : 'follower');
      return { kind: this.#kind, name, region, role: role ?? 'unknown', pid };
    });
  }

  /** Members are killed: a graceful one would wait to hand its leadership to another that is stopping. */
  async stop(): Promise<void> {
    await Promise.all(this.#members.map(({ name }) => this.#workspace.programs.get(name)?.stop('SIGKILL')));
  }
}
