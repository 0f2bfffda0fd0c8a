import { type AccountState, findRegion, type RegionEndpoint, shardNumbers } from '../../account/index.ts';
import type { HttpRequest } from '../../runtime/index.ts';
import type { Members } from '../members.ts';
import type { NodeFaults } from '../node-faults.ts';
import type { SharedRegionOptions } from '../shard-options.ts';

/** A region stays up for this long without a leader of its first shard, so that a standby can take over. */
const TAKEOVER_MS = 10_000;

/** Where clients reach each region: what its nodes say, or else the `configured` endpoint. */
export function regionEndpoints(
  members: Members,
  account: () => AccountState | undefined,
  configured: readonly RegionEndpoint[],
  faults: NodeFaults,
): Required<Pick<SharedRegionOptions, 'endpoints' | 'apiAddressOf' | 'isRegionDown' | 'isRegionLapsed'>> {
  const leaderlessSinceMs = new Map<string, number>();
  const memberOf = (name: string) =>
    [...members.live(), ...members.all()].find(({ region }) => region === name);
  return {
    // Clients send bearer tokens over TLS only. An endpoint that names its port takes TLS on the same one.
    endpoints: ({ secure }) =>
      (account()?.regions ?? []).flatMap(({ name }) => {
        const endpoint = (memberOf(name) ?? configured.find((one) => one.name === name))?.endpoint;
        if (endpoint === undefined) return [];
        return [{ name, endpoint: secure ? endpoint.replace(/^http:(?=.*:\d+\/?$)/, 'https:') : endpoint }];
      }),
    apiAddressOf(api, region) {
      const member = memberOf(region);
      return member && { host: new URL(member.endpoint).hostname, port: member.apiPorts[api] };
    },
    isRegionDown(region) {
      if (faults.isStopped(region)) return true;
      const state = account();
      if (members.leaseholderOf(state && findRegion(state, region)?.origin, 0) !== undefined) {
        leaderlessSinceMs.delete(region);
        return false;
      }
      const nowMs = faults.runtime.monotonicMs();
      // A region without a live node has no standby, and stays down until it has a leader again.
      const hasNodes = members.live().some((member) => member.region === region);
      const sinceMs = hasNodes ? (leaderlessSinceMs.get(region) ?? nowMs) : Number.NEGATIVE_INFINITY;
      leaderlessSinceMs.set(region, sinceMs);
      return nowMs - sinceMs >= TAKEOVER_MS;
    },
    isRegionLapsed(region) {
      const state = account();
      if (state === undefined) return false;
      const origin = findRegion(state, region)?.origin;
      const led = shardNumbers(state).filter((shard) => members.leaderOf(origin, shard));
      return led.length > 0 && led.every((shard) => members.leaseholderOf(origin, shard) === undefined);
    },
  };
}

/**
 * Whether a request was sent to the name of a region other than `own`, and that region serves again. Its load
 * balancer sends NoSQL clients to other regions while it is down, and they keep their connections.
 */
export function standInTest(
  own: string,
  members: Members,
  account: () => AccountState | undefined,
  configured: readonly RegionEndpoint[],
): (request: HttpRequest) => boolean {
  const names = (endpoint: string | undefined, host: string) => `${endpoint}/`.includes(`//${host}/`);
  const ownEndpoint = configured.find(({ name }) => name === own)?.endpoint;
  let ownHost: unknown;
  return ({ headers }) => {
    if (headers.host === ownHost) return false;
    const host = String(headers.host).replace(/:443$/, '');
    if (!names(ownEndpoint, host))
      return (
        account()?.regions.some(
          ({ name, origin }) => name !== own && names(members.leaderOf(origin, 0)?.endpoint, host),
        ) === true
      );
    ownHost = headers.host;
    return false;
  };
}
