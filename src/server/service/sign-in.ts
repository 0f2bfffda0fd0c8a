/** Identifies the callers of the management listener. */

import { KEY_KINDS, type KeyKind } from '../../account/index.ts';
import type { Caller, Right } from '../../api/protocol/index.ts';
import { sameSecret } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { AccountAccess } from '../../region/index.ts';
import { type HttpRequest, isLoopback } from '../../runtime/index.ts';

const OWNER: readonly Right[] = ['read', 'readOnlyKeys', 'write', 'administer'];
const OPERATOR: readonly Right[] = ['read', 'write'];

/** By the values of a token's `roles` claim. */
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

/** What a request may do without a credential. */
export function anonymousCaller(access: AccountAccess, { peer = '' }: HttpRequest): Caller {
  const withOwnKey = isLoopback(peer) ? OPERATOR : [];
  return { name: 'anonymous', isAnonymous: true, rights: access.isKeyPublic ? OWNER : withOwnKey };
}

/** @throws DatabaseError `Unauthorized` for a credential that is not valid. */
export async function identify(access: AccountAccess, request: HttpRequest): Promise<Caller> {
  const secret = credentialOf(request);
  if (secret === undefined || access.isKeyPublic) return anonymousCaller(access, request);
  if (!secret.includes('.')) return keyHolder(kindOfKey(access, secret));
  const { principal, roles, key } = await (await access.tokens()).verify(secret, 'management');
  if (key === undefined) return { name: principal, rights: roles.flatMap((role) => ROLES.get(role) ?? []) };
  // Regenerating a key revokes the tokens that it obtained.
  const { name, rights } = keyHolder(
    KEY_KINDS.find((kind) => access.fingerprint(access.keys()[kind]) === key),
  );
  return { name: `${principal} (${name})`, rights };
}

function keyHolder(kind: KeyKind | undefined): Caller {
  if (kind !== undefined) return { name: `${kind} key`, rights: rightsOfKey(kind) };
  throw new DatabaseError('Unauthorized', 'The credential is not from a current key of the default account.');
}

/** A bearer token, or the password of Basic authentication. */
function credentialOf({ headers }: HttpRequest): string | undefined {
  const [, scheme, value] = /^(bearer|basic) +(\S+)$/i.exec(String(headers.authorization)) ?? [];
  if (value === undefined || scheme?.toLowerCase() === 'bearer') return value;
  return Buffer.from(value, 'base64')
    .toString()
    .replace(/^[^:]*:/, '');
}
