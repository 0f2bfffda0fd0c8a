/** The front of the management listener: sign-in, the audit log, and the choice of API. */
import { unescape as unescapePath } from 'node:querystring';
import { refuseForeignPage } from '../../api/management/index.ts';
import { type Caller, jsonResponse, urlOf } from '../../api/protocol/index.ts';
import { refuseReboundPage } from '../../api/sql/index.ts';
import type { Json, Settings } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { AccountAccess } from '../../region/index.ts';
import type { HttpHandler, HttpRequest, HttpResponse } from '../../runtime/index.ts';
import { serveIssuer } from './development-issuer.ts';
import type { ServiceFiles } from './service-files.ts';
import { identify } from './sign-in.ts';

export interface GateOptions {
  /** Of the default account, whose keys sign in. */
  readonly access: AccountAccess;
  readonly settings?: Settings | undefined;
  /** Loopback callers need a credential too. */
  readonly requireSignIn: boolean;
  readonly files: ServiceFiles;
  /** The management API. */
  readonly manage: HttpHandler;
  /** The resource-provider API, which checks the caller's rights for each of its routes. */
  readonly provide?: (request: HttpRequest, caller: Caller) => Promise<HttpResponse>;
}

const PROVIDER_PATH = /^\/+(subscriptions|providers|tenants)(\/|$)/i;
/** A backup request carries a signature of its own. */
const UNGUARDED = ['GET /healthz', 'GET /readyz', 'POST /backup'];
/** Signed data-plane traffic, for the default account or a tenant: it is no management change. */
const DATA_PATH = /^(\/subscriptions(\/[^/]+){5}\/databaseAccounts\/[^/]+\/management)?\/(sql\/|backup$)/;
/** Responses that can hold a key, a webhook's secret or the body of an earlier request. */
const CONFIDENTIAL_PATH = /^\/(apis|alerts|audit)(\/|$)/;
const AUDITED_BODY_BYTES_MAX = 4096;

/** Wraps the management API. The handler never rejects. */
export function withSignIn(options: GateOptions): HttpHandler {
  return async (request) => {
    const { method, target, peer = '' } = request;
    const path = target.split('?')[0] ?? '';
    if (UNGUARDED.includes(`${method} ${path}`)) return options.manage(request);
    const isProvider = PROVIDER_PATH.test(path);
    let caller: Caller | undefined;
    let response: HttpResponse;
    try {
      const issued = !options.settings?.oidc && (await serveIssuer(options.access, request, path));
      if (issued) return issued;
      caller = await admit(options, request, path);
      response = await dispatch(options, request, path, caller);
    } catch (error) {
      response = refusal(error, request, isProvider);
    }
    if (caller !== undefined && isAudited(request, path)) {
      const entry = { caller: caller.name, address: peer, method, path, status: response.status };
      await options.files.audit({ ...entry, body: auditedBody(request) });
    }
    return response;
  };
}

async function admit(
  { access, requireSignIn }: GateOptions,
  request: HttpRequest,
  path: string,
): Promise<Caller> {
  const isProvider = PROVIDER_PATH.test(path);
  // A tenant's backup request has its signature in place of a credential.
  const isBackup = request.method === 'POST' && DATA_PATH.exec(path)?.at(-1) === 'backup';
  const caller = await identify(access, request, !requireSignIn || isBackup);
  if (caller.isAnonymous && caller.rights.length === 0) {
    throw new DatabaseError(
      'Unauthorized',
      'Sign in with an account key, as a bearer token or a password. The command line reads ORRERY_KEY.',
    );
  }
  if (caller.isAnonymous && (isProvider || CONFIDENTIAL_PATH.test(path))) refuseReboundPage(request);
  if (caller.isAnonymous || request.headers.origin !== urlOf(request).origin) refuseForeignPage(request);
  return caller;
}

async function dispatch(
  { provide, manage, files }: GateOptions,
  original: HttpRequest,
  path: string,
  caller: Caller,
): Promise<HttpResponse> {
  // `admit` has judged the page's origin: one that is signed in may come by any host name.
  const request = { ...original, headers: { ...original.headers, origin: undefined } };
  if (provide !== undefined && PROVIDER_PATH.test(path)) return provide(request, caller);
  if (!caller.rights.includes(isRead(request) || DATA_PATH.test(path) ? 'read' : 'write'))
    throw new DatabaseError('Forbidden', `The caller '${caller.name}' may not ${request.method} ${path}.`);
  if (path !== '/audit' || !isRead(request)) return manage(request);
  const before = new URLSearchParams(request.target.slice(path.length)).get('before');
  if (before !== null && !/^\d+$/.test(before))
    throw new DatabaseError('BadRequest', 'before must be the number that the previous page gave.');
  return jsonResponse(await files.auditPage(Number(before ?? Number.POSITIVE_INFINITY)));
}

function isRead({ method }: HttpRequest): boolean {
  return method === 'GET' || method === 'HEAD';
}

/** Changes and disclosures of keys. */
function isAudited(request: HttpRequest, path: string): boolean {
  if (isRead(request)) return /\/readonlykeys\/*$/i.test(unescapePath(path));
  return !DATA_PATH.test(path);
}

/** The JSON body with its URLs cut down to their hosts, since a webhook's address may hold a secret. */
function auditedBody({ body }: HttpRequest): Json {
  if (body.length > AUDITED_BODY_BYTES_MAX) return `(${body.length} bytes)`;
  const isUrl = (value: Json): value is string => typeof value === 'string' && /^https?:\/\//i.test(value);
  try {
    return JSON.parse(body.toString(), (_, value: Json) => (isUrl(value) ? new URL(value).origin : value));
  } catch {
    return null;
  }
}

function refusal(error: unknown, request: HttpRequest, isProvider: boolean): HttpResponse {
  const { status, name } =
    error instanceof DatabaseError ? error.kind : { status: 500, name: 'InternalServerError' };
  const code = isProvider && status === 401 ? 'AuthenticationFailed' : name;
  const body = { code, message: error instanceof Error ? error.message : String(error) };
  // A Basic challenge would open the browser's password dialog over the console's own form.
  const challenge =
    isProvider || /^bearer /i.test(String(request.headers.authorization))
      ? `Bearer authorization_uri="${urlOf(request).href}adfs"`
      : 'Basic realm="Orrery"';
  return jsonResponse(
    isProvider ? { error: body } : body,
    status,
    status === 401 ? ['www-authenticate', challenge] : [],
  );
}
