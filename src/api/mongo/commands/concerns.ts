import { DateTime, type Doc, doc } from '../bson/index.ts';
import type { Commands, Operation } from '../operation.ts';
import { requireAdmin } from './operations.ts';

/** Without a concern, the account's consistency level decides, and one region's disk is enough. */
function getDefaultRWConcern(operation: Operation): Doc {
  requireAdmin(operation);
  return doc({
    defaultReadConcern: { level: 'local' },
    defaultWriteConcern: { w: 1, wtimeout: 0 },
    defaultWriteConcernSource: 'implicit',
    defaultReadConcernSource: 'implicit',
    inMemory: operation.flag('inMemory') || undefined,
    localUpdateWallClockTime: new DateTime(Math.floor(operation.services.startedMs)),
  });
}

export const CONCERN_COMMANDS: Commands = {
  getDefaultRWConcern: { access: 'read', fields: ['inMemory'], run: getDefaultRWConcern },
};
