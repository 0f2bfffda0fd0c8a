import { type AccountState, findRegion, type RegionEndpoint } from '../account/index.ts';
import type { ClientOrigin } from '../api/sql/index.ts';
import type { Settings } from '../base/index.ts';

/** The regions' endpoints, with this client's scheme, and its host name unless a region has its own. */
export function endpointsFor(
  regions: readonly { readonly name: string; readonly port: number }[],
  origin: ClientOrigin,
  fallbackHost: string,
  ownHostOf: (region: string) => string | undefined = () => undefined,
): RegionEndpoint[] {
  const host = hostNameOf(origin.host) ?? urlHost(fallbackHost);
  const scheme = origin.secure ? 'https' : 'http';
  return regions.map(({ name, port }) => ({
    name,
    endpoint: `${scheme}://${ownHostOf(name) ?? host}:${port}/`,
  }));
}

/** The region's address under `--region-hosts`. */
export function regionHostOf(
  account: AccountState,
  { regionHosts }: Settings,
  name: string,
): string | undefined {
  const region = regionHosts && findRegion(account, name);
  return region && regionHosts[region.place];
}

/** A listen address as the host of a URL. The wildcard address becomes `localhost`. */
export function urlHost(host: string): string {
  if (host === '0.0.0.0' || host === '::') return 'localhost';
  return host.includes(':') ? `[${host}]` : host;
}

/** The host part of a Host header, brackets included; undefined when there is none. */
function hostNameOf(header: string | undefined): string | undefined {
  return /^(\[[^\]]+\]|[^:]+)(:\d+)?$/.exec(header ?? '')?.[1];
}
