import { CLUSTER_VERSION, namesOfVersion } from '../../account/index.ts';
import type { Origin } from '../../causality/index.ts';
import type { ApiPorts } from '../../deployment/index.ts';
import type { AccountNodeOptions } from '../account-node-options.ts';
import type { Shard } from '../shard.ts';
import type { Holdings, Member } from './member.ts';

const FEATURES = namesOfVersion(CLUSTER_VERSION);

/** The node's own ports, or those of its region's balancer where they differ. */
export function announcedPorts({ apiPorts, endpoints, shared }: AccountNodeOptions): ApiPorts {
  return { ...apiPorts, ...endpoints.find(({ name }) => name === shared.region)?.apiPorts };
}

/** What a node tells the others about itself. */
export function ownRecord(
  options: AccountNodeOptions,
  origin: Origin,
  shards: ReadonlyMap<number, Shard>,
  holdings: Holdings | undefined,
): Member {
  const { address, endpoints, logGroups, zone } = options;
  const { region } = options.shared;
  const leads = [...shards].flatMap(([shard, { term, outage, isResigning }]) => {
    const marks = { ...(outage && { outage }), ...(isResigning && { isResigning }) };
    return term === undefined ? [] : [{ origin, shard, term: term.leadership.term, ...marks }];
  });
  const balancer = endpoints.find(({ name }) => name === region);
  return {
    address,
    region,
    endpoint: balancer?.endpoint ?? '',
    apiPorts: announcedPorts(options),
    leads,
    ...(zone !== undefined && { zone }),
    ...(options.management.allowFaults && { allowsFaults: true }),
    ...(logGroups !== undefined && logGroups.size > 0 && { logGroups: [...logGroups.keys()] }),
    ...options.keyRecord?.(),
    features: FEATURES,
    holdings,
  };
}
