/** The operations that only the shard of a container can serve. */

import { assert, type JsonObject } from '../../base/index.ts';
import type { ContainerModel, EpkRange, ModelUniqueKey, PartitionKey } from '../../resource/index.ts';
import type { Engine } from '../engine.ts';
import type { Items } from '../items-interface.ts';
import type {
  BatchRequest,
  BulkRequest,
  ContainerPath,
  RequestContext,
  ScriptExecution,
} from '../messages.ts';
import type { PartitionScope, ReadManyRequest } from '../model-operations.ts';
import { demandFit } from '../requests/message-size.ts';
import { encodeError, type WireError, withErrors } from '../requests/wire-error.ts';
import { type Attempt, type Replayed, type Verdict, verdictOf } from '../writes/draft.ts';

/** The first argument of every operation. */
export interface Addressed extends RequestContext {
  readonly path: ContainerPath;
  readonly partitionKey?: PartitionKey | undefined;
  readonly rangeId?: string;
  readonly epkRange?: EpkRange;
  /** Overrides the shard that the key or the range points to. */
  readonly shard?: number;
}

/** Arguments and results are plain data, except for the work of `attempt`, which stays within a process. */
export function shardOperations({
  items,
  scripts,
  resources,
  conflicts,
  keyProposals,
  pay,
  forwarding,
}: Engine) {
  assert(keyProposals !== undefined, 'a shard serves calls with its own engine');
  return {
    ...(items as Items),
    ...forwarding,
    pay,
    async readMany(request: ReadManyRequest) {
      const result = await items.readMany(request);
      demandFit(result.rows);
      return result;
    },
    usage: ({ path }: Addressed, rangeId?: string) => resources.usage(path, rangeId),
    indexFigures: ({ path }: Addressed) => resources.indexFigures(path),
    async listConflicts({ path }: Addressed, withDetails?: boolean, withHidden?: boolean) {
      const rows = await conflicts.list(path, withDetails, withHidden);
      demandFit(rows.map((row) => JSON.stringify(row)));
      return rows;
    },
    awaitsCorrection: ({ path }: Addressed) => conflicts.awaitsCorrection(path),
    readConflict: ({ path }: Addressed, id: string, key?: PartitionKey) => conflicts.read(path, id, key),
    deleteConflict: ({ path }: Addressed, id: string, key?: PartitionKey) => conflicts.delete(path, id, key),
    execute: (execution: ScriptExecution) => scripts.execute(execution),
    replay: (scope: PartitionScope, attempt: Attempt) => verdictToSend(items.replay(scope, attempt)),
    replaceContainer: ({ path }: Addressed, body: JsonObject, ifMatch?: string, model?: ContainerModel) =>
      resources.replaceContainer(path, body, ifMatch, model),
    proposeKeys: ({ path }: Addressed, id: string, keys: readonly ModelUniqueKey[]) =>
      keyProposals.propose(path, id, keys),
    renewKeys: (_: Addressed, id: string) => keyProposals.renew(id),
    withdrawKeys: (_: Addressed, id: string) => keyProposals.withdraw(id),
    batch: async (request: BatchRequest) => withErrors(await items.batch(request), encodeError),
    bulk: async (request: BulkRequest) => withErrors(await items.bulk(request), encodeError),
  };
}

/** @throws DatabaseError `RequestEntityTooLarge` if the corrections do not fit one message. */
export async function verdictToSend(replaying: Promise<Replayed>): Promise<Verdict> {
  const verdict = await verdictOf(replaying);
  demandFit([...verdict.corrections.values()].map(({ item }) => item?.body));
  return verdict;
}

export type ShardOperations = ReturnType<typeof shardOperations>;
export type OperationName = keyof ShardOperations;

export interface ShardCall {
  readonly shard: number;
  /**
   * Only shards call `copy`, by which a move's target reads from its source, `shares`, which divides
   * budgets, `loads`, for the balancer, and `parts`, which asks about the parts of a commit across shards.
   */
  readonly name: OperationName | 'copy' | 'shares' | 'loads' | 'parts';
  readonly request: Addressed;
  readonly rest: readonly unknown[];
  /** How much of its timeout the request has used: monotonic clocks differ between processes. */
  readonly elapsedMs: number;
  /** The revision of the account state by which the call was routed. */
  readonly revision: number;
}

export type ShardOutcome =
  | { readonly result: unknown; readonly revision: number }
  | { readonly error: WireError }
  /** The shard was not reached, so the call had no effect. */
  | 'unreached'
  /** The call may have had its effect. */
  | 'unknown';

/** How calls reach the leaders of shards. */
export interface ShardTransport {
  /** Whether this process leads the region's copy of the shard. */
  isLocal(region: string, shard: number): boolean;
  /** Never rejects. */
  send(region: string, call: ShardCall): Promise<ShardOutcome>;
}
