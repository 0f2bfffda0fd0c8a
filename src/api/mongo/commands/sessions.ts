/** Commands on sessions, transactions and cursors. */
import { Binary, type Doc, doc, isNumeric, toNumber } from '../bson/index.ts';
import type { Commands, Operation } from '../operation.ts';
import { SESSION_TIMEOUT_MINUTES } from '../session/sessions.ts';

function startSession({ services }: Operation): Doc {
  const id = new Binary(Buffer.from(services.runtime.uuid().replaceAll('-', ''), 'hex'), 4);
  return doc({ id: { id }, timeoutMinutes: SESSION_TIMEOUT_MINUTES });
}

function endSessions(operation: Operation): Doc {
  const { name, services } = operation;
  services.sessions.end(name === 'killAllSessions' ? undefined : (operation.documents(name) ?? []));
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
    (operation.services.cursors.kill(id) ? cursorsKilled : cursorsNotFound).push(id);
  }
  return doc({ cursorsKilled, cursorsNotFound, cursorsAlive: [], cursorsUnknown: [] });
}

export const SESSION_COMMANDS: Commands = {
  startSession: { access: 'read', run: startSession },
  // Any command revives an expired session, so there is nothing to refresh.
  refreshSessions: { access: 'read', run: () => doc({}) },
  endSessions: { access: 'read', run: endSessions },
  killSessions: { access: 'read', run: endSessions },
  killAllSessions: { access: 'write', run: endSessions },
  commitTransaction: { access: 'read', isTransactional: true, run: endTransaction },
  abortTransaction: { access: 'read', isTransactional: true, run: endTransaction },
  killCursors: { access: 'read', fields: ['cursors'], isTransactional: true, run: killCursors },
  getMore: {
    access: 'read',
    fields: ['collection', 'batchSize'],
    isTransactional: true,
    run: (operation) => operation.services.cursors.getMore(operation),
  },
};
