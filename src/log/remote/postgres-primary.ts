import pg from 'pg';
import { assert } from '../../base/index.ts';
import { LogEngineError } from './log-engine.ts';
import { explain, refusesTransport, type Transport, transportsOf } from './postgres-transport.ts';

const CONNECT_TIMEOUT_MS = 3_000;
/** Commits have a connection of their own, so that reads and checkpoints never delay a heartbeat. */
const LANES = {
  commit: { max: 1, query_timeout: 5_000 },
  bulk: { max: 2, query_timeout: 30_000 },
};
/** A statement's timeout grows by the time to send its parameters at this rate. */
const BYTES_PER_MS = 4_000;
/** While a commit waits for dead standbys, claims must not pile up behind its row lock. */
const LOCK_TIMEOUT_MS = 2_000;

/** The keepalives end the session, and so the locks, of a node that vanished during a statement. */
const SESSION_SETTINGS = [
  `lock_timeout=${LOCK_TIMEOUT_MS}`,
  'client_min_messages=warning',
  'jit=off',
  'tcp_keepalives_idle=5',
  'tcp_keepalives_interval=1',
  'tcp_keepalives_count=5',
];

/** PostgreSQL's code for a session that a shutdown has ended. */
const ADMIN_SHUTDOWN = '57P01';

export type Lane = keyof typeof LANES;

/** A prepared statement, or a script if it has no name. */
export interface Statement {
  readonly name?: string;
  readonly text: string;
}

/** Whether the server was asked to stop. Its postmaster's death has this code too, in another routine. */
function isPlannedStop(error: unknown): boolean {
  const { code, routine } = error as Partial<pg.DatabaseError>;
  return code === ADMIN_SHUTDOWN && (routine === 'ProcessInterrupts' || routine === 'SyncRepWaitForLSN');
}

/**
 * The connections to one server. After a failure in the commit lane it refuses all queries. A failure in the
 * bulk lane concerns only its statement, so that a locked table of checkpoints ends no term.
 */
class Member {
  readonly #url: URL;
  readonly #pending = new Set<(error: LogEngineError) => void>();
  /** The connections that have their settings. PgBouncer refuses those as startup parameters. */
  readonly #configured = new WeakSet<pg.PoolClient>();
  #pools: Record<Lane, pg.Pool> | undefined;
  failure: LogEngineError | undefined;

  constructor(url: URL) {
    this.#url = url;
  }

  /** Resolves if the server is a primary. Otherwise `failure` says why not. */
  async open(): Promise<this> {
    try {
      if ((await this.#probe(transportsOf(this.#url))).length > 0) this.fail('a standby');
    } catch (error) {
      this.fail(explain(error));
    }
    if (this.failure !== undefined) throw this.failure;
    return this;
  }

  /** Keeps the first transport that the server accepts. Returns a row for a standby. */
  async #probe([transport, ...others]: readonly Transport[]): Promise<unknown[]> {
    this.#pools = {
      commit: this.#createPool('commit', transport),
      bulk: this.#createPool('bulk', transport),
    };
    try {
      return await this.#run('commit', { text: 'SELECT 1 WHERE pg_is_in_recovery()' }, []);
    } catch (error) {
      if (others.length === 0 || this.failure !== undefined || !refusesTransport(error)) throw error;
      this.#endPools();
      return this.#probe(others);
    }
  }

  #createPool(lane: Lane, transport: Transport | undefined): pg.Pool {
    const pool = new pg.Pool({
      ...LANES[lane],
      ...transport,
      connectionTimeoutMillis: lane === 'commit' ? CONNECT_TIMEOUT_MS : LANES.bulk.query_timeout,
      application_name: 'orrery',
    });
    pool.on('error', (error) => {
      if (lane === 'commit') this.fail(error.message, isPlannedStop(error));
    });
    // The driver also rejects the statement that was running on the broken connection.
    pool.on('connect', (client) => client.on('error', () => undefined));
    return pool;
  }

  query<Row>(lane: Lane, statement: Statement, values: unknown[] = []): Promise<Row[]> {
    return new Promise((resolve, reject) => {
      if (this.failure !== undefined) throw this.failure;
      this.#pending.add(reject);
      this.#run<Row>(lane, statement, values).then(
        (rows) => {
          this.#pending.delete(reject);
          resolve(rows);
        },
        (error) => {
          if (lane === 'commit') this.fail(explain(error));
          else reject(this.#errorOf(explain(error)));
          this.#pending.delete(reject);
        },
      );
    });
  }

  /** Closes the connection of a statement that failed, because the server may still be running it. */
  async #run<Row>(lane: Lane, statement: Statement, values: unknown[]): Promise<Row[]> {
    assert(this.#pools !== undefined, 'a member is opened before its first statement');
    const bytes = values.reduce<number>(
      (sum, value) => sum + (value instanceof Uint8Array ? value.length : 0),
      0,
    );
    const query = { ...statement, values, query_timeout: LANES[lane].query_timeout + bytes / BYTES_PER_MS };
    const client = await this.#pools[lane].connect();
    let unreplicated: LogEngineError | undefined;
    // A cancelled wait for the standbys reports success, and only this warning says otherwise.
    let isPlanned = false;
    const onNotice = (notice: { routine?: string | undefined; message?: string | undefined }) => {
      if (notice.routine === 'SyncRepWaitForLSN') unreplicated = new LogEngineError(notice.message);
      isPlanned ||= isPlannedStop(notice);
    };
    client.on('notice', onNotice);
    try {
      if (!this.#configured.has(client)) {
        await client.query(SESSION_SETTINGS.map((setting) => `SET ${setting}`).join('; '));
        this.#configured.add(client);
      }
      const { rows } = await client.query(query);
      if (unreplicated !== undefined) throw unreplicated;
      client.off('notice', onNotice).release();
      return rows;
    } catch (error) {
      // Fail the member before the pool hands the freed slot to a waiting statement.
      if (lane === 'commit') this.fail(explain(error), isPlanned || isPlannedStop(error));
      client.release(true);
      throw error;
    }
  }

  fail(reason: string, isPlanned = false): void {
    if (this.failure !== undefined) return;
    this.failure = Object.assign(this.#errorOf(reason), { isPlanned });
    for (const reject of this.#pending) reject(this.failure);
    this.#endPools();
  }

  #endPools(): void {
    for (const pool of Object.values(this.#pools ?? {})) pool.end().catch(() => undefined);
  }

  #errorOf(reason: string): LogEngineError {
    return new LogEngineError(`PostgreSQL at ${this.#url.host}: ${reason}`);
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
    const end = (member: Member | undefined) => member?.fail('the connection was closed');
    end(this.#member);
    this.#search?.then(end, () => undefined);
  }

  /** A deposed primary may answer first. It has no synchronous standby, so it can acknowledge nothing. */
  async #find(): Promise<Member> {
    const members = this.#urls.map((url) => new Member(url));
    const primary = await Promise.any(members.map((member) => member.open())).catch(() => undefined);
    for (const member of members) if (member !== primary) member.fail('not the primary');
    if (primary !== undefined) return primary;
    const error = new LogEngineError(
      `no primary (${members.map(({ failure }) => failure?.message).join('; ')})`,
    );
    throw Object.assign(error, { isPlanned: this.#member?.failure?.isPlanned === true });
  }
}
