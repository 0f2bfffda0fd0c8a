/** What a region sends to the region that decides a write, and what it gets back. */
import type { PartitionKey } from '../../resource/index.ts';
import type { ContainerPath, RequestContext, ResultHead } from '../messages.ts';
import type { PartitionScope } from '../model-operations.ts';
import type { OperationRequest } from '../operations.ts';
import type { WireError } from '../requests/wire-error.ts';
import type { Attempt, Verdict } from '../writes/draft.ts';

/** A container, or one of its logical partitions. */
export interface Place {
  readonly path: ContainerPath;
  readonly partitionKey?: PartitionKey | undefined;
}

/** All that determines which region decides a request. */
export interface Subject extends Place, Pick<RequestContext, 'isSerial' | 'isForwardable'> {
  /** The further logical partitions of a `transactMany`. */
  readonly others?: readonly Place[];
  /** See long-requests.ts. */
  readonly isLong?: boolean;
}

/** The writes that a region has in one partition. `rangeId` names the partition, never a merged range. */
export type Position = Pick<ResultHead, 'containerRid' | 'rangeId' | 'sessionToken'>;

/** The operations whose arguments are plain data, so that they travel whole. */
export type WholeName =
  | ('create' | 'upsert' | 'replace' | 'patch' | 'delete' | 'batch' | 'bulk' | 'deletePartitionKey')
  | ('execute' | 'deleteConflict' | 'scan' | 'readMany' | 'readRetry');

export interface ForwardedOperation {
  readonly kind: WholeName;
  readonly request: OperationRequest;
  readonly argument?: unknown;
  /** Writes of the sender that the operation must see. */
  readonly after?: readonly Position[];
  /** Of the sender's account state. */
  readonly revision: number;
  /** How much of its timeout the request has used: monotonic clocks differ between regions. */
  readonly elapsedMs?: number;
}

/** One run of a write's body; see writes/draft.ts. */
export interface ForwardedAttempt extends Pick<ForwardedOperation, 'revision' | 'elapsedMs'> {
  readonly kind: 'write';
  readonly scope: PartitionScope;
  readonly attempt: Attempt;
  /** Who sends it, and for how long a failure of this attempt holds the partition: see `PartitionHolds`. */
  readonly sender?: { readonly region: string; readonly holdMs: number };
}

export type AttemptAnswer = { readonly verdict: Verdict } | { readonly error: WireError };

/** A client's whole request, for the same API in the other region. */
export interface ForwardedRequest {
  readonly kind: 'request';
  readonly api: string;
  readonly message: unknown;
  /** The receiver refuses the request unless it decides for this. Absent: it continues an earlier one. */
  readonly subject: Subject | undefined;
  /** Writes of the sender that the request must see. */
  readonly after: readonly Position[];
  /** How long the receiver may wait for those. By default, the timeout of an operation. */
  readonly waitMs?: number;
  /** Writes of the sender that later requests may need. The receiver waits for them only briefly. */
  readonly expected?: readonly Position[];
  readonly revision: number;
}

export type DeciderQuestion = ForwardedOperation | ForwardedAttempt | ForwardedRequest;

export type Outcome = ({ readonly answer: unknown } | { readonly error: WireError }) & {
  /** Of the receiver's account state. */
  readonly revision?: number;
  /** What the decision rests on, unless the head of the answer or error tells. */
  readonly positions?: readonly Position[];
};

/** For each API of a shard, what answers the requests that other regions forward to it. */
export type RequestHandlers = Map<string, (request: ForwardedRequest) => Promise<Outcome>>;
