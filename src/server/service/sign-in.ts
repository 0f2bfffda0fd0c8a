/** Identifies the callers of the management listener. */

import { KEY_KINDS, type KeyKind } from '../../account/index.ts';
import { type Caller, isDirectFromLoopback, type Right } from '../../api/protocol/index.ts';
import { sameSecret } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { AccountAccess } from '../../region/index.ts';
import type { HttpRequest } from '../../runtime/index.ts';

export const OWNER: readonly Right[] = ['read', 'readOnlyKeys', 'write', 'administer'];
const OPERATOR: readonly Right[] = ['read', 'write'];

/** The rights for each value of a token's `roles` claim. */
const ROLES = new Map<string, readonly Right[]>([
  ['Owner', OWNER],
  ['Operator', OPERATOR],
  ['Reader', ['read']],
]);

type Keyed = Pick<AccountAccess, 'keys'>;

/** The running accounts besides the default one. */
export type FurtherAccounts = () => Promise<readonly (Keyed & { readonly name: string })[]>;

/** Which of the account's keys the secret is, if any. */
export function kindOfKey(account: Keyed, secret: string): KeyKind | undefined {
  return KEY_KINDS.find((kind) => sameSecret(secret, account.keys()[kind]));
}

export function rightsOfKey(kind: KeyKind): readonly Right[] {
  return kind === 'primary' || kind === 'secondary' ? OWNER : ['read', 'readOnlyKeys'];
}

/**
 * The caller and its rights. A request with a credential gets that credential's rights, even on loopback.
 * @throws DatabaseError `Unauthorized` for an invalid credential.
 */
export async function identify(
  access: AccountAccess,
  request: HttpRequest,
  trustsLoopback: boolean,
  furtherAccounts?: FurtherAccounts,
): Promise<Caller> {
  if (access.isKeyPublic) return anonymous(OWNER);
  const secret = credentialOf(request);
  if (secret === undefined) return anonymous(trustsLoopback && isDirectFromLoopback(request) ? OPERATOR : []);
  if (!secret.includes('.')) {
    const kind = kindOfKey(access, secret);
    return (
      (kind === undefined && furtherKeyHolder((await furtherAccounts?.()) ?? [], secret)) || keyHolder(kind)
    );
  }
  const { principal, roles, key } = await (await access.tokens()).verify(secret, 'management');
  if (key === undefined) return { name: principal, rights: roles.flatMap((role) => ROLES.get(role) ?? []) };
  // Regenerating a key revokes the tokens that it obtained.
  const holder = keyHolder(access.kindOfFingerprint(key));
  return { ...holder, name: `${principal} (${holder.name})` };
}

/**
 * An application holds such a key, so it only reads how its account is managed. That suffices for the
 * console, which signs its requests for data with the key itself.
 */
function furtherKeyHolder(
  accounts: Awaited<ReturnType<FurtherAccounts>>,
  secret: string,
): Caller | undefined {
  for (const account of accounts) {
    const kind = kindOfKey(account, secret);
    if (kind !== undefined)
      return {
        name: `${kind} key of ${account.name}`,
        rights: ['read'],
        isConfined: true,
        account: account.name,
      };
  }
  return undefined;
}

function anonymous(rights: readonly Right[]): Caller {
  return { name: 'anonymous', isAnonymous: true, rights };
}

function keyHolder(kind: KeyKind | undefined): Caller {
  if (kind === undefined)
    throw new DatabaseError(
      'Unauthorized',
      'The credential is not from a current key of the default account.',
    );
  const rights = rightsOfKey(kind);
  return { name: `${kind} key`, rights, isConfined: !rights.includes('administer') };
}

/** A bearer token, or the password of Basic authentication. */
function credentialOf({ headers }: HttpRequest): string | undefined {
  const [, scheme, value] = /^(bearer|basic) +(\S+)$/i.exec(String(headers.authorization)) ?? [];
  if (value === undefined || scheme?.toLowerCase() === 'bearer') return value;
  return Buffer.from(value, 'base64')
    .toString()
    .replace(/^[^:]*:/, '');
}
