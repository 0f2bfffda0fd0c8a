/** Applies `ClientRules`: which clients a listener serves, by their address and their use of TLS. */
import { isDirectFromLoopback, PUBLIC_KEY_REFUSAL } from '../api/protocol/index.ts';
import type { ClientRules } from '../base/index.ts';
import { type ClientSource, isLoopback } from '../runtime/index.ts';

export const TLS_REFUSAL =
  'This server requires TLS: use https://, wss:// or the TLS option of the driver, or start the server ' +
  'with --no-require-tls.';

/** Why the listener does not serve this client, or undefined. */
export function refusalOfClient(rules: ClientRules, source: ClientSource): string | undefined {
  if (rules.remoteClients === 'refused' && !isDirectFromLoopback(source)) return PUBLIC_KEY_REFUSAL;
  return source.secure || !needsTls(rules, source.peer ?? '') ? undefined : TLS_REFUSAL;
}

/**
 * Whether a client needs TLS. `host` is its address, or the host of a URL that the server announces to it. A
 * proxy on loopback needs none, since its connection crosses no network.
 */
export function needsTls({ requireTls, remoteClients }: ClientRules, host: string): boolean {
  return requireTls === true || (remoteClients === 'tls' && host !== 'localhost' && !isLoopback(host));
}
