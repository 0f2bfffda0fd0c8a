/**
 * How the coordinator's control plane reaches an account's regions, and which endpoints it gives to clients.
 */
import { type Directory, findRegion, givenRegionName, servingRegions } from '../../account/index.ts';
import type { ClientRules } from '../../base/index.ts';
import { needsTls } from '../../deployment/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type HttpRequest, NoResponseError } from '../../runtime/index.ts';
import { apiConnections, type ControlPlaneOptions } from '../../server/index.ts';
import type { Members } from '../members.ts';
import type { Peers } from '../peers.ts';
import { RELAY_TIMEOUT_MS } from '../routing/pending-calls.ts';

/** Goes through the leader of each region's first shard. The first region stands for the global endpoint. */
export function regionAccess(
  { members, peers }: { readonly members: Members; readonly peers: Peers },
  directory: Directory,
  /** The key for connection strings, if it is no secret. */
  publicKey: () => string | undefined,
  rules: ClientRules,
): Pick<Required<ControlPlaneOptions>, 'sql' | 'handleGlobal' | 'endpoints' | 'locate'> {
  const serving = () => servingRegions(directory.state).map(({ name }) => name);
  const leaderOf = (region: string) => members.leaderOf(findRegion(directory.state, region)?.origin, 0);
  const nodeOf = (name: string) =>
    leaderOf(name) ?? [...members.live(), ...members.all()].find(({ region }) => region === name);
  const sql = async (region: string, request: HttpRequest) => {
    const leader = leaderOf(region);
    const message = `No node of the region '${region}' answers.`;
    if (leader === undefined) throw new DatabaseError('ServiceUnavailable', message);
    return peers.call(leader.address, 'request', { api: 'sql', request }, RELAY_TIMEOUT_MS).catch((cause) => {
      const code = cause instanceof NoResponseError ? 'RequestTimeout' : 'ServiceUnavailable';
      throw new DatabaseError(code, message, { cause });
    });
  };
  return {
    sql,
    handleGlobal: (request) => sql(serving().find(leaderOf) ?? serving()[0] ?? '', request),
    endpoints() {
      const leaders = serving().flatMap((name) => leaderOf(name) ?? []);
      const regions = leaders.map(({ region, endpoint, apiPorts: ports }) => {
        const host = new URL(endpoint).hostname;
        const facts = {
          host,
          ports,
          account: directory.state.id,
          region: givenRegionName(directory.state, region),
        };
        return {
          name: region,
          endpoint,
          apis: apiConnections({
            ...facts,
            key: publicKey(),
            isGlobal: false,
            requiresTls: needsTls(rules, host),
          }),
        };
      });
      return { ...(regions[0] && { endpoint: regions[0].endpoint, apis: regions[0].apis }), regions };
    },
    locate() {
      const nodes = directory.state.regions.flatMap(({ name }) => nodeOf(name) ?? []);
      const url = nodes[0] && new URL(nodes[0].endpoint);
      return {
        protocol: url?.protocol,
        global: url?.host ?? '',
        regions: new Map(nodes.map(({ region, endpoint }) => [region, new URL(endpoint).host])),
        apiHost: url?.hostname ?? '',
        apiPorts: nodes[0]?.apiPorts ?? {},
      };
    },
  };
}
