/** What each route of the management listener needs of its caller. An unlisted route needs sign-in. */
import { CONSOLE_FILE_PATH } from './console-routes.ts';

/**
 * - `nothing`: a probe, which is served to every client, also without TLS.
 * - `console`, `issuer`: no sign-in, since the caller needs these routes in order to sign in.
 * - `signature`: the route checks a signature of the request in place of a sign-in.
 * - `localSignature`: the same for a direct loopback caller. Another caller must sign in too.
 * - `provider`: sign-in, and the right that the resource provider asks for the resource. The provider checks
 *   that right itself, because a template makes further requests.
 * - `read`, `write`: sign-in with that right. `readAll` is `read` for all accounts.
 */
export type Need =
  | 'nothing'
  | 'console'
  | 'issuer'
  | 'signature'
  | 'localSignature'
  | 'provider'
  | 'read'
  | 'readAll'
  | 'write';

interface Row {
  /** Absent for every method. */
  readonly method?: string;
  readonly path: RegExp;
  /** `path` follows the prefix of an account's management API in the resource provider. */
  readonly isPrefixed?: true;
  readonly need: Need;
}

export const PROVIDER_PATH = /^\/+(subscriptions|providers|tenants)(\/|$)/i;
export const ISSUER_PATHS = {
  cloud: /^\/metadata\/endpoints$/,
  discovery: /^\/([\w.-]+)(?:\/adfs|\/v2\.0)?\/\.well-known\/openid-configuration$/,
  token: /^(\/adfs)?\/[\w.-]+\/oauth2(\/v2\.0)?\/token$/,
} as const;
const ACCOUNT_PREFIX = /^\/subscriptions(\/[^/]+){5}\/databaseAccounts\/[^/]+\/management(?=\/)/;

/** The first row that matches counts. */
const NEEDS: readonly Row[] = [
  { method: 'GET', path: /^\/(healthz|readyz)$/, need: 'nothing' },
  { method: 'GET', path: CONSOLE_FILE_PATH, need: 'console' },
  { method: 'GET', path: CONSOLE_FILE_PATH, isPrefixed: true, need: 'console' },
  { method: 'GET', path: ISSUER_PATHS.cloud, need: 'issuer' },
  { method: 'GET', path: ISSUER_PATHS.discovery, need: 'issuer' },
  { method: 'POST', path: ISSUER_PATHS.token, need: 'issuer' },
  { method: 'POST', path: /^\/backup$/, need: 'signature' },
  { method: 'POST', path: /^\/backup$/, isPrefixed: true, need: 'localSignature' },
  { path: PROVIDER_PATH, need: 'provider' },
  // The NoSQL API checks the request's own signature.
  { path: /^\/sql\//, need: 'read' },
  { method: 'GET', path: /^\/audit$/, need: 'readAll' },
];

/** `path` has no query. */
export function needOf(method: string, path: string): Need {
  const inner = withoutAccountPrefix(path);
  const row = NEEDS.find(
    (one) =>
      (one.method ?? method) === method &&
      (one.isPrefixed ? inner !== path && one.path.test(inner) : one.path.test(path)),
  );
  return row?.need ?? (method === 'GET' || method === 'HEAD' ? 'read' : 'write');
}

/** The path within the management API of the default account or a tenant. */
export function withoutAccountPrefix(path: string): string {
  return path.replace(ACCOUNT_PREFIX, '');
}
