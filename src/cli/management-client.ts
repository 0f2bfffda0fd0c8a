import { type CLIENT_OPTIONS, managementUrl, type Values } from '../config/index.ts';
import { isLoopback, sendRequest } from '../runtime/index.ts';
import { connectionAdvice } from './connection-advice.ts';

const SILENCE_MS = 300_000;
const REDIRECTS = { statuses: [301, 302, 307, 308], max: 5 };

interface Sent {
  readonly redirect?: 'manual';
  readonly method: string;
  readonly body?: string;
  readonly signal?: AbortSignal;
  readonly headers?: Record<string, string>;
}

interface Received {
  readonly status: number;
  readonly location?: string | undefined;
  readonly bytes: Buffer;
}

/** The server refused a request or did not answer. The message is for the user. */
export class ManagementError extends Error {
  override name = 'ManagementError';
  /** The HTTP status; undefined when no server answered. */
  readonly status: number | undefined;

  constructor(message: string, status?: number) {
    super(message);
    this.status = status;
  }

  /** Whether the same request may succeed later. */
  get isTransient(): boolean {
    return this.status === undefined || [408, 429, 449, 502, 503, 504].includes(this.status);
  }
}

/** A management listener, and the key to sign in with. */
export interface ManagementTarget {
  /** No trailing slash. */
  readonly base: string;
  readonly key: string | undefined;
}

/** The server that a command's flags name. */
export function targetOf(values: Values<typeof CLIENT_OPTIONS>): ManagementTarget {
  return { base: managementUrl(values), key: values.key };
}

/** The management listener of the server at a global endpoint, which redirects browsers to it. */
export async function findManagement(endpoint: string): Promise<string> {
  const base = endpoint.replace(/\/+$/, '');
  const { location } = await fetchManagement(base, '/_explorer', { method: 'GET', redirect: 'manual' });
  if (location === undefined)
    throw new ManagementError(
      `${base} names no management endpoint; give the global endpoint, --management or --cluster`,
    );
  return location.replace(/\/+$/, '');
}

export interface ManagementResult {
  readonly status: number;
  /** The JSON body; undefined when there is none. */
  readonly body: unknown;
}

/**
 * Sends one request to a management listener. The caller checks the status.
 * @throws ManagementError when no server answers or the response is not JSON.
 */
export async function askManagement(
  { base, key }: ManagementTarget,
  method: string,
  path: string,
  body?: unknown,
): Promise<ManagementResult> {
  const content =
    body === undefined ? {} : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } };
  const unsigned = { method, ...content };
  const signed = { ...unsigned, headers: { ...content.headers, authorization: `Bearer ${key}` } };
  // The key crosses a network in plain text only if the server asks for it, and not for TLS.
  const signsFirst = key !== undefined && !isPlainNetwork(base);
  let response = await fetchManagement(base, path, signsFirst ? signed : unsigned);
  if (response.status === 401 && key !== undefined && !signsFirst)
    response = await fetchManagement(base, path, signed);
  const text = response.bytes.toString();
  if (text === '') return { status: response.status, body: undefined };
  try {
    return { status: response.status, body: JSON.parse(text) };
  } catch {
    throw new ManagementError(`${base}${path} answered ${response.status} without JSON`, response.status);
  }
}

function isPlainNetwork(base: string): boolean {
  const url = URL.canParse(base) ? new URL(base) : undefined;
  return url?.protocol === 'http:' && url.hostname !== 'localhost' && !isLoopback(url.hostname);
}

/** @throws ManagementError also for every status from 400 on, with the server's own message. */
export async function demandManagement(
  target: ManagementTarget,
  method: string,
  path: string,
  body?: unknown,
): Promise<unknown> {
  const answer = await askManagement(target, method, path, body);
  if (answer.status < 400) return answer.body;
  const said = answer.body as { message?: unknown } | undefined;
  const detail = typeof said?.message === 'string' ? said.message : JSON.stringify(answer.body ?? {});
  throw new ManagementError(`the server answered ${answer.status}: ${detail}`, answer.status);
}

/** As `askManagement`, for a response that need not be JSON. */
export async function fetchManagement(base: string, path: string, request: Sent): Promise<Received> {
  try {
    return await send(base, path, request);
  } catch (error) {
    const reason = reasonOf(error);
    throw new ManagementError(`no server answers at ${base} (${reason}); ${connectionAdvice(reason)}`);
  }
}

/** The reason of an aborted request is its `cause`. */
function reasonOf(error: unknown): string {
  const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
  if (cause instanceof Error && 'code' in cause && typeof cause.code === 'string') return cause.code;
  return cause instanceof Error ? cause.message : String(cause);
}

/** The base `cluster:FILE` stands for the coordinator of a cluster. */
async function send(base: string, path: string, init: Sent): Promise<Received> {
  const file = /^cluster:(.+)/.exec(base)?.[1];
  if (file === undefined) return follow(new URL(base + path), init);
  const { askCoordinator } = await import('./coordinator-module.ts');
  const response = await askCoordinator(file, path, init);
  return { status: response.status, bytes: Buffer.from(await response.arrayBuffer()) };
}

/** Follows redirects, but takes no credential to another origin. */
async function follow(url: URL, sent: Sent, redirects = 0): Promise<Received> {
  const { status, headers, body } = await sendRequest(url, { silenceMs: SILENCE_MS, ...sent });
  const { location } = headers;
  if (location === undefined || sent.redirect === 'manual' || !REDIRECTS.statuses.includes(status))
    return { status, location, bytes: body };
  if (redirects === REDIRECTS.max) throw new ManagementError('too many redirects');
  const next = new URL(location, url);
  const { authorization: _, ...others } = sent.headers ?? {};
  return follow(next, next.origin === url.origin ? sent : { ...sent, headers: others }, redirects + 1);
}

/** The fields of `POST /homes` for `DATABASE` or `DATABASE/CONTAINER`. */
export function homeTarget(path: string): { database: string; container?: string } {
  const at = path.indexOf('/');
  return at < 0 ? { database: path } : { database: path.slice(0, at), container: path.slice(at + 1) };
}
