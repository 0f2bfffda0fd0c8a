/** The front of the management listener: the guard of `needOf`, the audit log, and the choice of API. */
import { unescape as unescapePath } from 'node:querystring';
import { BACKUP_SIGNER_HEADER, type Need, needOf, PROVIDER_PATH } from '../../api/management/index.ts';
import { type Caller, jsonResponse, SIGNED_IN_HEADER, urlOf } from '../../api/protocol/index.ts';
import type { ProviderOptions } from '../../api/provider/index.ts';
import type { Json, Settings } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { AccountAccess } from '../../region/index.ts';
import type { HttpHandler, HttpRequest, HttpResponse, Runtime } from '../../runtime/index.ts';
import { refuseForeignPage, refuseReboundPage, refuseRemoteCaller } from './caller-checks.ts';
import { serveIssuer } from './development-issuer.ts';
import { RequestAudit } from './request-audit.ts';
import { innerPathOf, isData, pathOf } from './request-kinds.ts';
import { type FurtherAccounts, identify } from './sign-in.ts';

export interface SignInOptions {
  /** The access rules of the default account, whose keys are the credentials for sign-in. */
  readonly access: AccountAccess;
  readonly settings?: Settings | undefined;
  /** Loopback callers need a credential too. */
  readonly requireSignIn: boolean;
  /** Under the public key, callers beyond loopback are served too. */
  readonly allowPublicKey: boolean;
  /** The origin of the proxy in front of the listener. */
  readonly publicUrl?: string | undefined;
  /** Their keys are credentials too, each for its own account. */
  readonly furtherAccounts?: FurtherAccounts;
}

interface GateOptions extends SignInOptions, Pick<ProviderOptions, 'audit' | 'auditPage'> {
  readonly runtime: Runtime;
  /** The management API. */
  readonly manage: HttpHandler;
  /** The resource-provider API, which checks the caller's rights for each of its routes. */
  readonly provide?: (request: HttpRequest, caller: Caller) => Promise<HttpResponse>;
}

const REPORT_PATH = /(^|\/management)\/+report\/*$/i;
const WEBHOOK_PATH = /\/(alerts|actionGroups)(\/|$)/i;

/** Wraps the management API. The handler never rejects, and asks no credential of a `known` caller. */
export function withSignIn(
  options: GateOptions,
): (request: HttpRequest, known?: Caller) => Promise<HttpResponse> {
  const audit = new RequestAudit(options.runtime);
  const publicUrl = options.publicUrl === undefined ? undefined : new URL(options.publicUrl);
  return async (received, known) => {
    const request = publicUrl === undefined ? received : throughPublicUrl(received, publicUrl);
    const path = pathOf(request);
    const root = publicUrl ?? urlOf(request);
    let caller: Caller | undefined;
    let response: HttpResponse | undefined;
    try {
      const need = needOf(request.method, path);
      if (known === undefined) refuseUnderPublicKey(options, request, need);
      response = await serveWithoutSignIn(options, request, need, root);
      if (response === undefined) {
        caller = known ?? (await admit(options, request, need));
        response = await dispatch(options, request, need, caller);
        if (!caller.rights.includes('write')) response = withoutWebhooks(request, response);
        if (!caller.rights.includes('readOnlyKeys')) response = withoutPartitionKeys(request, response);
      }
    } catch (error) {
      response = refusal(error, request, root);
    }
    const entry = audit.entryOf(request, response, caller);
    if (entry !== undefined) await options.audit(entry);
    const isSignedIn = (caller?.rights.length ?? 0) > 0 || response.headers.includes(BACKUP_SIGNER_HEADER);
    if (!isSignedIn || response.status >= 400) return response;
    return { ...response, headers: [...response.headers, SIGNED_IN_HEADER, 'true'] };
  };
}

/** The refusal, if any, of a request to a route that is served outside of `withSignIn`. */
export async function refusalOfCaller(
  options: SignInOptions,
  received: HttpRequest,
): Promise<HttpResponse | undefined> {
  const publicUrl = options.publicUrl === undefined ? undefined : new URL(options.publicUrl);
  const request = publicUrl === undefined ? received : throughPublicUrl(received, publicUrl);
  try {
    const need = needOf(request.method, pathOf(request));
    refuseUnderPublicKey(options, request, need);
    demandRight(await admit(options, request, need), request, need);
    return undefined;
  } catch (error) {
    return refusal(error, request, publicUrl ?? urlOf(request));
  }
}

/**
 * Marks a request that names the public URL as forwarded. The operator vouches for that name, so it is hidden
 * from the checks against cross-origin requests and DNS rebinding.
 */
function throughPublicUrl(request: HttpRequest, url: URL): HttpRequest {
  const { host, origin } = request.headers;
  const isOwnPage = origin === url.origin;
  // A proxy may pass the name on without its port.
  const isOwnHost = host === url.host || host === url.hostname;
  if (!isOwnPage && !isOwnHost) return request;
  const headers = {
    ...request.headers,
    'x-forwarded-host': url.host,
    host: 'localhost',
    // The added slash keeps any other origin from matching the rewritten host, `localhost`.
    origin: isOwnPage || origin === undefined ? undefined : `${origin}/`,
  };
  return { ...request, headers };
}

/** The public key is no secret, so it stands for an owner only on this machine. */
function refuseUnderPublicKey(options: SignInOptions, request: HttpRequest, need: Need): void {
  if (need !== 'nothing' && options.access.isKeyPublic && !options.allowPublicKey)
    refuseRemoteCaller(request);
}

/** Undefined for a request that needs sign-in. */
async function serveWithoutSignIn(
  { access, manage, settings }: GateOptions,
  request: HttpRequest,
  need: Need,
  root: URL,
): Promise<HttpResponse | undefined> {
  switch (need) {
    case 'nothing':
      return manage(request);
    case 'console':
      refuseReboundPage(request);
      return manage({ ...request, target: innerPathOf(request) });
    case 'issuer':
      if (settings?.oidc) return undefined;
      refuseReboundPage(request);
      return serveIssuer(access, request, pathOf(request), root);
    case 'signature':
      refuseReboundPage(request);
      refuseForeignPage(request);
      return manage(request);
    default:
      return undefined;
  }
}

async function admit(
  { access, requireSignIn, furtherAccounts }: SignInOptions,
  request: HttpRequest,
  need: Need,
): Promise<Caller> {
  const caller = await identify(
    access,
    request,
    !requireSignIn || need === 'localSignature',
    furtherAccounts,
  );
  // Before the 401, whose challenge would let the page ask its visitor for the key.
  if (caller.isAnonymous) refuseReboundPage(request);
  if (caller.isAnonymous && caller.rights.length === 0) {
    throw new DatabaseError(
      'Unauthorized',
      'Sign in with an account key, as a bearer token or a password. Commands take --key or ORRERY_KEY. ' +
        'A server with --no-require-sign-in exempts direct loopback callers.',
    );
  }
  // A signed-in page may use any host name.
  if (caller.isAnonymous || request.headers.origin !== urlOf(request).origin) refuseForeignPage(request);
  return caller;
}

/** For the routes of the server and of its default account. */
function demandRight({ name, rights, isConfined, account }: Caller, request: HttpRequest, need: Need): void {
  if (account !== undefined)
    throw new DatabaseError('Forbidden', `The caller '${name}' reaches only the account '${account}'.`);
  const isReading = need === 'read' || need === 'readAll';
  if (rights.includes(isReading ? 'read' : 'write') && !(isConfined && need === 'readAll')) return;
  throw new DatabaseError('Forbidden', `The caller '${name}' may not ${request.method} ${pathOf(request)}.`);
}

async function dispatch(
  { provide, manage, auditPage, access }: GateOptions,
  original: HttpRequest,
  need: Need,
  caller: Caller,
): Promise<HttpResponse> {
  // `admit` has checked the origin, and the NoSQL API would check it again.
  const request = { ...original, headers: { ...original.headers, origin: undefined } };
  const path = pathOf(request);
  if (provide !== undefined && PROVIDER_PATH.test(path)) return provide(request, caller);
  if (path === '/caller' && request.method === 'GET') {
    const { name, rights, account = null } = caller;
    return jsonResponse({ name, rights: [...rights], account, isKeyPublic: access.isKeyPublic });
  }
  demandRight(caller, request, need);
  if (path !== '/audit' || request.method !== 'GET') return manage(request);
  const before = new URLSearchParams(request.target.slice(path.length)).get('before');
  if (before !== null && !/^\d+$/.test(before))
    throw new DatabaseError('BadRequest', 'before must be the number that the previous page gave.');
  return jsonResponse(await auditPage(Number(before ?? Number.POSITIVE_INFINITY)));
}

/** A reader who sees a webhook's URL could call it, and its secret may be in any part of that URL. */
function withoutWebhooks(request: HttpRequest, response: HttpResponse): HttpResponse {
  const isJson = response.headers.includes('application/json');
  if (!isJson || isData(request) || !WEBHOOK_PATH.test(unescapePath(pathOf(request)))) return response;
  const hide = (name: string, value: Json): Json => {
    if (name === 'webhooks' && Array.isArray(value)) return value.map(() => '(hidden)');
    return name === 'url' || name === 'serviceUri' ? '(hidden)' : value;
  };
  return { ...response, body: JSON.stringify(JSON.parse(String(response.body), hide)) };
}

/** Partition keys are data. A caller who may read the account's keys could read them anyway. */
function withoutPartitionKeys(request: HttpRequest, response: HttpResponse): HttpResponse {
  if (response.status !== 200 || isData(request) || !REPORT_PATH.test(unescapePath(pathOf(request))))
    return response;
  const hide = (name: string, value: Json): Json =>
    name === 'partitionKey' && typeof value === 'string' ? '(hidden)' : value;
  return { ...response, body: JSON.stringify(JSON.parse(String(response.body), hide)) };
}

function refusal(error: unknown, request: HttpRequest, root: URL): HttpResponse {
  const isProvider = PROVIDER_PATH.test(pathOf(request));
  const { status, name } =
    error instanceof DatabaseError ? error.kind : { status: 500, name: 'InternalServerError' };
  const code = isProvider && status === 401 ? 'AuthenticationFailed' : name;
  const body = { code, message: error instanceof Error ? error.message : String(error) };
  // A Basic challenge would open the browser's password dialog over the console's own form.
  const challenge =
    isProvider ||
    request.headers['x-requested-with'] === 'console' ||
    /^bearer /i.test(String(request.headers.authorization))
      ? `Bearer authorization_uri="${root.href}adfs"`
      : 'Basic realm="Orrery"';
  return jsonResponse(
    isProvider ? { error: body } : body,
    status,
    status === 401 ? ['www-authenticate', challenge] : [],
  );
}
