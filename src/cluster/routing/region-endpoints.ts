import type { AccountState, RegionEndpoint } from '../../account/index.ts';
import type { Members } from '../members.ts';
import type { SharedRegionOptions } from '../shard.ts';

/** Where clients reach each region: what its nodes say, or else the `configured` endpoint. */
export function regionEndpoints(
  members: Members,
  account: () => AccountState | undefined,
  configured: readonly RegionEndpoint[],
): Required<Pick<SharedRegionOptions, 'endpoints' | 'apiAddressOf'>> {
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
  };
}
