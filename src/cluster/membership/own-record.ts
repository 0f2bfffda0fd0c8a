import { CLUSTER_VERSION, namesOfVersion } from '../../account/index.ts';
import type { Origin } from '../../causality/index.ts';
import type { AccountNodeOptions } from '../account-node-options.ts';
import type { Shard } from '../shard.ts';
import type { Holdings, Member } from './member.ts';

const FEATURES = namesOfVersion(CLUSTER_VERSION);

/** What a node tells the others about itself. */
export function ownRecord(
  options: AccountNodeOptions,
  origin: Origin,
  shards: ReadonlyMap<number, Shard>,
  holdings: Holdings | undefined,
): Member {
  const { address, apiPorts, endpoints, logGroups, zone } = options;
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
    apiPorts: { ...apiPorts, ...balancer?.apiPorts },
    leads,
    ...(zone !== undefined && { zone }),
    ...(options.management.allowFaults && { allowsFaults: true }),
    ...(logGroups !== undefined && logGroups.size > 0 && { logGroups: [...logGroups.keys()] }),
    ...options.keyRecord?.(),
    features: FEATURES,
    holdings,
  };
}
