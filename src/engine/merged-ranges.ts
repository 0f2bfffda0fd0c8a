import {
  type ContainerRecord,
  type Directory,
  type ListedRange,
  mergeOf,
  type PartitionRecord,
  rangeById,
  rangeIdOf,
} from '../account/index.ts';
import { formatMergedToken, VersionVector, withoutLanes } from '../causality/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { PartitionHost } from '../partition/index.ts';
import { AnswerError } from './answer-error.ts';
import type { AnswerHead, RequestContext } from './engine.ts';
import type { LevelGate } from './level-gate.ts';
import { servingPartition } from './region-partitions.ts';
import { originsOf, sessionDemand } from './request-gate.ts';

export interface MergedRangesOptions {
  readonly directory: Pick<Directory, 'state'>;
  readonly host: Pick<PartitionHost, 'get'>;
  readonly gate: Pick<LevelGate, 'kind' | 'committedHere'>;
}

/** What an answer is translated with. */
interface Answering {
  readonly container: ContainerRecord;
  readonly head: AnswerHead;
  readonly request: RequestContext;
}

/**
 * Inside the engine, session tokens and the heads of answers speak of partitions; clients know ranges, which
 * may be several (decision 091). Here the one becomes the other, on the way in and on the way out.
 */
export class MergedRanges {
  readonly #options: MergedRangesOptions;

  constructor(options: MergedRangesOptions) {
    this.#options = options;
  }

  /** The request with a session token that speaks of partitions. */
  inward<R extends RequestContext>(request: R): R {
    if (request.sessionToken === undefined) return request;
    const sessionToken = withoutLanes(request.sessionToken);
    return sessionToken === request.sessionToken ? request : { ...request, sessionToken };
  }

  /**
   * The answer to what `inward` gave, by the account as it is now and not as it was then: a region that has
   * said that it has heard of a merge gives no more tokens from before.
   */
  outward<A extends AnswerHead>(head: A, request: RequestContext): A {
    const container = this.#options.directory.state.containers[head.containerRid];
    if (container?.merges === undefined) return head;
    const answering = { container, head, request };
    const tokens = new Set(head.sessionToken.split(',').flatMap((one) => this.#tokensFor(one, answering)));
    const translated = { ...head, sessionToken: [...tokens].join(',') };
    const [holder] = heirsOf(container, head.rangeId);
    if (holder?.listing === undefined) return translated;
    const { id, partitions } = rangeById(container, holder.listing.id);
    const lsn = partitions.reduce((sum, one) => sum + this.#positionOf(one, answering).total(), 0);
    return { ...translated, rangeId: id, lsn };
  }

  /** The same for a failure. */
  outwardFailure(error: unknown, request: RequestContext): unknown {
    if (!(error instanceof AnswerError)) return error;
    const head = this.outward(error.head, request);
    return head === error.head ? error : AnswerError.at(error, head);
  }

  /** What stands for the token of one partition, which may have been split since. */
  #tokensFor(token: string, answering: Answering): string[] {
    const { container } = answering;
    const heirs = heirsOf(container, token.slice(0, token.indexOf(':')));
    // Another region has answered, and heard of a split sooner.
    if (heirs.length === 0) return [token];
    return heirs.map((heir) => {
      const range = rangeById(container, rangeIdOf(heir));
      const isTouched = heir.listing !== undefined || mergeOf(container, range.id) !== undefined;
      return isTouched ? this.#tokenOf(range, answering) : token;
    });
  }

  #tokenOf(range: ListedRange, answering: Answering): string {
    const { state } = this.#options.directory;
    const { container } = answering;
    const merge = mergeOf(container, range.id);
    const parts = merge?.parents.flatMap((id) => rangeById(container, id).partitions) ?? range.partitions;
    const lanes = new Map(parts.map((one) => [one.id, this.#positionOf(one, answering)]));
    // Only a range that was never merged has the id of a partition.
    const own = lanes.get(range.id) ?? new VersionVector();
    const token = { epoch: state.epoch, lanesOf: merge?.id ?? range.id, own, lanes };
    return formatMergedToken(range.id, token, originsOf(state));
  }

  /**
   * Of a partition that the answer says nothing about, a token has to name all that the session can know: a
   * client that has one for a range sends those of its parents no more.
   */
  #positionOf(record: PartitionRecord, { head, request }: Answering): VersionVector {
    const answered = sessionDemand(record, head);
    if (answered !== undefined) return answered;
    const { host, gate } = this.#options;
    const position = knownOf(record, request);
    const partition = servingPartition(host, record);
    if (partition === undefined) return position;
    // Writes come without a token where one region has them all.
    const here = gate.kind === 'strong' ? gate.committedHere(partition.number) : partition.vector;
    if (here !== undefined) position.join(here);
    return position;
  }
}

/** The partition with this id, or those that have taken its place. */
function heirsOf({ partitions }: ContainerRecord, partitionId: string): PartitionRecord[] {
  return partitions.filter(({ id, parents }) => id === partitionId || parents.includes(partitionId));
}

/** Nothing when the token is not valid: the operation is done by now, and did not depend on it. */
function knownOf(record: PartitionRecord, request: RequestContext): VersionVector {
  try {
    return sessionDemand(record, request) ?? new VersionVector();
  } catch (error) {
    if (error instanceof DatabaseError) return new VersionVector();
    throw error;
  }
}
