import type { Security } from '../../account/index.ts';

/** What a management route needs. `administer` covers read-write keys, data-plane roles and policies. */
export type Right = 'read' | 'readOnlyKeys' | 'write' | 'administer';

/** The caller of a management request. */
export interface Caller {
  /** Identifies the caller in the audit log. */
  readonly name: string;
  readonly rights: readonly Right[];
  /** The caller presented no credential, so signing in may give more rights. */
  readonly isAnonymous?: boolean;
  /** The rights cover one account only: `account`, or else the default one. */
  readonly isConfined?: boolean;
  /** The further account whose key the caller has presented. */
  readonly account?: string;
}

/** An account's checks of data-plane clients, besides its keys. */
export interface AccessControl {
  readonly security: Security;
  /** Whether the IP rules admit a client. A request from within the process has no address. */
  admits(address: string | undefined): boolean;
  /** Whether a token is the resource provider's own, to which no access setting applies. */
  isProviderToken(token: string): boolean;
  /**
   * The principal and the groups of a bearer token, or `any` under `--accept-any-token`.
   * @throws DatabaseError `Unauthorized`
   */
  principalsOf(token: string): Promise<readonly string[] | 'any'>;
}

/** The message for a caller beyond loopback, or behind a proxy, while the server has the public key. */
export const PUBLIC_KEY_REFUSAL =
  'This server has the public key, so it serves only direct loopback callers. Start it with a --key of ' +
  'your own, or with --allow-public-key (ORRERY_ALLOW_PUBLIC_KEY=true).';

/** The message for a client that the IP rules keep out. */
export function firewallMessage(address: string | undefined): string {
  return `The request from ${address} is blocked by the account's IP rules.`;
}
