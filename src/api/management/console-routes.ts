/** What a browser needs from the management listener: the console's files, the topology and the SQL API. */
import { coordinatesOf, deciderOf, isKnownRegion, namedChoices, shownRole } from '../../account/index.ts';
import type { JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { NO_LAG } from '../../monitor/index.ts';
import type { HttpRequest, HttpResponse } from '../../runtime/index.ts';
import { isUsedUp } from '../protocol/index.ts';
import { accountBody } from './account-body.ts';
import { type MetricsSource, readRegions } from './readings.ts';

export interface ConsoleBackend {
  /** A file of the built console; undefined if there is none of that name. */
  readFile(name: string): Promise<Buffer | undefined>;
  /** Passes a request to a region's SQL API, which authenticates it. */
  sql(region: string, request: HttpRequest): Promise<HttpResponse> | HttpResponse;
}

/** The console's files hold no account data, so they need no sign-in. */
export const CONSOLE_FILE_PATH = /^\/(?:index\.html|assets\/([\w-]+\.(?:js|css|svg)))?$/;

const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ');

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  html: 'text/html',
  js: 'text/javascript',
  css: 'text/css',
  svg: 'image/svg+xml',
};

/** Serves the page, or with a name one of its assets. Asset names contain a hash of their content. */
export async function consoleFile(
  backend: ConsoleBackend | undefined,
  request: HttpRequest,
  asset: string,
): Promise<HttpResponse> {
  const name = asset || 'index.html';
  const isCompressed = /\bgzip\b(?!;\s*q=0(?!\.0*[1-9]))/.test(String(request.headers['accept-encoding']));
  const body = await backend?.readFile(isCompressed ? `${name}.gz` : name);
  if (body === undefined) throw new DatabaseError('NotFound', `The console has no file ${name}.`);
  const headers = {
    'content-type': `${CONTENT_TYPES[name.slice(name.lastIndexOf('.') + 1)]}; charset=utf-8`,
    'content-security-policy': CONTENT_SECURITY_POLICY,
    'x-content-type-options': 'nosniff',
    'referrer-policy': 'same-origin',
    'cache-control': asset ? 'private, max-age=31536000, immutable' : 'no-cache',
    vary: 'accept-encoding',
    ...(isCompressed ? { 'content-encoding': 'gzip' } : {}),
  };
  return { status: 200, headers: Object.entries(headers).flat(), body };
}

/**
 * A request to `/sql/REGION/…` as the region's SQL API expects it. The signature arrives in a header of its
 * own, because `Authorization` signs in to the management listener.
 */
export function regionalRequest(request: HttpRequest): HttpRequest {
  const { authorization: _signIn, 'x-orrery-authorization': authorization, ...headers } = request.headers;
  return {
    ...request,
    target: request.target.replace(/^\/sql\/[^/]+/, ''),
    headers: authorization === undefined ? headers : { ...headers, authorization },
  };
}

/** `GET /topology`: the account, its regions with their incoming links, and the injected faults. */
export async function topologyBody(source: MetricsSource, allowFaults: boolean): Promise<JsonObject> {
  const { deployment } = source;
  const { state } = deployment.directory;
  const [{ found, lags }, rows] = await Promise.all([readRegions(deployment), deployment.seeding?.rows()]);
  const regions = state.regions.map(({ name, phase }) => {
    const metrics = found.find(({ region }) => region === name);
    const behind = new Map(lags.filter(({ region }) => region === name).map((lag) => [lag.peer, lag]));
    const links = new Map(metrics?.peers.map((peer) => [peer.region, peer]));
    const seeding = rows?.find(({ region, isDone }) => region === name && !isDone);
    return {
      name,
      status: phase ?? 'online',
      role: shownRole(state, name),
      isRunning: metrics !== undefined,
      ...(seeding && { seeding }),
      coordinates: isKnownRegion(name) ? [...coordinatesOf(name)] : null,
      peers: [...new Set([...links.keys(), ...behind.keys()])].map((region) => {
        const link = links.get(region);
        const { operations, ms } = behind.get(region) ?? link?.lag ?? NO_LAG;
        return {
          region,
          isConnected: link?.isConnected === true,
          isRelayed: link?.isRelayed === true,
          lag: { operations, ms },
          roundTripMs: link?.roundTripMs ?? null,
        };
      }),
    };
  });
  const active = deployment.faults.list().filter(({ fault }) => fault.kind !== 'request' || !isUsedUp(fault));
  return {
    revision: state.revision,
    account: accountBody(state),
    regions,
    homes: namedChoices(state),
    decider: state.multipleWriteRegions ? deciderOf(state, { region: '', isSerial: true }).region : null,
    faults: allowFaults ? active.map(({ id, fault }) => ({ id, ...fault })) : null,
  };
}
