/**
 * The users and permissions of a restored database. They get new rids, so no resource token from before the
 * restore is valid: a user whose permission was deleted after the restored moment needs a new token.
 */
import { type AccountState, accessOf, type DatabaseRecord } from '../../account/index.ts';
import type { RestoredUser } from '../../api/management/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type AccessDefinition, normalizeAccess } from '../../resource/index.ts';
import type { StagingOptions } from './staging.ts';

/** The users of `source`, whose permissions link to the same resources in the database `targetId`. */
export function usersOf(state: AccountState, source: DatabaseRecord, targetId: string): RestoredUser[] {
  const { containers, scripts, access = {} } = state;
  const idOf = (name: string): string => {
    if (Object.hasOwn(containers, name)) return containers[name]?.definition.id ?? name;
    if (Object.hasOwn(scripts, name)) return scripts[name]?.definition.id ?? name;
    return Object.hasOwn(access, name) ? (access[name]?.id ?? name) : name;
  };
  const relinked = ({ kind, id, properties }: AccessDefinition): AccessDefinition => {
    const [, database = '', ...rest] = String(properties.resource).replace(/^\//, '').split('/');
    if (database !== source.id && database !== source.rid) return { kind, id, properties };
    const resource = ['dbs', targetId, ...(database === source.id ? rest : rest.map(idOf))].join('/');
    return { kind, id, properties: { ...properties, resource } };
  };
  return accessOf(state, source.rid, 'users').map(({ id, rid }) => ({
    id,
    permissions: accessOf(state, rid, 'permissions').map(relinked),
  }));
}

/** Creates the user and the permissions that the database lacks. Returns a warning for each failure. */
export async function restoreUser(
  { directory, timeMs }: StagingOptions,
  database: string,
  user: RestoredUser,
): Promise<string[]> {
  const databaseRid = Object.values(directory.state.databases).find(({ id }) => id === database)?.rid ?? '';
  const warnings: string[] = [];
  const put = async (ownerRid: string, { kind, id, properties }: AccessDefinition) => {
    const find = () => accessOf(directory.state, ownerRid, kind).find((one) => one.id === id)?.rid;
    try {
      const definition = normalizeAccess(kind, { ...properties, id });
      if (find() === undefined)
        await directory.execute({ kind: 'putAccess', databaseRid, ownerRid, definition, timeMs });
    } catch (error) {
      // After an outage, the caller repeats the call.
      if (!(error instanceof DatabaseError) || error.kind.status === 408 || error.kind.status >= 500)
        throw error;
      const name = kind === 'users' ? `user ${id}` : `permission ${id} of ${user.id}`;
      warnings.push(`the ${name} is left out: ${error.message}`);
    }
    return find();
  };
  const rid = await put(databaseRid, { kind: 'users', id: user.id, properties: {} });
  if (rid !== undefined) for (const permission of user.permissions) await put(rid, permission);
  return warnings;
}
