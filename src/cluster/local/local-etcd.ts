import type { ProcessRow, Workspace } from './workspace.ts';

const MEMBERS = 3;

/** Three etcd members, for the directory and for Patroni. */
export class LocalEtcd {
  readonly #workspace: Workspace;
  readonly #members: { name: string; region: string | null; client: string; peer: string }[] = [];

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
  }

  /** `host:port` of each member. */
  get addresses(): string[] {
    return this.#members.map(({ client }) => client);
  }

  async start(regions: readonly string[]): Promise<void> {
    const workspace = this.#workspace;
    for (let index = 0; index < MEMBERS; index++) {
      const name = `etcd-${index + 1}`;
      const { host } = workspace.site(index);
      const client = `${host}:${await workspace.port(name)}`;
      const peer = `http://${host}:${await workspace.port(`${name} peers`)}`;
      this.#members.push({ name, region: regions[index % regions.length] ?? null, client, peer });
    }
    for (const [index, { name, client, peer }] of this.#members.entries()) {
      workspace.run(name, [...workspace.site(index).launcher, 'etcd'], {
        ETCD_NAME: name,
        ETCD_DATA_DIR: name,
        ETCD_LISTEN_CLIENT_URLS: `http://${client}`,
        ETCD_ADVERTISE_CLIENT_URLS: `http://${client}`,
        ETCD_LISTEN_PEER_URLS: peer,
        ETCD_INITIAL_ADVERTISE_PEER_URLS: peer,
        ETCD_INITIAL_CLUSTER: this.#members.map((member) => `${member.name}=${member.peer}`).join(','),
        ETCD_AUTO_COMPACTION_RETENTION: '1h',
        ETCD_PRE_VOTE: 'true',
        ETCD_UNSUPPORTED_ARCH: process.arch,
      });
    }
    await workspace.until('etcd', async () => {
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
      return { kind: 'etcd', name, region, role: role ?? 'unknown', pid };
    });
  }

  /** Members are killed: a graceful one would wait to hand its leadership to another that is stopping. */
  async stop(): Promise<void> {
    await Promise.all(this.#members.map(({ name }) => this.#workspace.programs.get(name)?.stop('SIGKILL')));
  }
}
