/** Users, permissions and client encryption keys as clients see them, and resource tokens. */
import { createHash } from 'node:crypto';
import {
  type AccessRecord,
  accessOf,
  type Directory,
  demandWriteRole,
  editMongoAccess,
  type MongoAccess,
} from '../../account/index.ts';
import type { JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  type AccessKind,
  normalizeAccess,
  type PermissionScope,
  permissionScope,
  selfLink,
} from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { TokenSeal } from '../requests/token-seal.ts';
import { ownerNotFound } from './region-partitions.ts';

/** A feed of access resources. References are ids or rids. */
export interface AccessPath {
  readonly kind: AccessKind;
  readonly database: string;
  /** The owner of permissions. */
  readonly user?: string | undefined;
  /** The lifetime of the tokens in returned permissions; one hour by default. */
  readonly tokenSeconds?: number | undefined;
  /** The account key that obtains those tokens. Without it, permissions carry no token. */
  readonly tokenKey?: string | undefined;
}

interface AccessWrite {
  readonly body: JsonObject;
  /** The resource to replace; undefined for a create or an upsert. */
  readonly id?: string;
  readonly isUpsert?: boolean;
  readonly ifMatch: string | undefined;
}

interface AccessOptions {
  readonly runtime: Runtime;
  readonly region: string;
  readonly directory: Directory;
  readonly seal: TokenSeal;
}

type TokenClaims = [rid: string, scopeDigest: string, expiresMs: number];

const TOKEN_SECONDS_DEFAULT = 3600;

export class AccessResources {
  readonly #options: AccessOptions;

  constructor(options: AccessOptions) {
    this.#options = options;
  }

  list(path: AccessPath): { readonly ownerRid: string; readonly resources: JsonObject[] } {
    const { ownerRid } = this.#owners(path);
    const records = accessOf(this.#options.directory.state, ownerRid, path.kind);
    return { ownerRid, resources: records.map((record) => this.#resource(record, path)) };
  }

  read(path: AccessPath, id: string): JsonObject {
    return this.#resource(this.#find(path, id), path);
  }

  async put(
    path: AccessPath,
    { body, id, ...conditions }: AccessWrite,
  ): Promise<{ readonly isNew: boolean; readonly resource: JsonObject }> {
    const { directory, region, runtime } = this.#options;
    demandWriteRole(directory.state, region);
    const { record, isNew } = await directory.execute({
      kind: 'putAccess',
      ...this.#owners(path),
      ...conditions,
      rid: id === undefined ? undefined : this.#find(path, id).rid,
      definition: normalizeAccess(path.kind, body),
      timeMs: runtime.nowMs(),
    });
    return { isNew, resource: this.#resource(record, path) };
  }

  async editMongoAccess(edit: (access: MongoAccess) => MongoAccess): Promise<void> {
    const { directory, region } = this.#options;
    demandWriteRole(directory.state, region);
    await editMongoAccess(directory, edit);
  }

  async delete(path: AccessPath, id: string, ifMatch: string | undefined): Promise<void> {
    const { directory, region } = this.#options;
    demandWriteRole(directory.state, region);
    await directory.execute({ kind: 'deleteAccess', rid: this.#find(path, id).rid, ifMatch });
  }

  /**
   * The permissions that a resource token grants, given its `sig`. Deleting the permission or changing its
   * scope revokes the token.
   * @throws DatabaseError `Unauthorized` unless one of `accountKeys` obtained it, `Forbidden` if it has
   * expired or was revoked.
   */
  scopeOfToken(signature: string, accountKeys: readonly string[]): PermissionScope {
    const { directory, runtime, seal } = this.#options;
    let claims: Buffer | undefined;
    for (const key of accountKeys) claims ??= seal.open(tokenPurpose(key), signature);
    if (claims === undefined)
      throw new DatabaseError(
        'Unauthorized',
        'The resource token was not issued by this account with a current key.',
      );
    const [rid, digest, expiresMs] = JSON.parse(claims.toString()) as TokenClaims;
    if (runtime.nowMs() >= expiresMs) {
      throw new DatabaseError(
        'Forbidden',
        'The authorization token is not valid at the current time. Please create another token and retry ' +
          `(token expiry time: ${new Date(expiresMs).toUTCString()}).`,
      );
    }
    const permission = directory.state.access?.[rid];
    if (permission === undefined || scopeDigest(permission) !== digest) {
      throw new DatabaseError('Forbidden', 'The permission of this resource token was changed or deleted.');
    }
    return permissionScope(permission.properties);
  }

  #owners({ database, user }: AccessPath): Pick<AccessRecord, 'databaseRid' | 'ownerRid'> {
    const databaseRid = this.#options.directory.findDatabase(database)?.rid;
    if (databaseRid === undefined) throw ownerNotFound();
    const ownerRid = user === undefined ? databaseRid : this.#find({ kind: 'users', database }, user).rid;
    return { databaseRid, ownerRid };
  }

  #find(path: AccessPath, reference: string): AccessRecord {
    const records = accessOf(this.#options.directory.state, this.#owners(path).ownerRid, path.kind);
    const record = records.find(({ id }) => id === reference) ?? records.find(({ rid }) => rid === reference);
    if (record !== undefined) return record;
    throw new DatabaseError('NotFound', 'Entity with the specified id does not exist in the system.');
  }

  #resource(
    record: AccessRecord,
    { tokenSeconds = TOKEN_SECONDS_DEFAULT, tokenKey }: AccessPath,
  ): JsonObject {
    const { runtime, seal } = this.#options;
    const { kind, id, properties, ownerRid, rid, etag, ts } = record;
    const self = `${selfLink(ownerRid)}${kind}/${rid}/`;
    const resource: JsonObject = { id, ...properties, _rid: rid, _self: self, _etag: etag, _ts: ts };
    if (kind === 'clientencryptionkeys') resource._cts = record.createdTs ?? ts;
    if (kind === 'users') resource._permissions = 'permissions/';
    if (kind === 'permissions' && tokenKey !== undefined) {
      const claims: TokenClaims = [rid, scopeDigest(record), runtime.nowMs() + tokenSeconds * 1000];
      const signature = seal.seal(tokenPurpose(tokenKey), Buffer.from(JSON.stringify(claims)));
      resource._token = `type=resource&ver=1.0&sig=${signature}`;
    }
    return resource;
  }
}

function tokenPurpose(accountKey: string): string {
  return `resource token ${accountKey}`;
}

function scopeDigest({ properties }: AccessRecord): string {
  return createHash('sha256').update(JSON.stringify(properties)).digest('base64url');
}
