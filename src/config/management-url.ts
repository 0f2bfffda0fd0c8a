import type { Values } from './option.ts';
import type { CLIENT_OPTIONS, EXPLAIN_OPTIONS } from './options.ts';

/** The management port's distance from `--port`. The regions' ports lie between the two. */
export const MANAGEMENT_OFFSET = 9;

/** Base URL of the management listener of the server that a client command addresses; no trailing slash. */
export function managementUrl(
  values: Pick<Values<typeof CLIENT_OPTIONS>, 'host' | 'port' | 'management'> & {
    readonly cluster?: string | undefined;
  },
): string {
  if (values.cluster !== undefined && values.management === undefined) return `cluster:${values.cluster}`;
  if (values.management !== undefined) return values.management.replace(/\/+$/, '');
  return `http://${reachable(values.host)}:${values.port + MANAGEMENT_OFFSET}`;
}

/** Base URL of the SQL API; no trailing slash. */
export function endpointUrl(
  values: Pick<Values<typeof EXPLAIN_OPTIONS>, 'host' | 'port' | 'endpoint'>,
): string {
  if (values.endpoint !== undefined) return values.endpoint.replace(/\/+$/, '');
  return `http://${reachable(values.host)}:${values.port}`;
}

/** Turns a listen address into a host to connect to: a wildcard address becomes localhost. */
function reachable(listenHost: string): string {
  const host = listenHost === '0.0.0.0' || listenHost === '::' ? 'localhost' : listenHost;
  return host.includes(':') ? `[${host}]` : host;
}
