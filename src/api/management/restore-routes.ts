/** `GET /backups` and `POST /restores`. */
import { isJsonObject, type Json } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Monitor } from '../../monitor/index.ts';
import {
  parseRestoreTime,
  type RestoreJob,
  type RestoreOrder,
  type RestoreOrders,
} from '../protocol/index.ts';
import { checkFields } from './unknown-fields.ts';

const NAME_LENGTH_MAX = 512;

const iso = (ms: number) => new Date(ms).toISOString();

const noBackups = () => new DatabaseError('NotFound', 'This server offers no backups.');

export function orderRestore(restores: RestoreOrders | undefined, body: Json | undefined): Json {
  if (restores === undefined) throw noBackups();
  return jobBody(restores.add(readRestoreOrder(body))) as Json;
}

export function backupsBody(options: {
  readonly monitor?: Monitor;
  readonly restores?: RestoreOrders;
}): Json {
  const { monitor, restores } = options;
  if (monitor === undefined) throw noBackups();
  const { backups } = monitor;
  const { status } = backups;
  const body: object = {
    backup: status && {
      coveredUntil: status.coveredMs === undefined ? null : iso(status.coveredMs),
      ageSeconds: status.ageMs / 1000,
      ageLimitSeconds: status.ageLimitMs / 1000,
    },
    takesRestores: restores?.isAvailable === true,
    drops: backups.drops.map(({ atMs, ...drop }) => ({ ...drop, time: iso(atMs), restoreAt: iso(atMs - 1) })),
    restores: restores?.list().map(jobBody) ?? [],
  };
  return body as Json;
}

function jobBody({ atMs, requestedMs, result, ...job }: RestoreJob): object {
  const { atMs: momentMs = atMs, ...outcome } = result ?? {};
  return {
    ...job,
    requested: iso(requestedMs),
    at: momentMs === undefined ? null : iso(momentMs),
    ...outcome,
  };
}

/** The body cannot name a backup: the server reads no path or address for a caller. @throws DatabaseError */
function readRestoreOrder(body: Json | undefined): RestoreOrder {
  if (!isJsonObject(body)) throw new DatabaseError('BadRequest', 'The body must be a JSON object.');
  const known = ['database', 'container', 'at', 'as', 'disableTtl'];
  checkFields(body, 'POST /restores', known);
  const text = (name: string) => {
    const value = body[name] ?? undefined;
    if (value === undefined || (typeof value === 'string' && value !== '' && value.length <= NAME_LENGTH_MAX))
      return value;
    throw new DatabaseError('BadRequest', `${name} must be a text of 1 to ${NAME_LENGTH_MAX} characters.`);
  };
  const [database, at, { disableTtl = false }] = [text('database'), text('at'), body];
  const atMs = at === undefined ? undefined : parseRestoreTime(at);
  if (database === undefined) throw new DatabaseError('BadRequest', 'database must name a database.');
  if (Number.isNaN(atMs))
    throw new DatabaseError('BadRequest', 'at must be a time with a zone, like 2027-01-05T10:00:00Z.');
  if (typeof disableTtl !== 'boolean')
    throw new DatabaseError('BadRequest', 'disableTtl must be true or false.');
  return { database, container: text('container'), atMs, as: text('as'), disableTtl };
}
