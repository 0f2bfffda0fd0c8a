import type { ApiPorts } from '../deployment/index.ts';
import type { Log } from '../log/index.ts';
import type { ManagementFlags } from './control/account-term.ts';
import type { CoordinatorLinkOptions } from './coordinator-link.ts';
import type { LogGroups } from './logs/log-groups.ts';
import type { BalancedEndpoint, Member } from './membership/member.ts';
import type { ShardOptions, SharedRegionOptions } from './shard-options.ts';

export interface AccountNodeOptions
  extends LogGroups,
    Pick<ShardOptions, 'openStore' | 'dropStore' | 'onFatal' | 'memory' | 'supervision' | 'witness'>,
    Pick<CoordinatorLinkOptions, 'coordinator' | 'onRoster'> {
  /** Its `network` carries this account's services between nodes. */
  readonly shared: Omit<SharedRegionOptions, 'endpoints' | 'regionsInProcess'>;
  /** The `host:port` at which other nodes reach this one. */
  readonly address: string;
  /** The node's fault domain. */
  readonly zone?: string | undefined;
  /** Set for a tenant: the prefix of its streams' names. A tenant's failure does not end the process. */
  readonly streamPrefix?: string;
  /** The regions' endpoints in the node's credentials file. */
  readonly endpoints: readonly BalancedEndpoint[];
  readonly apiPorts: ApiPorts;
  /** The node's folder, and its own log, with copies of the account and of the list of nodes. */
  readonly data: string;
  readonly log: Log;
  readonly logHealthOf?: (group: string) => SharedRegionOptions['logHealth'];
  readonly management: ManagementFlags;
  /** Whether the account may gain shards while it runs. */
  readonly canGrow?: boolean;
  /** For the node's record. */
  readonly keyRecord?: () => Pick<Member, 'encryption'>;
  /** Called when a leader has changed. */
  readonly onRouteChange?: () => void;
}
