/** The flags for sign-in and geo-fencing. */
import type { ClientRules, Settings } from '../base/index.ts';
import type { OptionTable, Values } from './option.ts';

const LIST = { type: 'text', placeholder: '"A,B"', default: undefined } as const;

export const ACCESS_OPTIONS = {
  allowedRegions: {
    ...LIST,
    see: 'reference/resource-provider.md#geo-fencing',
    help: 'The only regions that accounts may use; all unless given.',
  },
  oidcIssuer: {
    ...LIST,
    placeholder: 'URL',
    see: 'operating/access.md#bearer-tokens',
    help: 'OpenID issuer of bearer tokens, in place of the built-in one; needs --oidc-audience.',
  },
  oidcAudience: { ...LIST, help: 'Audiences that tokens of --oidc-issuer may have.' },
  acceptAnyToken: {
    type: 'switch',
    default: false,
    help: 'For development: any Entra token opens NoSQL and Table. Excludes --key and --oidc-issuer.',
  },
  mongoNoAuth: {
    type: 'switch',
    default: false,
    help: 'For development: MongoDB clients on loopback need no user or password. Excludes --key.',
  },
  cassandraNoAuth: {
    type: 'switch',
    default: false,
    help: 'For development: Cassandra clients on loopback need no user or password. Excludes --key.',
  },
  requireSignIn: {
    type: 'switch',
    default: undefined,
    see: 'operating/access.md#management-sign-in',
    help: 'Management asks loopback callers to sign in too; on with --key, which it needs.',
  },
  publicUrl: {
    ...LIST,
    placeholder: 'URL',
    see: 'operating/access.md#behind-a-proxy',
    help: 'The address by which browsers and az reach management behind a proxy.',
  },
  allowPublicKey: {
    type: 'switch',
    default: false,
    see: 'operating/access.md#keys',
    help: 'With the public key, give callers beyond loopback or behind a proxy full access too.',
  },
  allowKeyDowngrade: {
    type: 'switch',
    default: false,
    see: 'operating/access.md#keys',
    help: 'Open data that has had its own key with the public one.',
  },
} as const satisfies OptionTable;

/** The entries of a comma-separated list. */
export function readList(text = ''): string[] {
  return text
    .split(',')
    .map((entry) => entry.trim())
    .filter((entry) => entry !== '');
}

/** The public key stays on this machine, and an own key crosses no network in plain text. */
export function remoteClientsOf(
  isKeyPublic: boolean,
  {
    allowPublicKey,
    requireTls,
  }: { readonly allowPublicKey: boolean; readonly requireTls: boolean | undefined },
): ClientRules['remoteClients'] {
  if (isKeyPublic) return allowPublicKey ? 'served' : 'refused';
  return requireTls === false ? 'served' : 'tls';
}

/** The origin that `--public-url` names. */
export function readPublicUrl(text: string | undefined, problems: string[]): string | undefined {
  if (text === undefined) return undefined;
  const url = /^https?:\/\//i.test(text) && URL.canParse(text) ? new URL(text) : undefined;
  if (url !== undefined && url.href === `${url.origin}/`) return url.origin;
  problems.push('--public-url must be only a scheme, a host and perhaps a port, like https://db.example');
  return undefined;
}

export function readTokenSettings(
  {
    oidcIssuer: issuer,
    oidcAudience,
    acceptAnyToken,
    mongoNoAuth,
    cassandraNoAuth,
    requireSignIn,
  }: Values<typeof ACCESS_OPTIONS>,
  isKeyPublic: boolean,
  problems: string[],
): Pick<Settings, 'oidc' | 'acceptAnyToken' | 'mongoNoAuth' | 'cassandraNoAuth'> {
  const audiences = readList(oidcAudience);
  if ((issuer === undefined) !== (audiences.length === 0))
    problems.push('--oidc-issuer and --oidc-audience must be given together');
  if (acceptAnyToken && (!isKeyPublic || issuer !== undefined))
    problems.push('--accept-any-token admits every client, so it cannot go with --key or --oidc-issuer');
  if (requireSignIn && isKeyPublic) problems.push('--require-sign-in needs --key: the default key is public');
  for (const [api, isOpen] of Object.entries({ mongo: mongoNoAuth, cassandra: cassandraNoAuth }))
    if (isOpen && !isKeyPublic)
      problems.push(`--${api}-no-auth admits clients without a key, so it cannot go with --key`);
  const open = {
    ...(acceptAnyToken && { acceptAnyToken }),
    ...(mongoNoAuth && { mongoNoAuth }),
    ...(cassandraNoAuth && { cassandraNoAuth }),
  };
  if (issuer === undefined) return open;
  if (!URL.canParse(issuer) || !/^(https:|http:\/\/(localhost|127\.0\.0\.1)(:\d+)?(\/|$))/.test(issuer))
    problems.push('--oidc-issuer must be an https URL, or an http URL on loopback');
  return { ...open, oidc: { issuer, audiences } };
}
