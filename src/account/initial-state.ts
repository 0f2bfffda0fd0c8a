import { assert } from '../base/index.ts';
import { ORIGIN_MAX } from '../causality/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { CLUSTER_VERSION, namesOfVersion } from './cluster-version.ts';
import { NO_FENCING } from './commands/fencing.ts';
import { CONSISTENCY_LEVELS, checkConsistencyPolicy } from './consistency-policy.ts';
import type { AccountState, Topology } from './state.ts';
import { wholeQuorum } from './topology/quorum.ts';
import { checkTopology } from './topology/topology.ts';

export interface AccountPlan {
  /** Must not be `localhost`: the official client ignores the region lists of an account with that id. */
  readonly id: string;
  /** A random, unguessable secret. */
  readonly tokenSecret: string;
  /** Names in failover-priority order, all different. */
  readonly regions: readonly string[];
  /** See `AccountState`. */
  readonly regionSpellings?: readonly string[];
  readonly multipleWriteRegions: boolean;
  readonly consistency: AccountState['consistency'];
  /** `auto` unless given. */
  readonly topology?: Topology;
  /** Off unless given. */
  readonly automaticFailover?: boolean;
}

/** Number 1 is reserved for the directory's own log, so that it could share a stream with data partitions. */
const FIRST_PARTITION = 2;

/**
 * The state of a new account.
 * @throws DatabaseError `BadRequest` if the plan is invalid.
 */
export function initialAccountState(plan: AccountPlan): AccountState {
  assert(CONSISTENCY_LEVELS.includes(plan.consistency.level), 'the consistency level is a known one');
  if (plan.id === '' || plan.id === 'localhost') {
    throw new DatabaseError('BadRequest', `An account cannot be called '${plan.id}'.`);
  }
  const { regions, regionSpellings = [] } = plan;
  if (regions.length === 0 || new Set(regions).size < regions.length || regions.length > ORIGIN_MAX) {
    throw new DatabaseError('BadRequest', 'An account needs at least one region, and each region only once.');
  }
  const records = regions.map((name, index) => ({ name, origin: index + 1, place: index }));
  return {
    revision: 0,
    id: plan.id,
    tokenSecret: plan.tokenSecret,
    features: namesOfVersion(CLUSTER_VERSION),
    epoch: 1,
    multipleWriteRegions: plan.multipleWriteRegions,
    // Bounds below the published minimum are the responsibility of the plan's author.
    consistency: checkConsistencyPolicy(plan.consistency, {
      regionCount: regions.length,
      multipleWriteRegions: plan.multipleWriteRegions,
      isUnsafe: true,
    }),
    quorum: wholeQuorum(records, 1),
    topology: checkTopology(plan.topology ?? { kind: 'auto' }, records),
    regions: records,
    foundingRegions: regions,
    ...(regionSpellings.length > 0 && { regionSpellings }),
    handover: null,
    fencing: NO_FENCING,
    automaticFailover: plan.automaticFailover ?? false,
    retiredOrigins: [],
    next: { database: 1, partition: FIRST_PARTITION, offer: 1, origin: regions.length + 1, script: 1 },
    databases: {},
    containers: {},
    offers: {},
    scripts: {},
  };
}
