/** The resource provider. It holds the state and the accounts, and routes and authorizes each request. */
import { isJsonObject, type JsonObject } from '../../base/index.ts';
import type { HttpRequest, HttpResponse } from '../../runtime/index.ts';
import { accountResourceId, type Caller, isForwarded, SUBSCRIPTION_ID, urlOf } from '../protocol/index.ts';
import { Accounts } from './accounts/accounts.ts';
import { Operations } from './accounts/operations.ts';
import { Deployments } from './deployments/deployments.ts';
import type { ProviderOptions } from './hosted-account.ts';
import { badRequest, found, ProviderError } from './http/errors.ts';
import { ok } from './http/exchange.ts';
import { sameName } from './http/paths.ts';
import { withUsualNames } from './http/property-names.ts';
import { type Call, type InnerRequest, match, type Route } from './http/route.ts';
import { demandUnlocked } from './resources/locks.ts';
import { ROUTES } from './routes.ts';
import { ProviderStore } from './store.ts';

const API_VERSION_MIN = '2015-01-01';
/**
 * Routes whose path names no account, but which can show the resources of any. A caller that is confined to
 * the default account may not use them.
 */
const SHARED_ROUTE = /\/(metricAlerts|actionGroups|locks|deployments|eventtypes|\{operation\})(\/|$)/;

export class Provider {
  readonly options: ProviderOptions;
  readonly store: ProviderStore;
  readonly accounts: Accounts;
  readonly operations: Operations;
  readonly deployments: Deployments;

  private constructor(options: ProviderOptions, store: ProviderStore) {
    this.options = options;
    this.store = store;
    this.accounts = new Accounts(options, store);
    this.operations = new Operations(options, store);
    this.deployments = new Deployments(options, store);
  }

  /** Resolves once the stored tenants run. */
  static async open(options: ProviderOptions): Promise<Provider> {
    const provider = new Provider(options, await ProviderStore.open(options));
    await provider.accounts.open();
    return provider;
  }

  /** Never rejects. */
  async handle(request: HttpRequest, caller: Caller): Promise<HttpResponse> {
    const response = await this.#serve(request, caller).catch((cause: unknown) => {
      const { status, body } = ProviderError.from(cause);
      if (status === 500) this.options.logger.error(`provider: ${Object(cause).stack ?? cause}`);
      return ok({ error: body }, status, status === 401 ? ['www-authenticate', 'Bearer'] : []);
    });
    const id = this.options.runtime.uuid();
    const headers = [...response.headers, 'x-ms-request-id', id, 'x-ms-correlation-request-id', id];
    const clientId = String(request.headers['x-ms-client-request-id'] ?? '');
    if (/^[\w-]+$/.test(clientId)) headers.push('x-ms-client-request-id', clientId);
    return { ...response, headers };
  }

  /**
   * Serves an internal request with the rights of the outer call's caller, and waits for any operation that
   * it starts.
   * @returns the body of the first response.
   * @throws ProviderError or DatabaseError
   */
  async send(outer: Call, inner: InnerRequest): Promise<JsonObject> {
    const response = await this.#serve(requestOf(outer, inner), outer.caller);
    await this.operations.complete(response);
    return response.body === undefined ? {} : JSON.parse(String(response.body));
  }

  /**
   * Throws the errors that `send` would throw, as far as they can be foreseen. Without a body, it checks only
   * rights and locks. The resource group need not exist, since the caller may be about to create it.
   */
  check(outer: Call, inner: InnerRequest): void {
    const { route, call } = this.#admit(requestOf(outer, inner), outer.caller);
    if (inner.body !== undefined) route.check?.(call);
  }

  /** The resource id of each account, the default one too. */
  get accountIds(): string[] {
    return this.store.state.accounts.map((account) => accountResourceId(account.name, account.group));
  }

  async close(): Promise<void> {
    await this.operations.stop();
    await this.accounts.close();
  }

  async #serve(request: HttpRequest, caller: Caller): Promise<HttpResponse> {
    const { route, call } = this.#admit(request, caller);
    if (route.path.includes('{group}/')) {
      const group = this.store.state.groups.find(({ name }) => sameName(name, call.param('group')));
      found(group, `Resource group '${call.param('group')}'`, 'ResourceGroupNotFound');
    }
    return route.run(call);
  }

  #admit(request: HttpRequest, caller: Caller): { route: Route; call: Call } {
    const [path = ''] = request.target.split('?');
    const { route, values } = routeOf(request.method, path);
    authorize(caller, route);
    const query = new URLSearchParams(request.target.slice(path.length));
    if (!values.has('rest')) checkVersion(query.get('api-version'));
    const param = (name: string) => values.get(name) ?? '';
    // The subscription's own routes show the default account, so they too are closed to another one's key.
    if (caller.account !== undefined && !sameName(param('account'), caller.account))
      throw beyondAccount(caller, caller.account);
    if (values.has('subscription') && param('subscription') !== SUBSCRIPTION_ID)
      throw new ProviderError(404, 'SubscriptionNotFound', `The only subscription is ${SUBSCRIPTION_ID}.`);
    if (caller.isConfined) this.#confine(caller, route, param('account'));
    const { publicUrl } = this.options;
    const call: Call = {
      caller,
      provider: this,
      request,
      query,
      id: route.path.replaceAll(/\{(\w+)\}/g, (_, name: string) => param(name)),
      url: publicUrl !== undefined && isForwarded(request) ? new URL(publicUrl) : urlOf(request),
      param,
      body: () => bodyOf(request),
      account: () => this.accounts.get(param('group'), param('account')),
    };
    if (!route.ignoresLocks) demandUnlocked(this.store.state.locks, request.method, call.id);
    return { route, call };
  }

  #confine(caller: Caller, route: Route, account: string): void {
    const id = caller.account ?? this.options.defaultAccount.directory.state.id;
    if (account === '' ? SHARED_ROUTE.test(route.path) : !sameName(account, id))
      throw beyondAccount(caller, id);
  }
}

function beyondAccount({ name }: Caller, id: string): ProviderError {
  return new ProviderError(
    403,
    'AuthorizationFailed',
    `The caller '${name}' reaches only the account '${id}'.`,
  );
}

function requestOf({ request, query }: Call, { method, id, body, apiVersion }: InnerRequest): HttpRequest {
  const path = id.split('/').map(encodeURIComponent).join('/');
  const target = `${path}?api-version=${encodeURIComponent(apiVersion ?? String(query.get('api-version')))}`;
  return { ...request, method, target, body: Buffer.from(body === undefined ? '' : JSON.stringify(body)) };
}

function routeOf(method: string, path: string): { route: Route; values: Map<string, string> } {
  let segments: string[];
  try {
    segments = path.split('/').filter(Boolean).map(decodeURIComponent);
  } catch {
    throw badRequest('The path is not validly escaped.');
  }
  let isKnown = false;
  for (const route of ROUTES) {
    const values = match(route, segments);
    if (values !== undefined && route.method === method) return { route, values };
    isKnown ||= values !== undefined;
  }
  if (isKnown) throw new ProviderError(405, 'MethodNotAllowed', `${method} is not allowed on ${path}.`);
  throw new ProviderError(404, 'InvalidResourceType', `This server has no resources of the type at ${path}.`);
}

function authorize(caller: Caller, route: Route): void {
  const right = route.right ?? (route.method === 'GET' || route.method === 'HEAD' ? 'read' : 'write');
  if (caller.rights.includes(right)) return;
  if (caller.isAnonymous)
    throw new ProviderError(
      401,
      'AuthenticationFailed',
      'Keys, roles and policies need sign-in, on loopback too.',
    );
  throw new ProviderError(
    403,
    'AuthorizationFailed',
    `The caller '${caller.name}' lacks the right '${right}'.`,
  );
}

function checkVersion(version: string | null): void {
  if (version === null)
    throw new ProviderError(
      400,
      'MissingApiVersionParameter',
      'The query parameter api-version is required.',
    );
  if (!/^\d{4}-\d\d-\d\d(-preview)?$/.test(version) || version < API_VERSION_MIN)
    throw new ProviderError(
      400,
      'InvalidApiVersionParameter',
      `Use an api-version from ${API_VERSION_MIN} on.`,
    );
}

function bodyOf({ body }: HttpRequest): JsonObject {
  let value: unknown;
  try {
    // The reviver recurses, so it also refuses nesting too deep to serialize again.
    value = JSON.parse(body.toString(), (_, member) => member);
  } catch {
    value = undefined;
  }
  if (!isJsonObject(value))
    throw new ProviderError(400, 'InvalidRequestContent', 'The body must be a JSON object.');
  return withUsualNames(value);
}
