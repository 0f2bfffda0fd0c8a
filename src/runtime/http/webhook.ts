import { lookup } from 'node:dns/promises';
import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { BlockList, isIPv6, type LookupFunction } from 'node:net';

/** Posts JSON. Resolves with the reason of a failure, or undefined after a 2xx response; never rejects. */
export type PostWebhook = (url: string, body: string, signal: AbortSignal) => Promise<string | undefined>;

const TIMEOUT_MS = 10_000;

/** Link-local addresses host the instance metadata services of clouds. */
export function isLinkLocal(address: string): boolean {
  const ranges = new BlockList();
  ranges.addSubnet('169.254.0.0', 16);
  ranges.addSubnet('fe80::', 10, 'ipv6');
  return ranges.check(address, isIPv6(address) ? 'ipv6' : 'ipv4');
}

/** Follows no redirect, reads no response body, and refuses link-local addresses. */
export const postWebhook: PostWebhook = async (text, body, signal) => {
  try {
    const url = new URL(text);
    const addresses = await lookup(url.hostname.replace(/^\[|\]$/g, ''), { all: true });
    if (addresses.some(({ address }) => isLinkLocal(address))) return 'link-local addresses are not allowed';
    // A second lookup could return other addresses than those checked.
    const pinned: LookupFunction = (_host, _options, done) => done(null, addresses);
    // With an Origin header, the management API of a server on this machine refuses the request.
    const headers = { 'content-type': 'application/json', origin: 'null' };
    const options = { method: 'POST', headers, signal, agent: false, lookup: pinned, autoSelectFamily: true };
    const request = (url.protocol === 'https:' ? httpsRequest : httpRequest)(url, options);
    let timer: NodeJS.Timeout | undefined;
    const failure = await new Promise<string | undefined>((resolve) => {
      timer = setTimeout(resolve, TIMEOUT_MS, 'timeout');
      request.on('error', (error) => resolve(reasonOf(error)));
      request.on('response', ({ statusCode = 0 }) =>
        resolve(statusCode < 300 ? undefined : `HTTP ${statusCode}`),
      );
      request.end(body);
    });
    clearTimeout(timer);
    request.destroy();
    return failure;
  } catch (error) {
    return reasonOf(error);
  }
};

function reasonOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? String(error);
}
