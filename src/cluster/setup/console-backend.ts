/** What the console needs from a cluster's coordinator. */
import { type Directory, findRegion, servingRegions } from '../../account/index.ts';
import type { ManagementOptions } from '../../api/management/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type HttpRequest, NoResponseError } from '../../runtime/index.ts';
import { apiConnections, readConsoleFile } from '../../server/index.ts';
import { RELAY_TIMEOUT_MS } from '../client-router.ts';
import type { Members } from '../members.ts';
import type { Peers } from '../peers.ts';

/** Reaches each region, and names its endpoints, through the leader of its first shard. */
export function consoleOptions(
  { members, peers }: { readonly members: Members; readonly peers: Peers },
  directory: Directory,
): Pick<ManagementOptions, 'webConsole' | 'endpoints'> {
  const leaderOf = (region: string) => members.leaderOf(findRegion(directory.state, region)?.origin, 0);
  const sql = (region: string, request: HttpRequest) => {
    const leader = leaderOf(region);
    const message = `No node of the region '${region}' answers.`;
    if (leader === undefined) throw new DatabaseError('ServiceUnavailable', message);
    return peers.call(leader.address, 'request', { api: 'sql', request }, RELAY_TIMEOUT_MS).catch((cause) => {
      throw new DatabaseError(
        cause instanceof NoResponseError ? 'RequestTimeout' : 'ServiceUnavailable',
        message,
        { cause },
      );
    });
  };
  const endpoints = () => {
    const leaders = servingRegions(directory.state).flatMap(({ name }) => leaderOf(name) ?? []);
    const regions = leaders.map(({ region, endpoint, apiPorts: ports }) => {
      const facts = { host: new URL(endpoint).hostname, ports, account: directory.state.id, region };
      return { name: region, endpoint, apis: apiConnections({ ...facts, key: undefined, isGlobal: false }) };
    });
    return { ...(regions[0] && { endpoint: regions[0].endpoint, apis: regions[0].apis }), regions };
  };
  return { webConsole: { readFile: readConsoleFile, sql }, endpoints };
}
