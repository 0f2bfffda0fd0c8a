/** An account's access settings. They are account state, so every region applies the same ones. */
import type { MongoAccess } from './mongo-access.ts';

export const KEY_KINDS = ['primary', 'secondary', 'primaryReadOnly', 'secondaryReadOnly'] as const;
export type KeyKind = (typeof KEY_KINDS)[number];

/** What a regenerated key is derived from. The key itself is never stored. */
export interface KeyGeneration {
  readonly salt: string;
  readonly atMs: number;
  /** A fingerprint of the root key at that time. Starting with another root key resets the keys. */
  readonly root: string;
}

export interface RoleDefinition {
  readonly id: string;
  readonly roleName: string;
  /** Scopes are relative to the account: empty, `/dbs/D` or `/dbs/D/colls/C`. */
  readonly assignableScopes: readonly string[];
  readonly dataActions: readonly string[];
  /** The same actions as they were grouped, if there were several groups. */
  readonly permissions?: readonly (readonly string[])[];
}

export interface RoleAssignment {
  readonly id: string;
  readonly roleId: string;
  readonly principalId: string;
  readonly scope: string;
}

export interface RoleSet {
  readonly roles: readonly RoleDefinition[];
  readonly assignments: readonly RoleAssignment[];
}

/** Its own roles are those of the NoSQL API. */
export interface Security extends RoleSet {
  readonly keys: Readonly<Partial<Record<KeyKind, KeyGeneration>>>;
  /** IPv4 addresses and CIDR ranges; an empty list admits every client. */
  readonly ipRules: readonly string[];
  /** False admits loopback clients only. */
  readonly isPublic: boolean;
  /** Refuses keys and resource tokens. */
  readonly disableLocalAuth: boolean;
  /** Only the resource provider changes databases, containers, throughput and scripts. */
  readonly disableKeyBasedMetadataWriteAccess?: boolean;
  readonly table?: RoleSet;
  readonly mongo?: MongoAccess;
  /** A server has run the account with another key than the public one. */
  readonly hasHadOwnKey?: boolean;
}

const DEFAULTS: Security = {
  keys: {},
  ipRules: [],
  isPublic: true,
  disableLocalAuth: false,
  roles: [],
  assignments: [],
};

export function securityOf(state: { readonly security?: Security | undefined }): Security {
  return state.security ?? DEFAULTS;
}
