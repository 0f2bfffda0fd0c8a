import pg from 'pg';
import { LogEngineError } from './log-engine.ts';

const CONNECT_TIMEOUT_MS = 3_000;
/** Commits have a connection of their own, so that reads and checkpoints never delay a heartbeat. */
const LANES = {
  commit: { max: 1, query_timeout: 5_000 },
  bulk: { max: 2, query_timeout: 30_000 },
};
/** A statement that carries a large entry gets the time to send it at this rate too. */
const BYTES_PER_MS = 4_000;
/** While a commit waits for dead standbys, claims must not pile up behind its row lock. */
const LOCK_TIMEOUT_MS = 2_000;

/** The keepalives end the session, and so the locks, of a node that vanished during a statement. */
const SESSION_SETTINGS = [
  'client_min_messages=warning',
  'jit=off',
  'tcp_keepalives_idle=5',
  'tcp_keepalives_interval=1',
  'tcp_keepalives_count=5',
];

export type Lane = keyof typeof LANES;

/** A prepared statement, or a script if it has no name. */
export interface Statement {
  readonly name?: string;
  readonly text: string;
}

/** The connections to one server. After a failure it refuses all queries. */
class Member {
  readonly #url: URL;
  readonly #pools: Record<Lane, pg.Pool>;
  readonly #pending = new Set<(error: LogEngineError) => void>();
  failure: LogEngineError | undefined;

  constructor(url: URL) {
    this.#url = url;
    this.#pools = { commit: this.#createPool('commit'), bulk: this.#createPool('bulk') };
  }

  #createPool(lane: Lane): pg.Pool {
    const pool = new pg.Pool({
      ...LANES[lane],
      connectionString: this.#url.href,
      connectionTimeoutMillis: lane === 'commit' ? CONNECT_TIMEOUT_MS : LANES.bulk.query_timeout,
      lock_timeout: LOCK_TIMEOUT_MS,
      options: SESSION_SETTINGS.map((setting) => `-c ${setting}`).join(' '),
      application_name: 'orrery',
    });
    pool.on('error', (error) => this.fail(error.message));
    pool.on('connect', (client) => {
      // A cancelled wait for the standbys reports success, and only this warning says otherwise.
      client.on('notice', (notice) => {
        if (notice.routine === 'SyncRepWaitForLSN') this.fail(`${notice.message}`);
      });
    });
    return pool;
  }

  query<Row>(lane: Lane, statement: Statement, values: unknown[] = []): Promise<Row[]> {
    return new Promise((resolve, reject) => {
      if (this.failure !== undefined) throw this.failure;
      this.#pending.add(reject);
      const bytes = values.reduce<number>(
        (sum, value) => sum + (value instanceof Uint8Array ? value.length : 0),
        0,
      );
      const query = { ...statement, values, query_timeout: LANES[lane].query_timeout + bytes / BYTES_PER_MS };
      this.#pools[lane].query(query).then(
        ({ rows }) => {
          this.#pending.delete(reject);
          resolve(rows);
        },
        (error) => this.fail(error.message || error.code),
      );
    });
  }

  fail(reason: string): void {
    if (this.failure !== undefined) return;
    this.failure = new LogEngineError(`PostgreSQL at ${this.#url.host}: ${reason}`);
    for (const reject of this.#pending) reject(this.failure);
    for (const pool of Object.values(this.#pools)) pool.end().catch(() => undefined);
  }
}

/** Sends statements to whichever member is the primary. It never retries or cancels one. */
export class PostgresPrimary {
  readonly #urls: readonly URL[];
  #member: Member | undefined;
  #search: Promise<Member> | undefined;

  constructor(urls: readonly URL[]) {
    this.#urls = urls;
  }

  async query<Row>(lane: Lane, statement: Statement, values?: unknown[]): Promise<Row[]> {
    if (this.#member === undefined || this.#member.failure !== undefined) {
      this.#search ??= this.#find().finally(() => {
        this.#search = undefined;
      });
      this.#member = await this.#search;
    }
    return this.#member.query(lane, statement, values);
  }

  close(): void {
    this.#member?.fail('the connection was closed');
  }

  /** A deposed primary may answer first. It has no synchronous standby, so it can acknowledge nothing. */
  async #find(): Promise<Member> {
    const members = this.#urls.map((url) => new Member(url));
    const probes = members.map(async (member) => {
      const rows = await member.query('commit', { text: 'SELECT 1 WHERE pg_is_in_recovery()' });
      if (rows.length === 0) return member;
      member.fail('a standby');
      throw member.failure;
    });
    const primary = await Promise.any(probes).catch(() => undefined);
    for (const member of members) if (member !== primary) member.fail('not the primary');
    if (primary !== undefined) return primary;
    throw new LogEngineError(`no primary (${members.map(({ failure }) => failure?.message).join('; ')})`);
  }
}
