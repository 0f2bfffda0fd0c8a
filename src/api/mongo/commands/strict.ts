/** What `--strict` refuses because Azure Cosmos DB for MongoDB (RU) lacks it. */

import { refusesStrictly, runsStrictChecks } from '../../protocol/index.ts';
import { type Doc, firstName, isDoc, isTruthy, type MaybeValue, MongoError } from '../bson/index.ts';
import type { Operation } from '../operation.ts';
import { collectionOf } from './command-subject.ts';

const COMMANDS = new Set([
  'cloneCollectionAsCapped',
  'collMod',
  'convertToCapped',
  'createSearchIndexes',
  'dropSearchIndex',
  'killOp',
  'profile',
  'renameCollection',
  'serverStatus',
  'top',
  'updateSearchIndex',
  'validate',
]);
const OPTIONS = new Map([
  ['create', ['viewOn', 'capped', 'timeseries', 'clusteredIndex', 'storageEngine', 'indexOptionDefaults']],
  ['find', ['tailable']],
]);
const STAGES = new Set([
  ...['$bucket', '$bucketAuto', '$collStats', '$currentOp', '$graphLookup', '$indexStats'],
  ...['$listSearchIndexes', '$search', '$vectorSearch'],
]);
const QUERY_OPERATORS = new Set([
  ...['$text', '$jsonSchema', '$bitsAllSet', '$bitsAnySet', '$bitsAllClear', '$bitsAnyClear', '$center'],
  ...['$centerSphere', '$box', '$polygon', '$sampleRate'],
]);
const INDEX_TYPES: readonly MaybeValue[] = ['text', '2d', 'cosmosSearch'];
const INDEX_FIELDS_MAX = 8;

const documentsIn = (value: MaybeValue): Doc[] => (Array.isArray(value) ? value : [value]).filter(isDoc);

function inFilter(filter: MaybeValue): string[] {
  return documentsIn(filter).flatMap((condition) =>
    [...condition].flatMap(([name, operand]) => {
      if (QUERY_OPERATORS.has(name)) return `The operator ${name}`;
      return ['$eq', '$ne', '$expr'].includes(name) ? [] : inFilter(operand);
    }),
  );
}

function inPipeline(stages: MaybeValue): string[] {
  return documentsIn(stages).flatMap((stage) => {
    const name = firstName(stage) ?? '';
    const spec = stage.get(name);
    if (STAGES.has(name)) return `The stage ${name}`;
    if (name === '$match') return inFilter(spec);
    if (!isDoc(spec)) return [];
    if (name === '$out' && spec.has('timeseries')) return "The option 'timeseries' of $out";
    if (name === '$lookup' && spec.has('let')) return "The option 'let' of $lookup";
    if (name === '$facet') return [...spec.values()].flatMap(inPipeline);
    return name === '$lookup' || name === '$unionWith' ? inPipeline(spec.get('pipeline')) : [];
  });
}

function inIndex(index: Doc): string[] {
  const [key = new Map()] = documentsIn(index.get('key'));
  const types = [...key.values()].filter((type) => INDEX_TYPES.includes(type));
  const options = ['collation', 'wildcardProjection'].filter((option) => index.has(option));
  if (isTruthy(index.get('sparse'))) options.push('sparse');
  if (index.has('partialFilterExpression') && !isTruthy(index.get('unique')))
    options.push('partialFilterExpression but without unique');
  if (key.size > INDEX_FIELDS_MAX) options.push(`more than ${INDEX_FIELDS_MAX} fields`);
  return [...types.map((type) => `A ${type} index`), ...options.map((option) => `An index with ${option}`)];
}

function lackingFeatures(body: Doc): string[] {
  const name = firstName(body) ?? '';
  if (COMMANDS.has(name)) return [`The command ${name}`];
  if (name === 'explain') return documentsIn(body.get(name)).flatMap(lackingFeatures);
  const options = (OPTIONS.get(name) ?? []).filter((option) => isTruthy(body.get(option)));
  const statements = documentsIn(body.get('updates') ?? body.get('deletes'));
  const filters = [body.get('filter'), body.get('query'), ...statements.map((one) => one.get('q'))];
  return [
    ...options.map((option) => `The option '${option}' of ${name}`),
    ...filters.flatMap(inFilter),
    ...inPipeline(body.get('pipeline')),
    ...documentsIn(body.get('indexes')).flatMap(inIndex),
  ];
}

/** Call it for a command that only Orrery accepts. Returns whether to refuse it; see `refusesStrictly`. */
export function isRefusedStrictly(operation: Operation, reason: string): boolean {
  const place = { database: operation.database, container: collectionOf(operation) };
  return refusesStrictly(operation.services, 'mongo', reason, place);
}

export function checkStrict(operation: Operation): void {
  if (!runsStrictChecks(operation.services)) return;
  const [feature] = lackingFeatures(operation.body);
  if (feature !== undefined && isRefusedStrictly(operation, `${feature} is not supported by Azure`))
    throw new MongoError(
      'CommandNotSupported',
      `${feature} is not supported by Azure, so --strict refuses it`,
    );
}
