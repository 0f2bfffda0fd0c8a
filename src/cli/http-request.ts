/**
 * One HTTP request of a command. Commands avoid `fetch`: on Windows, Node.js 24 can abort if a process exits
 * soon after using it (github.com/nodejs/node/issues/56645).
 */
import http from 'node:http';
import https from 'node:https';
import { buffer } from 'node:stream/consumers';
import { CommandError } from './terminal.ts';

const SILENCE_MS = 300_000;
const REDIRECTS = { statuses: [301, 302, 307, 308], max: 5 };

export interface Sent {
  readonly redirect?: 'manual';
  readonly method: string;
  readonly body?: string;
  readonly signal?: AbortSignal;
  readonly headers?: Record<string, string>;
}

export interface Received {
  readonly status: number;
  readonly location?: string | undefined;
  readonly bytes: Buffer;
}

/** Follows redirects, but takes no credential to another origin. Rejects with the platform's error. */
export async function sendRequest(url: URL, sent: Sent, redirects = 0): Promise<Received> {
  const response = await responseTo(url, sent);
  const {
    statusCode: status = 0,
    headers: { location },
  } = response;
  const bytes = await buffer(response);
  if (location === undefined || sent.redirect === 'manual' || !REDIRECTS.statuses.includes(status))
    return { status, location, bytes };
  if (redirects === REDIRECTS.max) throw new CommandError('too many redirects');
  const next = new URL(location, url);
  const { authorization: _, ...headers } = sent.headers ?? {};
  return sendRequest(next, next.origin === url.origin ? sent : { ...sent, headers }, redirects + 1);
}

function responseTo(url: URL, { method, headers, body, signal }: Sent): Promise<http.IncomingMessage> {
  return new Promise((resolve, reject) => {
    const request = (url.protocol === 'https:' ? https : http).request(
      url,
      { method, headers, signal },
      resolve,
    );
    if (body !== undefined) request.setHeader('content-length', Buffer.byteLength(body));
    request.setTimeout(SILENCE_MS, () => request.destroy(new CommandError('the request timed out')));
    request.on('error', reject).end(body);
  });
}
