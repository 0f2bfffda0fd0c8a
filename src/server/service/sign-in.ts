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

/** Which of the account's keys the secret is, if any. */
export function kindOfKey(access: AccountAccess, secret: string): KeyKind | undefined {
  return KEY_KINDS.find((kind) => sameSecret(secret, access.keys()[kind]));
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
): Promise<Caller> {
  if (access.isKeyPublic) return anonymous(OWNER);
  const secret = credentialOf(request);
  if (secret === undefined) return anonymous(trustsLoopback && isDirectFromLoopback(request) ? OPERATOR : []);
  if (!secret.includes('.')) return keyHolder(kindOfKey(access, secret));
  const { principal, roles, key } = await (await access.tokens()).verify(secret, 'management');
  if (key === undefined) return { name: principal, rights: roles.flatMap((role) => ROLES.get(role) ?? []) };
  // Regenerating a key revokes the tokens that it obtained.
  const holder = keyHolder(access.kindOfFingerprint(key));
  return { ...holder, name: `${principal} (${holder.name})` };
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
