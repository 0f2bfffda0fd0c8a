/** libpq's meanings of `sslmode`. The driver alone would take every mode but `disable` for `verify-full`. */
import pg from 'pg';
import { LogEngineError } from './log-engine.ts';

/** One way to connect to a server. */
export type Transport = Pick<pg.ClientConfig, 'connectionString' | 'ssl'> & {
  readonly sslnegotiation?: 'direct';
};

type Tls = Exclude<pg.ClientConfig['ssl'], boolean | undefined>;

const MODES = 'disable, allow, prefer, require, verify-ca or verify-full';
const TLS_PARAMETERS = ['ssl', 'sslrootcert', 'sslcert', 'sslkey', 'sslnegotiation'];

/** Fixes, keyed by the code of Node.js's error. */
const CURES: readonly (readonly [RegExp, string])[] = [
  [/UNABLE_TO_(VERIFY|GET_ISSUER)|SELF_SIGNED/, "name the server's authority with sslrootcert=FILE"],
  [/ALTNAME_INVALID/, "use a host that the server's certificate names, or sslmode=verify-ca"],
];

/**
 * The transports that the URL allows, in the order in which to try them.
 * @throws for an unknown mode, or a certificate file that cannot be read.
 */
export function transportsOf(url: URL): Transport[] {
  const rest = new URL(url);
  const { searchParams } = rest;
  const given = searchParams.get('sslmode');
  const trustsSystem = searchParams.get('sslrootcert') === 'system';
  const isDirect = searchParams.get('sslnegotiation') === 'direct';
  for (const name of ['sslmode', 'uselibpqcompat']) searchParams.delete(name);
  if (trustsSystem) searchParams.delete('sslrootcert');
  // The driver reads the files here. In a pool it would throw where no caller can catch.
  const implied = new pg.Client({ connectionString: rest.href }).ssl as boolean | Tls;
  const files: Tls = typeof implied === 'object' ? { ...implied, key: implied.key } : {};
  for (const name of TLS_PARAMETERS) searchParams.delete(name);

  const plain = { connectionString: rest.href, ssl: false };
  const secure = (ssl: Tls): Transport => ({
    connectionString: rest.href,
    ssl: { ...files, ...ssl },
    ...(isDirect && { sslnegotiation: 'direct' }),
  });
  const anyServer = secure({ rejectUnauthorized: false });
  const anyHost = secure({ checkServerIdentity: () => undefined });
  const encrypted = files.ca === undefined ? anyServer : anyHost;
  // Certificate files, `ssl=true` and PGSSLMODE ask for TLS too.
  const mode = given ?? (implied || trustsSystem ? 'verify-full' : 'prefer');
  const transports = new Map([
    ['disable', [plain]],
    ['allow', [plain, encrypted]],
    ['prefer', [encrypted, plain]],
    ['require', [trustsSystem ? secure({}) : encrypted]],
    // Any server can get a certificate from a system authority, so the host has to match.
    ['verify-ca', [files.ca === undefined ? secure({}) : anyHost]],
    ['verify-full', [secure({})]],
    ['no-verify', [anyServer]],
  ]).get(mode);
  if (transports === undefined) throw new LogEngineError(`sslmode must be ${MODES}`);
  return transports;
}

/** Whether the server answered, and might accept another transport. */
export function refusesTransport(error: unknown): boolean {
  const { code, message } = error as NodeJS.ErrnoException;
  // 28000: no line of pg_hba.conf admits the connection.
  return code === '28000' || message === 'The server does not support SSL connections';
}

/** The driver's message, with the fix for a rejected certificate. */
export function explain(error: unknown): string {
  const { code = '', message } = error as NodeJS.ErrnoException;
  const cure = CURES.find(([pattern]) => pattern.test(code))?.[1];
  return cure === undefined ? message || code : `${message}: ${cure}`;
}
