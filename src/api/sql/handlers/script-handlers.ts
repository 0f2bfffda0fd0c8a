import { isJsonObject, type Json } from '../../../base/index.ts';
import { imitatesAzure, type ScriptExecution, type ScriptPath } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { ScriptResourceKind } from '../../../resource/index.ts';
import type { Exchange, Reply } from '../http/exchange.ts';
import { headerText } from '../http/header-text.ts';
import { methodNotAllowed } from '../http/method.ts';
import { isQuery } from '../http/query-request.ts';
import { scriptQuotaHeaders } from '../http/quota.ts';
import {
  addContext,
  containerPath,
  headerOf,
  isSet,
  type Mutable,
  objectBody,
  partitionKeyOf,
} from '../http/request-headers.ts';
import { addRequestId } from '../http/request-id.ts';
import {
  dataHeaders,
  emptyResponse,
  METADATA_CHARGE,
  pathText,
  resourceResponse,
  SCRIPT_LOG_HEADER,
} from '../http/response.ts';
import { listedAsExecuting } from '../http/slow-report.ts';
import { readResponse } from './database-handlers.ts';
import { markIfDecided } from './deciding.ts';
import { metadataFeed } from './metadata-feed.ts';

/** By path segment, which is also the resource type that clients sign. */
const KINDS: Readonly<Record<string, { readonly kind: ScriptResourceKind; readonly array: string }>> = {
  sprocs: { kind: 'storedProcedure', array: 'StoredProcedures' },
  triggers: { kind: 'trigger', array: 'Triggers' },
  udfs: { kind: 'userDefinedFunction', array: 'UserDefinedFunctions' },
};

/** A function cannot be applied to more. */
const ARGUMENTS_MAX = 65_535;

function kindOf(type: string): { readonly kind: ScriptResourceKind; readonly array: string } {
  const known = KINDS[type];
  if (known === undefined) throw new DatabaseError('NotFound', `Resource Not Found: '${type}'.`);
  return known;
}

/** The container and the kind of script that a request addresses. */
export function scriptPath({ route }: Exchange): ScriptPath {
  return { ...containerPath(route), kind: kindOf(route.type).kind };
}

/** `…/sprocs`, `…/triggers`, `…/udfs`. */
export function handleScripts(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  const { scripts, resources } = service.engine;
  const path = scriptPath(exchange);
  if (request.method === 'GET' || request.method === 'HEAD' || isQuery(request)) {
    const ownerRid = resources.containerOf(path).rid;
    return metadataFeed(exchange, {
      ownerRid,
      name: kindOf(route.type).array,
      resources: scripts.list(path),
    });
  }
  if (request.method !== 'POST') throw methodNotAllowed(request);
  const body = objectBody(request);
  if (!isSet(request, 'x-ms-documentdb-is-upsert')) {
    return scripts
      .create(path, body)
      .then((script) => resourceResponse(exchange, 201, script, scriptHeaders(exchange)));
  }
  return scripts
    .upsert(path, body, headerOf(request, 'if-match'))
    .then(({ isNew, script }) =>
      resourceResponse(exchange, isNew ? 201 : 200, script, scriptHeaders(exchange)),
    );
}

export function handleScript(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  const { scripts } = service.engine;
  const path = scriptPath(exchange);
  switch (request.method) {
    case 'GET':
    case 'HEAD':
      return readResponse(exchange, scripts.read(path, route.id), scriptHeaders(exchange));
    case 'PUT':
      return scripts
        .replace(path, route.id, objectBody(request), headerOf(request, 'if-match'))
        .then((script) => resourceResponse(exchange, 200, script, scriptHeaders(exchange)));
    case 'DELETE':
      return scripts
        .delete(path, route.id, headerOf(request, 'if-match'))
        .then(() => emptyResponse(exchange, 204, METADATA_CHARGE.write));
    case 'POST':
      if (path.kind === 'storedProcedure') return execute(exchange);
      throw methodNotAllowed(request);
    default:
      throw methodNotAllowed(request);
  }
}

function scriptHeaders(exchange: Exchange): string[] {
  const path = scriptPath(exchange);
  const { scripts, resources } = exchange.service.engine;
  const owner = `dbs/${resources.readDatabase(path.database).id}/colls/${resources.readContainer(path).id}`;
  const quota = scriptQuotaHeaders(path.kind, scripts.list(path).length);
  return [...quota, 'x-ms-alt-content-path', pathText(owner)];
}

function execute(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  const execution: Mutable<ScriptExecution> = {
    path: containerPath(route),
    id: route.id,
    partitionKey: partitionKeyOf(request),
    arguments: argumentsOf(exchange),
    isLogging: isSet(request, 'x-ms-documentdb-script-enable-logging'),
  };
  addContext(request, execution);
  addRequestId(exchange, execution);
  markIfDecided(exchange, execution, [{ kind: 'execute' }]);
  return listedAsExecuting(exchange, service.engine.scripts.execute(execution)).then((answer) => {
    const headers = dataHeaders(exchange, answer);
    if (execution.isLogging) headers.push(SCRIPT_LOG_HEADER, headerText(answer.log));
    return { status: 200, headers, body: answer.body };
  });
}

/** A JSON array of arguments, one argument by itself, or nothing. */
function argumentsOf({ request: { body }, service }: Exchange): readonly Json[] {
  if (body.length === 0) return [];
  let given: Json;
  try {
    given = JSON.parse(body.toString()) as Json;
  } catch (cause) {
    const message = 'The arguments of a stored procedure must be a JSON array.';
    throw new DatabaseError('BadRequest', message, { cause });
  }
  if (Array.isArray(given)) return given;
  if (!imitatesAzure(service)) return [given];
  // Azure passes the body to `apply`, which reads an object's `length` and its numbered members.
  if (!isJsonObject(given) || typeof given.length !== 'number') return [];
  if (given.length > ARGUMENTS_MAX)
    throw new DatabaseError('BadRequest', 'The arguments of a stored procedure have too great a length.');
  const length = Math.min(given.length, Object.keys(given).length);
  return Array.from({ length }, (_, place) => given[place] ?? null);
}
