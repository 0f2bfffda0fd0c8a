/**
 * The privileges that each command needs. As in MongoDB, they follow from the command's text before it runs,
 * so a view lends its reader what it reads. A command that has no rule here is refused to every user.
 */
import type { MongoResource } from '../../../account/index.ts';
import { type Doc, firstName, isDoc, isTruthy, type MaybeValue, MongoError } from '../bson/index.ts';
import { namespaceOf } from '../catalog/namespace.ts';
import type { Operation } from '../operation.ts';
import { CLUSTER, may, maySee } from './rights.ts';

interface Asked {
  readonly operation: Operation;
  readonly body: Doc;
  /** The collection in the command's first field, or else its database. */
  readonly target: Place;
  /** Whether the user has all these actions, which spaces separate, by default on `target`. */
  readonly can: (actions: string, resource?: MongoResource) => boolean;
}

type Place = { readonly db: string; readonly collection: string };
type Rule = (asked: Asked) => boolean;

const onTarget =
  (actions: string): Rule =>
  ({ can }) =>
    can(actions);
const onDatabase =
  (actions: string): Rule =>
  ({ can, target }) =>
    can(actions, whole(target));
const onCluster =
  (actions: string): Rule =>
  ({ can }) =>
    can(actions, CLUSTER);
const onFullName =
  (actions: string): Rule =>
  ({ can, target }) =>
    can(actions, parsed(target.collection));
const each = (names: string, ruleOf: (name: string) => Rule): Record<string, Rule> =>
  Object.fromEntries(names.split(/\s+/).map((name) => [name, ruleOf(name)]));

const RULES: ReadonlyMap<string, Rule> = new Map(
  Object.entries<Rule>({
    // These concern only the user's own sessions and cursors.
    ...each(
      `startSession refreshSessions endSessions killSessions commitTransaction abortTransaction getMore
      killCursors getLastRequestStatistics`,
      () => () => true,
    ),
    ...each(
      `insert collStats compact convertToCapped validate listIndexes createSearchIndexes updateSearchIndex
      dropSearchIndex`,
      onTarget,
    ),
    ...each('dbStats dbHash dropDatabase', onDatabase),
    ...each(
      `serverStatus top hostInfo getCmdLineOpts getLog getParameter getClusterParameter getDefaultRWConcern
      replSetGetStatus replSetGetConfig fsync logRotate invalidateUserCache`,
      onCluster,
    ),
    ...each('find count distinct', () => onTarget('find')),
    ...each('findAndModify findandmodify', () => findAndModify),
    ...each('planCacheClearFilters planCacheListFilters', () => onTarget('planCacheIndexFilter')),
    planCacheClear: onTarget('planCacheWrite'),
    collstats: onTarget('collStats'),
    dbstats: onDatabase('dbStats'),
    delete: onTarget('remove'),
    drop: onTarget('dropCollection'),
    createIndexes: onTarget('createIndex'),
    dropIndexes: onTarget('dropIndex'),
    dataSize: onFullName('find'),
    splitVector: onFullName('splitVector'),
    shardCollection: onFullName('enableSharding'),
    enableSharding: ({ can, target }) => can('enableSharding', { db: target.collection, collection: '' }),
    killOp: onCluster('killop'),
    killAllSessions: onCluster('killAnySession'),
    fsyncUnlock: onCluster('unlock'),
    lockInfo: onCluster('serverStatus'),
    getDiagnosticData: onCluster('serverStatus replSetGetStatus'),
    currentOp: ({ can, body }) => isTruthy(body.get('$ownOps')) || can('inprog', CLUSTER),
    update: ({ can, body }) =>
      can('update') &&
      (can('insert') || !documentsIn(body.get('updates')).some((one) => isTruthy(one.get('upsert')))),
    filemd5: ({ can, body, target }) => can('find', placeOf(`${body.get('root') || 'fs'}.chunks`, target.db)),
    cloneCollectionAsCapped: ({ can, body, target }) =>
      can('find') && can('insert createIndex convertToCapped', placeOf(body.get('toCollection'), target.db)),
    listDatabases: ({ can, operation }) =>
      operation.flag('authorizedDatabases', true) || can('listDatabases', CLUSTER),
    listCollections: ({ can, operation, target }) =>
      can('listCollections', whole(target)) ||
      (operation.flag('authorizedCollections') && operation.flag('nameOnly') && maySee(operation, target.db)),
    profile: ({ can, body, target }) =>
      can('enableProfiler', whole(target)) ||
      (body.get('profile') === -1 &&
        !['slowms', 'sampleRate', 'filter'].some((field) => body.has(field)) &&
        can('find', placeOf('system.profile', target.db))),
    explain: ({ operation }) => {
      const body = operation.document('explain');
      return body !== undefined && firstName(body) !== 'explain' && isAllowed(operation, body);
    },
    collMod: (asked) => asked.can('collMod') && mayDefineView(asked),
    create,
    aggregate,
    renameCollection,
    customAction,
  }),
);

/** Throws unless the user, if there is one, may run the command now. `caller` is for a cursor's `getMore`. */
export function authorize(operation: Operation, caller = operation): void {
  if (caller.client.userId !== undefined && !isAllowed(operation, operation.body, caller))
    throw unauthorized(caller);
}

export function unauthorized({ database, name }: Operation): MongoError {
  return new MongoError('Unauthorized', `not authorized on ${database} to execute command ${name}`);
}

function isAllowed(operation: Operation, body: Doc, caller = operation): boolean {
  const name = firstName(body) ?? '';
  const first = body.get(name);
  const target = { db: operation.database, collection: typeof first === 'string' ? first : '' };
  const can: Asked['can'] = (actions, resource = target) =>
    actions.split(' ').every((action) => may(caller, action, resource));
  if (name !== 'aggregate' && bypassesValidation(body) && !can('bypassDocumentValidation')) return false;
  return RULES.get(name)?.({ operation, body, target, can }) === true;
}

function bypassesValidation(body: Doc): boolean {
  return isTruthy(body.get('bypassDocumentValidation'));
}

function whole({ db }: Place): Place {
  return { db, collection: '' };
}

function parsed(fullName: MaybeValue): Place {
  const [db = '', ...rest] = String(fullName).split('.');
  return { db, collection: rest.join('.') };
}

/** From a name or `{db, coll}`. Anything else stands for the whole database. */
function placeOf(given: MaybeValue, db: string): Place {
  if (isDoc(given)) return placeOf(given.get('coll'), String(given.get('db') ?? db));
  return { db, collection: typeof given === 'string' ? given : '' };
}

function documentsIn(value: MaybeValue): Doc[] {
  return Array.isArray(value) ? value.filter(isDoc) : [];
}

function findAndModify({ can, body }: Asked): boolean {
  return (
    can(isTruthy(body.get('remove')) ? 'find remove' : 'find update') &&
    (!isTruthy(body.get('upsert')) || can('insert'))
  );
}

function create(asked: Asked): boolean {
  const { can, body } = asked;
  if (isTruthy(body.get('capped')) && !can('convertToCapped')) return false;
  return body.has('viewOn')
    ? can('createCollection') && mayDefineView(asked)
    : can('createCollection') || can('insert');
}

/** A view must show its author nothing new, and a database's administrator nothing of another database. */
function mayDefineView({ operation, body, target, can }: Asked): boolean {
  if (!body.has('viewOn') && !body.has('pipeline')) return true;
  const old = operation.services.catalog.findAny(namespaceOf(target.db, target.collection))?.view;
  const needs: Need[] = [
    ['find', placeOf(body.get('viewOn') ?? old?.viewOn, target.db)],
    ...needsOf(body.get('pipeline') ?? [...(old?.pipeline ?? [])], target.db),
  ];
  return needs.every(([actions, place]) => can(actions, place) || (place.db === target.db && !can('find')));
}

function aggregate(asked: Asked): boolean {
  const { body, target, can } = asked;
  const [first = new Map()] = documentsIn(body.get('pipeline'));
  const bypass = bypassesValidation(body) ? ' bypassDocumentValidation' : '';
  return (
    (first.size === 0 ? can('find') : [...first].every(([name, spec]) => mayBeginWith(asked, name, spec))) &&
    needsOf(body.get('pipeline'), target.db).every(([actions, place]) =>
      can(actions === 'find' ? actions : actions + bypass, place),
    )
  );
}

function mayBeginWith({ can, target }: Asked, stage: string, spec: MaybeValue): boolean {
  if (stage === '$documents' && target.collection === '') return true;
  if (!isDoc(spec)) return can('find') && stage !== '$currentOp' && stage !== '$indexStats';
  switch (stage) {
    case '$changeStream':
      return can(
        'find changeStream',
        isTruthy(spec.get('allChangesForCluster')) ? { db: '', collection: '' } : target,
      );
    case '$currentOp':
      return !isTruthy(spec.get('allUsers')) || can('inprog', CLUSTER);
    case '$listLocalSessions':
      return can('listSessions', CLUSTER);
    case '$collStats':
    case '$indexStats':
    case '$listSearchIndexes':
      return can(stage.slice(1));
    default:
      return can('find');
  }
}

type Need = readonly [actions: string, place: Place];

/** What the stages, at any depth, do to the collections that they name. */
function needsOf(pipeline: MaybeValue, db: string): Need[] {
  const stages = documentsIn(pipeline).flatMap((stage) => [...stage]);
  return stages.flatMap(([name, spec]): Need[] => {
    const options: Doc = isDoc(spec) ? spec : new Map();
    const inner = () => needsOf(options.get('pipeline'), db);
    switch (name) {
      case '$facet':
        return [...options.values()].flatMap((one) => needsOf(one, db));
      case '$lookup':
      case '$graphLookup':
        return options.has('from') ? [['find', placeOf(options.get('from'), db)], ...inner()] : inner();
      case '$unionWith':
        return isDoc(spec) && !spec.has('coll') ? inner() : [['find', placeOf(spec, db)], ...inner()];
      case '$out':
        return [['insert remove', placeOf(spec, db)]];
      case '$merge': {
        const inserts = (options.get('whenNotMatched') ?? 'insert') === 'insert';
        const actions =
          options.get('whenMatched') === 'fail' ? 'insert' : inserts ? 'insert update' : 'update';
        return [
          [actions, placeOf(options.get('into') ?? spec, db)],
          ...needsOf(options.get('whenMatched'), db),
        ];
      }
      default:
        return [];
    }
  });
}

function renameCollection({ body, target, can }: Asked): boolean {
  const [from, to] = [parsed(target.collection), parsed(body.get('to'))];
  if (isTruthy(body.get('dropTarget')) && !can('dropCollection', to)) return false;
  const revealsNothing = can('find', from) || !can('find', to);
  if (from.db === to.db && can('renameCollectionSameDB', whole(from)) && revealsNothing) return true;
  return can('find dropCollection', from) && can('insert createIndex', to);
}

/** Azure's extension commands need the actions of the nearest command of MongoDB. */
const CUSTOM_ACTIONS = new Map([
  ['CreateDatabase', 'createCollection'],
  ['UpdateDatabase', 'collMod'],
  ['GetDatabase', 'dbStats'],
  ['CreateCollection', 'createCollection'],
  ['UpdateCollection', 'collMod'],
  ['GetCollection', 'collStats'],
  ['GetChangeStreamTokens', 'changeStream'],
]);

function customAction({ body, target: { db, collection: name }, can }: Asked): boolean {
  const action = CUSTOM_ACTIONS.get(name);
  return (
    action !== undefined && can(action, placeOf(name.endsWith('Database') ? '' : body.get('collection'), db))
  );
}
