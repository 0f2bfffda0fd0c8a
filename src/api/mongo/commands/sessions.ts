/** Commands on sessions, transactions and cursors. */
import { createHash } from 'node:crypto';
import { Binary, DateTime, type Doc, doc, fail, isDoc, isNumeric, toNumber } from '../bson/index.ts';
import { Fields } from '../fields.ts';
import type { Commands, Operation } from '../operation.ts';
import { SESSION_TIMEOUT_MINUTES } from '../session/sessions.ts';

function startSession({ services }: Operation): Doc {
  const id = new Binary(Buffer.from(services.runtime.uuid().replaceAll('-', ''), 'hex'), 4);
  return doc({ id: { id }, timeoutMinutes: SESSION_TIMEOUT_MINUTES });
}

function endSessions(operation: Operation): Doc {
  const { name, services } = operation;
  const lsids = name === 'killAllSessions' ? undefined : documentsIn(operation, name);
  services.sessions.end(operation, lsids);
  services.activity.sessions.end(lsids);
  return doc({});
}

/** As in MongoDB, a null in a list of sessions or users counts as absent. */
function documentsIn(fields: Fields, name: string): Doc[] {
  const given = (fields.array(name) ?? []).filter((one) => one !== null);
  return given.every(isDoc) ? given : fields.wrongType(name, 'array of objects');
}

/** The results of `$listLocalSessions`. It lists all sessions under the account's name. */
export function localSessions({ services: { activity, engine } }: Operation, options: Fields): Doc[] {
  const users = documentsIn(options.allow(['allUsers', 'users']), 'users').map((given) => {
    const one = new Fields(`${options.name}.users`, given).allow(['user', 'db']);
    return `${one.string('user') ?? one.missing('user')}@${one.string('db') ?? one.missing('db')}`;
  });
  if (options.flag('allUsers') && users.length > 0)
    fail(12, '$listLocalSessions may not specify both allUsers and users');
  const name = `${engine.account.id}@admin`;
  if (users.length > 0 && !users.includes(name)) return [];
  const uid = new Binary(createHash('sha256').update(name).digest(), 0);
  return activity.sessions
    .list()
    .map(({ id, lastUseMs }) =>
      doc({ _id: { id, uid }, lastUse: new DateTime(Math.floor(lastUseMs)), user: { name } }),
    );
}

/** Any command revives an expired session. Only a transaction from another region needs this one. */
function refreshSessions(operation: Operation): Doc {
  if (operation.client.region !== undefined)
    operation.services.sessions.renew(operation, operation.documents(operation.name) ?? []);
  return doc({});
}

async function endTransaction(operation: Operation): Promise<Doc> {
  const transaction = operation.transaction ?? operation.missing('autocommit');
  if (operation.name === 'commitTransaction') await transaction.commit(operation);
  else transaction.abort();
  return doc({});
}

function killCursors(operation: Operation): Doc {
  const cursorsKilled: bigint[] = [];
  const cursorsNotFound: bigint[] = [];
  for (const value of operation.array('cursors') ?? operation.missing('cursors')) {
    const number = isNumeric(value) ? toNumber(value) : Number.NaN;
    const id = Number.isSafeInteger(number) ? BigInt(number) : value;
    if (typeof id !== 'bigint') return operation.wrongType('cursors', 'array of longs');
    (operation.services.cursors.kill(id, operation) ? cursorsKilled : cursorsNotFound).push(id);
  }
  return doc({ cursorsKilled, cursorsNotFound, cursorsAlive: [], cursorsUnknown: [] });
}

export const SESSION_COMMANDS: Commands = {
  startSession: { access: 'read', run: startSession },
  refreshSessions: { access: 'read', run: refreshSessions },
  endSessions: { access: 'read', run: endSessions },
  killSessions: { access: 'read', run: endSessions },
  killAllSessions: { access: 'write', run: endSessions },
  commitTransaction: { access: 'read', isTransactional: true, run: endTransaction },
  abortTransaction: { access: 'read', isTransactional: true, run: endTransaction },
  killCursors: { access: 'read', fields: ['cursors'], isTransactional: true, run: killCursors },
  getMore: {
    access: 'read',
    fields: ['collection', 'batchSize', 'afterCount'],
    isTransactional: true,
    run: (operation) => operation.services.cursors.getMore(operation),
  },
};
