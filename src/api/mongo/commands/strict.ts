/** What `--strict` refuses because Azure Cosmos DB for MongoDB (RU) lacks it. */

import { refusesStrictly, runsStrictChecks } from '../../protocol/index.ts';
import { type Doc, firstName, isDoc, isTruthy, type MaybeValue, MongoError } from '../bson/index.ts';
import type { Operation } from '../operation.ts';
import { ROLE_COMMANDS } from '../users/role-commands.ts';
import { USER_COMMANDS } from '../users/user-commands.ts';
import { collectionOf } from './command-subject.ts';

const COMMANDS = new Set([
  'cloneCollectionAsCapped',
  'collMod',
  'compact',
  'convertToCapped',
  'createSearchIndexes',
  'dbHash',
  'dropSearchIndex',
  'fsync',
  'fsyncUnlock',
  'getClusterParameter',
  'getDiagnosticData',
  'invalidateUserCache',
  'killOp',
  'lockInfo',
  'logRotate',
  'profile',
  'renameCollection',
  'serverStatus',
  'top',
  'updateSearchIndex',
  'validate',
  // In Azure, only the resource provider changes users and roles.
  ...Object.entries({ ...USER_COMMANDS, ...ROLE_COMMANDS }).flatMap(([name, { access }]) =>
    access === 'write' ? name : [],
  ),
]);
const OPTIONS = new Map([
  ['create', ['viewOn', 'capped', 'timeseries', 'clusteredIndex', 'storageEngine', 'indexOptionDefaults']],
  ['find', ['tailable']],
]);
const STAGES = new Set([
  ...['$bucket', '$bucketAuto', '$collStats', '$currentOp', '$graphLookup', '$indexStats'],
  ...['$listLocalSessions', '$listSearchIndexes', '$search', '$vectorSearch'],
]);
const QUERY_OPERATORS = new Set([
  ...['$text', '$jsonSchema', '$bitsAllSet', '$bitsAnySet', '$bitsAllClear', '$bitsAnyClear', '$center'],
  ...['$centerSphere', '$box', '$polygon', '$sampleRate'],
]);
const INDEX_TYPES: readonly MaybeValue[] = ['text', '2d', 'cosmosSearch'];
const INDEX_FIELDS_MAX = 8;

/** The first thing that `inDocument` finds in a document, or in the documents of an array. */
function firstIn(value: MaybeValue, inDocument: (document: Doc) => string | undefined): string | undefined {
  if (!Array.isArray(value)) return isDoc(value) ? inDocument(value) : undefined;
  for (const member of value) {
    const found = isDoc(member) ? inDocument(member) : undefined;
    if (found !== undefined) return found;
  }
  return undefined;
}

function inFilter(filter: Doc): string | undefined {
  for (const [name, operand] of filter) {
    if (QUERY_OPERATORS.has(name)) return `The operator ${name}`;
    const found =
      name === '$eq' || name === '$ne' || name === '$expr' ? undefined : firstIn(operand, inFilter);
    if (found !== undefined) return found;
  }
  return undefined;
}

function inStage(stage: Doc): string | undefined {
  const name = firstName(stage);
  const spec = stage.get(name);
  if (STAGES.has(name)) return `The stage ${name}`;
  if (name === '$match') return firstIn(spec, inFilter);
  if (!isDoc(spec)) return undefined;
  if (name === '$out' && spec.has('timeseries')) return "The option 'timeseries' of $out";
  if (name === '$lookup' && spec.has('let')) return "The option 'let' of $lookup";
  if (name === '$facet') return firstIn([...spec.values()].flat(), inStage);
  return name === '$lookup' || name === '$unionWith' ? firstIn(spec.get('pipeline'), inStage) : undefined;
}

function inIndex(index: Doc): string | undefined {
  const given = index.get('key');
  const key = isDoc(given) ? given : new Map();
  const type = [...key.values()].find((one) => INDEX_TYPES.includes(one));
  if (type !== undefined) return `A ${type} index`;
  const options = ['collation', 'wildcardProjection'].filter((option) => index.has(option));
  if (isTruthy(index.get('sparse'))) options.push('sparse');
  if (index.has('partialFilterExpression') && !isTruthy(index.get('unique')))
    options.push('partialFilterExpression but without unique');
  if (key.size > INDEX_FIELDS_MAX) options.push(`more than ${INDEX_FIELDS_MAX} fields`);
  return options[0] && `An index with ${options[0]}`;
}

const inStatement = (statement: Doc): string | undefined => firstIn(statement.get('q'), inFilter);

/** The first feature of the command that Azure lacks. The cost report runs this for every command. */
function lackingFeature(body: Doc): string | undefined {
  const name = firstName(body);
  if (COMMANDS.has(name)) return `The command ${name}`;
  if (name === 'explain') return firstIn(body.get(name), lackingFeature);
  const option = OPTIONS.get(name)?.find((one) => isTruthy(body.get(one)));
  if (option !== undefined) return `The option '${option}' of ${name}`;
  return (
    firstIn(body.get('filter'), inFilter) ??
    firstIn(body.get('query'), inFilter) ??
    firstIn(body.get('updates') ?? body.get('deletes'), inStatement) ??
    firstIn(body.get('pipeline'), inStage) ??
    firstIn(body.get('indexes'), inIndex)
  );
}

/** Call it for a command that only Orrery accepts. Returns whether to refuse it; see `refusesStrictly`. */
export function isRefusedStrictly(operation: Operation, reason: string): boolean {
  const place = { database: operation.database, container: collectionOf(operation) };
  return refusesStrictly(operation.services, 'mongo', reason, place);
}

export function checkStrict(operation: Operation): void {
  if (!runsStrictChecks(operation.services) || operation.client.isLenient) return;
  const feature = lackingFeature(operation.body);
  if (feature !== undefined && isRefusedStrictly(operation, `${feature} is not supported by Azure`))
    throw new MongoError(
      'CommandNotSupported',
      `${feature} is not supported by Azure, so --strict refuses it`,
    );
}
