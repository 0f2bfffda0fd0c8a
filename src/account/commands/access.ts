/** Directory commands for users, permissions and client encryption keys. */
import { isDeepStrictEqual } from 'node:util';
import { DatabaseError } from '../../errors/index.ts';
import {
  type AccessDefinition,
  type AccessKind,
  encryptionKeyRid,
  permissionRid,
  permissionScope,
  userRid,
} from '../../resource/index.ts';
import type { AccountChange } from '../directory/account-change.ts';
import type { AccessRecord, AccountState } from '../state.ts';
import { checkMatch, type Decision, find, nameTaken, stamp, step } from './decision.ts';

interface PutAccess {
  readonly kind: 'putAccess';
  readonly databaseRid: string;
  readonly ownerRid: string;
  readonly definition: AccessDefinition;
  /** The record to replace; undefined for a create or an upsert. */
  readonly rid?: string | undefined;
  readonly isUpsert?: boolean | undefined;
  readonly ifMatch?: string | undefined;
  readonly timeMs: number;
}

interface DeleteAccess {
  readonly kind: 'deleteAccess';
  readonly rid: string;
  readonly ifMatch?: string | undefined;
}

export type AccessCommand = PutAccess | DeleteAccess;

/** Per account: each change copies the table, and each lookup by id scans it. */
const RECORDS_MAX = 50_000;
const RID_MAKERS = { users: userRid, permissions: permissionRid, clientencryptionkeys: encryptionKeyRid };

/** The records of one kind that a database or a user owns, in order of creation. */
export function accessOf(state: AccountState, ownerRid: string, kind: AccessKind): AccessRecord[] {
  return Object.values(state.access ?? {}).filter((one) => one.ownerRid === ownerRid && one.kind === kind);
}

/** Creates, replaces or upserts a record. A replace may rename a user or a permission. */
export function putAccess(state: AccountState, command: PutAccess): Decision {
  const { databaseRid, ownerRid, definition } = command;
  const { access = {} } = state;
  find(state.databases, databaseRid);
  if (ownerRid !== databaseRid) find(access, ownerRid);
  const siblings = accessOf(state, ownerRid, definition.kind);
  const upserted = command.isUpsert ? siblings.find(({ id }) => id === definition.id) : undefined;
  const old = command.rid === undefined ? upserted : find(access, command.rid);
  if (old !== undefined) checkMatch(old, command.ifMatch);
  else if (Object.keys(access).length >= RECORDS_MAX) {
    throw new DatabaseError(
      'Forbidden',
      `An account has at most ${RECORDS_MAX} users, permissions and keys.`,
    );
  }
  if (old?.kind === 'clientencryptionkeys' && old.id !== definition.id) {
    throw new DatabaseError('BadRequest', 'The id of a client encryption key cannot be changed.');
  }
  for (const sibling of siblings) if (sibling !== old) checkDistinct(sibling, definition);
  const rid = old?.rid ?? RID_MAKERS[definition.kind](ownerRid, state.revision + 1);
  const created = old && { createdTs: old.createdTs ?? old.ts };
  const record = { ...definition, databaseRid, ownerRid, rid, ...created, ...stamp(state, command) };
  return {
    change: { ...step(state), access: { put: [record] } },
    result: { record, isNew: old === undefined },
  };
}

function checkDistinct(existing: AccessDefinition, added: AccessDefinition): void {
  if (existing.id === added.id) throw nameTaken();
  const target = ({ properties }: AccessDefinition) => ({ ...permissionScope(properties), isReadOnly: true });
  if (added.kind === 'permissions' && isDeepStrictEqual(target(existing), target(added))) {
    throw new DatabaseError(
      'Conflict',
      `The user's permission '${existing.id}' already covers this resource.`,
    );
  }
}

/** Deleting a user also deletes its permissions. */
export function deleteAccess(state: AccountState, { rid, ifMatch }: DeleteAccess): Decision {
  checkMatch(find(state.access ?? {}, rid), ifMatch);
  return { change: { ...step(state), ...accessRemovedWith(state, rid) }, result: undefined };
}

/** The edits that remove the record with this rid, and all records below that database or user. */
export function accessRemovedWith(state: AccountState, rid: string): Pick<AccountChange, 'access'> {
  const removed = Object.values(state.access ?? {})
    .filter((one) => [one.rid, one.ownerRid, one.databaseRid].includes(rid))
    .map((one) => one.rid);
  return removed.length === 0 ? {} : { access: { removed } };
}
