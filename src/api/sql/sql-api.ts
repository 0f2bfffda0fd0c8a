import type { RegionEndpoint } from '../../account/index.ts';
import type { Settings } from '../../base/index.ts';
import { type Engine, strictContextOf } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { HttpHandler, HttpRefusal, HttpRequest, HttpResponse, Runtime } from '../../runtime/index.ts';
import { droppedResponse } from '../../runtime/index.ts';
import type { RequestFaults } from '../protocol/index.ts';
import { type AccessControl, clientOf, firewallMessage, withCors } from '../protocol/index.ts';
import { toJsonText } from './encodings/binary-json.ts';
import { handleAccessFeed, handleAccessMember } from './handlers/access-handlers.ts';
import { readAccount } from './handlers/account-handler.ts';
import { checkRangeOwner, checkReplica, readAddresses } from './handlers/address-handlers.ts';
import { authorize } from './handlers/authorization.ts';
import { handleConflict, handleConflicts } from './handlers/conflict-handlers.ts';
import { handleContainer, handleContainers } from './handlers/container-handlers.ts';
import { handleDatabase, handleDatabases } from './handlers/database-handlers.ts';
import { type ForwardedBulk, serveBulk } from './handlers/forwarded-bulk.ts';
import { handleItem, handleItems } from './handlers/item-handlers.ts';
import { handleKeyDelete } from './handlers/key-delete-handler.ts';
import { handleOffer, handleOffers } from './handlers/offer-handlers.ts';
import { handleRanges } from './handlers/range-handlers.ts';
import { authorizeByRole } from './handlers/role-authorization.ts';
import { handleScript, handleScripts } from './handlers/script-handlers.ts';
import { checkEtagOwner } from './handlers/stale-readers.ts';
import { checkRequestStrictly, noteStrictRefusal } from './handlers/strict-checks.ts';
import { ActivityIds } from './http/activity-ids.ts';
import { type AccountKeys, Authentication, bearerTokenOf } from './http/authentication.ts';
import { isBriefOutage, retriedAs } from './http/brief-outages.ts';
import type { ClientOrigin, Exchange, Reply, Service } from './http/exchange.ts';
import { failureResponse, headOfFailure, refusalResponse } from './http/failure.ts';
import { methodNotAllowed } from './http/method.ts';
import { redirectToRangeWriter } from './http/range-writers.ts';
import { redirecting } from './http/refusal.ts';
import { withReplicaHeaders } from './http/replica-headers.ts';
import { faultTargetOf } from './http/request-subject.ts';
import { routeOf } from './http/route.ts';
import { described, noteIfSlow } from './http/slow-report.ts';
import { checkSpecialHeaders } from './http/special-headers.ts';
import { refuseReboundPage } from './http/web-pages.ts';
import { handleStatement } from './statements/statement-handler.ts';

export interface SqlApiOptions {
  /** Absent: every setting is off. */
  readonly settings?: Settings | undefined;
  readonly engine: Engine;
  readonly runtime: Runtime;
  readonly forwarder?: Service['forwarder'];
  readonly runStatement?: Service['runStatement'];
  readonly noteFeedRead?: Service['noteFeedRead'];
  /** Replacements for the resource provider's requests, which may always change definitions. */
  readonly provider?: Pick<Service, 'engine' | 'runStatement'>;
  readonly slowLog?: Service['slowLog'];
  readonly faults?: RequestFaults | undefined;
  /** Called for a request that `--strict` would refuse because it may give a wrong result. */
  readonly warn?: Service['warn'];
  /** Called on each request. Must return a new object when a key changes, and the same one otherwise. */
  readonly keys: () => AccountKeys;
  /** Absent: only keys and resource tokens are accepted, from any address. */
  readonly access?: AccessControl;
  /** The account uses the well-known key, so a signed request may still come from a hostile web page. */
  readonly isKeyPublic?: boolean;
  /** Endpoints of the account's regions, as this client can reach them. */
  readonly endpoints: (origin: ClientOrigin) => readonly RegionEndpoint[];
  /** Called for every internal error. The client gets a 500. */
  readonly onFault: (error: unknown) => void;
}

/** The SQL protocol of one region: what a listener needs. */
export interface SqlApi {
  readonly handler: HttpHandler;
  /** Answers for requests that never reach the handler. */
  readonly refuse: (status: HttpRefusal) => HttpResponse;
}

/** The NoSQL protocol over HTTP; a failure of any kind is an answer with the protocol's status and body. */
export function createSqlApi(options: SqlApiOptions): SqlApi {
  const { runtime, keys, access, isKeyPublic = false, onFault } = options;
  const service = serviceOf(options);
  service.forwarder?.listen('bulk', (message: ForwardedBulk) => serveBulk(service, message));
  const providerService: Service = { ...service, ...options.provider };
  const authentication = new Authentication(runtime, keys);
  const activityIds = new ActivityIds(runtime);
  const { serve, conclude } = stagesOf(options);

  const fail = (request: HttpRequest, activityId: string, error: unknown): HttpResponse => {
    if (!(error instanceof DatabaseError)) onFault(error);
    const shown = isBriefOutage(request, error) ? retriedAs('RetryWith', error) : redirecting(request, error);
    return failureResponse({ activityId, target: request.target }, shown);
  };

  const handler: HttpHandler = (request) => {
    const activityId = activityIds.next();
    let begun: Exchange | undefined;
    try {
      const startedMs = runtime.monotonicMs();
      if (isKeyPublic) refuseReboundPage(request);
      const token = access && screen(request, access);
      const route = routeOf(request.target);
      if (route === undefined) throw unknownRoute(request);
      const grant = token !== undefined ? 'all' : authentication.check(request, route);
      const isProvider = token !== undefined && access?.isProviderToken(token) === true;
      const exchange: Exchange = {
        service: isProvider ? providerService : service,
        request: withTextBody(request),
        route,
        activityId,
        startedMs,
        isReadOnly: grant !== 'all',
        tokenKey: route.type === 'permissions' ? authentication.signerOf(request, route) : undefined,
      };
      begun = exchange;
      let verdict: Promise<void> | undefined;
      if (grant !== 'all') verdict = authorize(exchange, grant);
      else if (access && token !== undefined && !isProvider)
        verdict = authorizeByRole(exchange, access, token);
      const answer = verdict === undefined ? serve(exchange) : verdict.then(() => serve(exchange));
      if (!(answer instanceof Promise)) return conclude(exchange, answer);
      return answer.then(
        (response) => conclude(exchange, response),
        (error: unknown) => {
          if (error instanceof DatabaseError) exchange.decidedIn = headOfFailure(error)?.decidedIn;
          exchange.failure = error;
          return conclude(exchange, fail(request, activityId, error));
        },
      );
    } catch (error) {
      const response = fail(request, activityId, error);
      if (begun === undefined) return response;
      begun.failure = error;
      return conclude(begun, response);
    }
  };
  return {
    handler: withCors(handler, options.settings?.cors ?? []),
    refuse: (status) => refusalResponse(activityIds.next(), status),
  };
}

function serviceOf(options: SqlApiOptions): Service {
  const { engine, forwarder, runtime, runStatement, slowLog, endpoints, warn = () => undefined } = options;
  return {
    ...strictContextOf(options),
    engine,
    forwarder,
    runtime,
    runStatement,
    noteFeedRead: options.noteFeedRead,
    slowLog,
    warn,
    endpoints,
  };
}

/** How an authorized request is served, and what follows once it has its response. */
function stagesOf({ faults }: SqlApiOptions) {
  const serve = (exchange: Exchange): Reply => {
    if (!faults?.isActive) return dispatch(exchange);
    const target = faultTargetOf(exchange);
    return target === undefined
      ? dispatch(exchange)
      : faults.strike(exchange.service, target).then(() => dispatch(exchange));
  };
  const conclude = (exchange: Exchange, response: HttpResponse): HttpResponse => {
    noteIfSlow(exchange, response);
    if (response.status < 400) noteStrictRefusal(exchange);
    const { request, isReplyLost } = exchange;
    if (isReplyLost) return described(exchange, droppedResponse(request));
    const { requiresReplicaHeaders } = clientOf(request);
    return described(exchange, requiresReplicaHeaders ? withReplicaHeaders(exchange, response) : response);
  };
  return { serve, conclude };
}

/** Applies the IP rules and `disableLocalAuth`. Returns the request's bearer token, not yet verified. */
function screen(request: HttpRequest, access: AccessControl): string | undefined {
  if (!access.admits(request.peer)) throw new DatabaseError('Forbidden', firewallMessage(request.peer));
  const token = bearerTokenOf(request);
  if (token !== undefined || !access.security.disableLocalAuth) return token;
  throw new DatabaseError('Forbidden', 'Local authorization is disabled: use an Entra token.');
}

function dispatch(exchange: Exchange): Reply {
  checkRequestStrictly(exchange);
  checkSpecialHeaders(exchange);
  checkEtagOwner(exchange);
  checkReplica(exchange);
  checkRangeOwner(exchange);
  redirectToRangeWriter(exchange);
  switch (exchange.route.kind) {
    case 'item':
      return handleItem(exchange);
    case 'items':
      return handleItems(exchange);
    case 'account':
      if (exchange.request.method !== 'GET' && exchange.request.method !== 'HEAD')
        throw methodNotAllowed(exchange.request);
      return readAccount(exchange);
    case 'databases':
      return handleDatabases(exchange);
    case 'database':
      return handleDatabase(exchange);
    case 'containers':
      return handleContainers(exchange);
    case 'container':
      return handleContainer(exchange);
    case 'ranges':
      return handleRanges(exchange);
    case 'addresses':
      return readAddresses(exchange);
    case 'key-delete':
      return handleKeyDelete(exchange);
    case 'offers':
      return handleOffers(exchange);
    case 'offer':
      return handleOffer(exchange);
    case 'conflicts':
      return handleConflicts(exchange);
    case 'conflict':
      return handleConflict(exchange);
    case 'scripts':
      return handleScripts(exchange);
    case 'script':
      return handleScript(exchange);
    case 'statement':
      return handleStatement(exchange);
    case 'access-feed':
      return handleAccessFeed(exchange);
    case 'access-member':
      return handleAccessMember(exchange);
  }
}

function withTextBody(request: HttpRequest): HttpRequest {
  const body = toJsonText(request.body);
  return body === request.body ? request : { ...request, body };
}

/** The error for an unknown path. No signature can be checked, but a request without any gets 401 first. */
function unknownRoute(request: HttpRequest): DatabaseError {
  if (request.headers.authorization !== undefined) {
    if (/^\/+operations\/dtc\/?(\?|$)/.test(request.target))
      return new DatabaseError(
        'BadRequest',
        'Distributed transactions (/operations/dtc) are not supported. Use a transactional batch.',
      );
    return new DatabaseError(
      'NotFound',
      `Resource Not Found: '${request.target}' is not a path of this protocol.`,
    );
  }
  return new DatabaseError(
    'Unauthorized',
    'Required Header authorization is missing. Ensure a valid Authorization token is passed.',
  );
}
