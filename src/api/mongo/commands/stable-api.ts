/** Version 1 of MongoDB's Stable API. It deprecates nothing, so `apiDeprecationErrors` never fails. */
import { firstName, isDoc, MongoError } from '../bson/index.ts';
import type { Command, Operation } from '../operation.ts';

const STABLE_COMMANDS = new Set([
  ...['abortTransaction', 'aggregate', 'collMod', 'commitTransaction', 'count', 'create', 'createIndexes'],
  ...['delete', 'drop', 'dropDatabase', 'dropIndexes', 'endSessions', 'explain', 'find', 'findAndModify'],
  ...['getMore', 'insert', 'killCursors', 'listCollections', 'listDatabases', 'listIndexes'],
  ...['refreshSessions', 'update'],
]);
const UNSTABLE_STAGES = new Set(['$currentOp', '$indexStats', '$planCacheStats']);

/** Checks `apiVersion`, and with `apiStrict` refuses what lies outside that version. */
export function checkStableApi(operation: Operation, command: Command): void {
  if ((operation.string('apiVersion') ?? '1') !== '1')
    throw new MongoError('APIVersionError', 'API version must be "1"');
  if (!operation.flag('apiStrict') || command.access === 'open') return;
  const feature = unstableFeature(operation);
  if (feature !== undefined)
    throw new MongoError('APIStrictError', `Provided apiStrict:true, but ${feature} is not in API Version 1`);
}

function unstableFeature(operation: Operation): string | undefined {
  if (!STABLE_COMMANDS.has(operation.name)) return `the command ${operation.name}`;
  const keys = (operation.documents('indexes') ?? []).map((index) => index.get('key'));
  if (keys.some((key) => isDoc(key) && [...key.values()].includes('text'))) return 'a text index';
  const stages = (operation.documents('pipeline') ?? []).map(firstName);
  return stages.find((stage) => UNSTABLE_STAGES.has(stage ?? ''));
}
