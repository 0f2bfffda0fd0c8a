/**
 * The internal interface of a region: resource operations as plain data. APIs decode requests into these
 * calls and encode the results; the engine is independent of wire formats.
 * Every operation rejects with DatabaseError for errors that the caller caused or must handle.
 */

import type { AccountState } from '../account/index.ts';
import type { JsonObject } from '../base/index.ts';
import type { PartitionKey } from '../resource/index.ts';
import type { AccessResources } from './catalog/access-resources.ts';
import type { Resources } from './catalog/resources-interface.ts';
import type { ScriptResources } from './catalog/script-resources.ts';
import type { KeyProposals } from './catalog/unique-key-proposal.ts';
import type { EngineItems } from './items-interface.ts';
import type { LongRequests } from './links/long-requests.ts';
import type { ForwardedRequest, Outcome, Place, Position, RequestHandlers } from './links/questions.ts';
import type { ContainerPath, ScriptExecution, ScriptResult } from './messages.ts';

/** Script management and stored procedure execution. */
export interface Scripts extends ScriptResources {
  /**
   * Runs a stored procedure as one transaction.
   *
   * @throws DatabaseError `BadRequest` if the procedure throws, `ScriptTimeout` if its own execution exceeds
   * the time limit.
   */
  execute(execution: ScriptExecution): Promise<ScriptResult>;
}

interface InShard {
  readonly path: ContainerPath;
  readonly shard: number;
}

/** What `RequestForwarder` needs of each shard. */
interface ShardForwarding {
  /** Sends the request to the shard's copy in `region`, or in this one. Rejects as `Forwarder.decide`. */
  forward(shard: InShard | Place, region: string, request: ForwardedRequest): Promise<Outcome>;
  positions(shard: InShard, places: readonly Place[]): Promise<Position[]>;
  /** Whether the shard has applied its part of the positions. It waits as `reachPositions` does. */
  reach(shard: InShard, positions: readonly Position[], waitMs?: number): Promise<boolean>;
}

/** The interface through which every API accesses one region. */
export interface Engine {
  readonly account: AccountState;
  /** Name of the region that this engine serves. */
  readonly region: string;
  readonly items: EngineItems;
  readonly resources: Resources;
  /** Absent from an engine that routes to shards. */
  readonly keyProposals?: KeyProposals;
  readonly forwarding: ShardForwarding;
  /** Where other regions' requests arrive. Absent from an engine that routes to shards. */
  readonly inbox?: {
    readonly handlers: RequestHandlers;
    readonly longRequests: LongRequests;
    readonly operationTimeoutMs: number;
    /** With `--strict` every write is local, as in Azure. */
    readonly isStrict: boolean;
    /** See `Forwarder.isLinked`. */
    readonly isLinked: (region: string) => boolean;
  };
  readonly scripts: Scripts;
  readonly access: AccessResources;
  readonly conflicts: Conflicts;
  /** Takes request units from a container's budgets, for work outside the engine. */
  readonly pay: (request: { readonly path: ContainerPath }, units: number) => Promise<void>;
}

/**
 * Conflicts as complete resources; `id` may be an entry's id or its rid. A request that names a partition key
 * finds only the entries of items with that key.
 */
export interface Conflicts {
  /**
   * In the order in which the losing writes were made. `withDetails` adds each entry's `details`. Hidden
   * older items are listed only `withHidden`, so that a program which empties the feed discards none.
   */
  list(path: ContainerPath, withDetails?: boolean, withHidden?: boolean): Promise<JsonObject[]>;
  /** @throws DatabaseError `NotFound`; `BadRequest` for a rid that several conflicts have. */
  read(path: ContainerPath, id: string, partitionKey?: PartitionKey): Promise<JsonObject>;
  /** Ends the conflict in every region. @throws DatabaseError as `read`. */
  delete(path: ContainerPath, id: string, partitionKey?: PartitionKey): Promise<void>;
  /** Whether a race for a unique value, or a retry, awaits its correction. */
  awaitsCorrection(path: ContainerPath): Promise<boolean>;
}
