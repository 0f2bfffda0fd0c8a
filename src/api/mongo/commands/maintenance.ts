/** The maintenance commands that GUIs, backup scripts and migration tools send. */
import { createHash } from 'node:crypto';
import { type Doc, doc, encodeDocument, fail, isNumeric, show } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Commands, Operation } from '../operation.ts';
import { madePatient } from '../patient-operation.ts';
import { ordered } from '../query/ordering.ts';
import { wholeCollection } from '../query/query.ts';
import { requireAdmin } from './operations.ts';

/** The MD5 of the documents' BSON in the order of `_id`, which is what MongoDB hashes. */
async function hashOf(operation: Operation, collection: Collection): Promise<string> {
  const hash = createHash('md5');
  for await (const batch of ordered(wholeCollection(operation, collection), doc({ _id: 1 })))
    for (const document of batch) hash.update(encodeDocument(document));
  return hash.digest('hex');
}

async function dbHash(operation: Operation): Promise<Doc> {
  const { catalog, runtime } = madePatient(operation).services;
  const names = operation.array('collections') ?? [];
  if (names.some((name) => typeof name !== 'string')) operation.wrongType('collections', 'array of strings');
  const chosen = catalog
    .list(operation.database)
    .filter(({ name }) => names.length === 0 || names.includes(name))
    .sort((a, b) => Buffer.compare(Buffer.from(a.name), Buffer.from(b.name)));
  const collections = new Map<string, string>();
  for (const collection of chosen) collections.set(collection.name, await hashOf(operation, collection));
  const all = [...collections.values()].join('');
  return doc({
    host: operation.client.host,
    collections,
    capped: chosen.filter(({ cap }) => cap !== undefined).map(({ name }) => name),
    uuids: new Map(chosen.map(({ name, uuid }) => [name, uuid])),
    md5: createHash('md5').update(all).digest('hex'),
    timeMillis: Math.round(runtime.monotonicMs() - operation.arrivedMs),
  });
}

/** Every acknowledged write is on disk already. */
function fsync(operation: Operation): Doc {
  requireAdmin(operation.refuse(['lock']));
  return doc({ numFiles: 1 });
}

function fsyncUnlock(operation: Operation): never {
  requireAdmin(operation);
  return fail('IllegalOperation', 'fsyncUnlock called when not locked');
}

/** The store compacts itself in the background, so the command frees nothing. */
function compact(operation: Operation): Doc {
  // `force` only permits the command on a primary.
  operation.flag('force');
  operation.services.catalog.require(operation.namespace);
  return doc({ bytesFreed: 0 });
}

/** Like a `mongod` that logs to its standard output, the server has no log file to rotate. */
function logRotate(operation: Operation): Doc {
  requireAdmin(operation);
  const log = operation.value('logRotate');
  if (typeof log === 'string') {
    if (log !== 'server') fail('NoSuchKey', `Unknown log type for rotate: ${show(log)}`);
  } else if (typeof log !== 'boolean' && !isNumeric(log)) operation.wrongType('logRotate', 'string');
  return doc({});
}

/** No command locks a collection or a database. */
function lockInfo(operation: Operation): Doc {
  requireAdmin(operation);
  return doc({ lockInfo: [] });
}

export const MAINTENANCE_COMMANDS: Commands = {
  dbHash: { access: 'read', fields: ['collections'], run: dbHash },
  fsync: { access: 'write', fields: ['lock'], run: fsync },
  fsyncUnlock: { access: 'write', run: fsyncUnlock },
  compact: { access: 'write', fields: ['force'], run: compact },
  logRotate: { access: 'write', run: logRotate },
  lockInfo: { access: 'read', run: lockInfo },
  // Each command checks its client's key anew.
  invalidateUserCache: { access: 'write', run: () => doc({}) },
};
