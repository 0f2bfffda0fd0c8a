/** Derives an account's keys from its root key (`--key`), so that neither the log nor a backup holds one. */
import { createHmac } from 'node:crypto';
import type { AccountState } from '../state.ts';
import { KEY_KINDS, type KeyKind, securityOf } from './security.ts';

/** In base64. */
export type AccountKeySet = Readonly<Record<KeyKind, string>>;

/** 64 bytes in base64, different for each account, root key and purpose. */
export function deriveSecret(state: AccountState, rootKey: string, purpose: string): string {
  const secret = state.keySecret ?? state.tokenSecret;
  return createHmac('sha512', rootKey).update(`${secret}\n${purpose}`).digest('base64');
}

/** Identifies a key without revealing it. */
export function fingerprint(state: AccountState, key: string): string {
  return deriveSecret(state, key, 'fingerprint').slice(0, 22);
}

/** The primary key is the root key until it is regenerated. */
export function keysOf(state: AccountState, rootKey: string): AccountKeySet {
  const root = fingerprint(state, rootKey);
  const keyOf = (kind: KeyKind) => {
    const generation = securityOf(state).keys[kind];
    const salt = generation?.root === root ? generation.salt : '';
    return kind === 'primary' && salt === '' ? rootKey : deriveSecret(state, rootKey, `${kind}\n${salt}`);
  };
  return Object.fromEntries(KEY_KINDS.map((kind) => [kind, keyOf(kind)])) as AccountKeySet;
}
