/** The regions as drivers see them: each is a data center with one node, which holds all data. */

import { givenRegionName, servingRegions } from '../../../account/index.ts';
import type { Json, JsonObject } from '../../../base/index.ts';
import { imitatesAzure } from '../../protocol/index.ts';
import { releaseOf } from '../release.ts';
import type { Request } from '../request.ts';
import { uuidOfText } from '../schema/catalog.ts';
import type { StoredKeyspace } from '../schema/stored.ts';
import { SCALARS } from '../types/native.ts';
import { hashToken } from './ring.ts';

/**
 * Reported for a cluster's global port, whose number the serving node does not know. No driver connects to
 * it.
 */
const USUAL_PORT = 10350;

const addressOf = (host: string) => SCALARS.inet.parse(host.replace(/[[\]]/g, ''));

/**
 * The data center to report. Drivers ignore a node whose data center changes, so the global port reports the
 * same name after a failover.
 */
function localDataCenter({ session, node }: Request): string {
  const { account, region } = node.context.engine;
  return (session.isGlobal && account.foundingRegions[0]) || region;
}

/**
 * Whether the driver is shown all regions. Only the Java drivers always stay in one data center unless told
 * otherwise. By default gocql rotates among all nodes, and cqlsh among all nodes at its address, so they
 * would send writes to read-only regions. They send the same bytes as a driver with a local data center, so
 * the others have to ask, by their user name or by `--cassandra-peers`.
 */
function choosesDataCenter({ session, node }: Request): boolean {
  const { listsAllPeers = false } = node.context;
  return (
    listsAllPeers ||
    session.asksForRegions === true ||
    (!imitatesAzure(node.context) && /\bjava\b/i.test(session.driverName ?? ''))
  );
}

function nodeRecord({ node: { catalog, context } }: Request, region: string, address: string): JsonObject {
  return {
    data_center: givenRegionName(catalog.account, region),
    host_id: uuidOfText(`${catalog.account.id}/${region}`),
    rack: 'rack1',
    release_version: releaseOf(imitatesAzure(context)).version,
    rpc_address: address,
    schema_version: catalog.version,
    tokens: [String(hashToken(region))],
  };
}

export function localRecord(request: Request): JsonObject {
  const { engine } = request.node.context;
  const { cqlVersion, protocolVersion } = releaseOf(imitatesAzure(request.node.context));
  const address = addressOf(request.session.host) ?? '127.0.0.1';
  const port = request.session.port || USUAL_PORT;
  return {
    ...nodeRecord(request, localDataCenter(request), address),
    key: 'local',
    bootstrapped: 'COMPLETED',
    broadcast_address: address,
    broadcast_port: port,
    listen_address: address,
    listen_port: port,
    rpc_port: port,
    cluster_name: engine.account.id,
    cql_version: cqlVersion,
    native_protocol_version: String(protocolVersion),
    partitioner: 'org.apache.cassandra.dht.Murmur3Partitioner',
  };
}

/**
 * The rows of `system.peers` or `peers_v2`. A Java driver finds every other region in `peers_v2`. Other
 * drivers may connect to peers on the contact point's port, so they see only regions with that port on
 * another host.
 */
export function peerRecords(request: Request, table: 'peers' | 'peers_v2'): JsonObject[] {
  const { session, node } = request;
  const listsAll = table === 'peers_v2' && choosesDataCenter(request);
  const local = localDataCenter(request);
  return node.context.addresses(session).flatMap(({ name, host, port }) => {
    const peer = addressOf(host);
    const isListed = listsAll || (!session.isGlobal && port === session.port && host !== session.host);
    if (name === local || !isListed || peer === undefined) return [];
    const address = { peer, peer_port: port, native_address: peer, native_port: port };
    return [{ ...address, ...nodeRecord(request, name, peer) }];
  });
}

const listedNodes = (request: Request) => [localRecord(request), ...peerRecords(request, 'peers_v2')];

/** For each node's token, the addresses of the nodes that hold its range: all of them. */
export function rangeOwners(request: Request): { key: string; value: Json[] }[] {
  const nodes = listedNodes(request);
  const value = nodes.map((node) => node.rpc_address as string);
  return nodes.flatMap(({ tokens }) => (tokens as string[]).map((key) => ({ key, value })));
}

/**
 * The replication map to report, from which drivers compute a keyspace's replicas. For
 * NetworkTopologyStrategy it names the actual regions, whatever the user wrote. Java drivers get only those
 * in which they know a node, because they warn about any other.
 */
export function shownReplication({ replication }: StoredKeyspace, request: Request): JsonObject {
  const { class: strategy } = replication;
  if (!strategy?.endsWith('.NetworkTopologyStrategy')) return replication;
  const { account } = request.node.catalog;
  const regions = [localDataCenter(request), ...servingRegions(account).map(({ name }) => name)];
  const names = choosesDataCenter(request)
    ? listedNodes(request).map((node) => node.data_center)
    : regions.map((region) => givenRegionName(account, region));
  return { ...Object.fromEntries(names.map((name) => [name, '1'])), class: strategy };
}
