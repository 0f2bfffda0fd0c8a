/**
 * Translates session tokens between the ranges that clients see and the partitions that the engine has.
 *
 * A session token says, for each range, which writes a client has seen: as a version vector, the highest
 * counter of each region (*origin*). Merging two ranges moves no data. Their partitions remain, each with its
 * own counters, and are only listed as one range (decision 091). So one vector cannot describe a merged
 * range, and its token carries one for each partition: a *token lane*.
 *
 * `inward` turns a request's lanes into tokens of partitions. `outward` turns the result's tokens into lanes.
 */
import {
  type ContainerRecord,
  type Directory,
  formerRangesOf,
  type ListedRange,
  mergeOf,
  type PartitionRecord,
  rangeById,
  rangeIdOf,
  writesUpTo,
} from '../../account/index.ts';
import {
  excessLsns,
  formatMergedToken,
  tokenVersion,
  VersionVector,
  withoutEarlierGenerations,
  withoutLanes,
} from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionHost } from '../../partition/index.ts';
import { servingPartition } from '../catalog/region-partitions.ts';
import { hasOneWriter } from '../change-feed/lsn-etag.ts';
import type { LevelGate } from '../consistency/level-gate.ts';
import { generationOf, originsOf, sessionDemand, sessionTokenOf } from '../consistency/request-gate.ts';
import type { BatchRequest, RequestContext, ResultHead } from '../messages.ts';
import { ResultError } from '../requests/result-error.ts';
import { imitatesAzure, type StrictContext } from '../strict-refusals.ts';

export interface MergedRangesOptions {
  readonly directory: Pick<Directory, 'state' | 'findContainer'>;
  readonly host: Pick<PartitionHost, 'get'>;
  readonly gate: Pick<LevelGate, 'kind' | 'committedHere'>;
  readonly strictness: StrictContext;
}

/** The inputs and the cache for translating one result's session token. */
interface TokenTranslation {
  readonly container: ContainerRecord;
  /** The tokens of the result. */
  readonly answered: Tokens;
  /** The tokens of the request. */
  readonly known: Tokens;
  /** The position that the new token gives each partition, by partition id. */
  readonly positions: Map<string, VersionVector>;
}

type Request = RequestContext & Pick<BatchRequest, 'path'> & Partial<Pick<BatchRequest, 'operations'>>;

/** The tokens of a header by range id, so that each of many partitions need not search all of them. */
type Tokens = ReadonlyMap<string, string>;

export class MergedRanges {
  readonly #options: MergedRangesOptions;

  constructor(options: MergedRangesOptions) {
    this.#options = options;
  }

  /**
   * The request with a session token that names partitions, and without the tokens of earlier containers of
   * its name.
   */
  inward<R extends Request>(request: R, isRead = false): R {
    if (request.sessionToken === undefined) return request;
    const container = this.#options.directory.findContainer(request.path.database, request.path.container);
    const generation = container === undefined ? 0 : generationOf(container);
    const given = withoutEarlierGenerations(request.sessionToken, generation);
    const current = withoutLanes(given);
    let sessionToken = container?.merges === undefined ? current : this.#withLostWrites(container, current);
    if (container !== undefined && imitatesAzure(this.#options.strictness) && (isRead || hasRead(request)))
      sessionToken = [sessionToken, ...this.#globalDemands(container, given)].join(',');
    return sessionToken === request.sessionToken ? request : { ...request, sessionToken };
  }

  /**
   * Tokens for the writes up to each global LSN, which tests raise to provoke 404/1002. That number names
   * certain writes only with one write region, and in a range that has never merged.
   */
  #globalDemands(container: ContainerRecord, header: string): string[] {
    const { state } = this.#options.directory;
    if (!hasOneWriter(state)) return [];
    return [...excessLsns(header)].flatMap(([rangeId, lsn]) =>
      descendantsOf(container, rangeId)
        .filter(({ id, listing }) => listing === undefined && mergeOf(container, id) === undefined)
        .map((record) => sessionTokenOf(state, container, record.id, writesUpTo(state, record, lsn))),
    );
  }

  /**
   * Makes a token fail if it names a lost write. A client folds the tokens of merged ranges into one, with
   * the highest counter of each origin. Some partition of the range has each such write, unless it was lost.
   * If none has it, the write is demanded of all of them, so each refuses the token.
   */
  #withLostWrites(container: ContainerRecord, header: string): string {
    const merged = container.partitions.filter(({ listing }) => listing !== undefined);
    const tokens = tokensIn(header);
    const folded = merged.filter((record) => tokens.has(rangeIdOf(record)));
    if (folded.length === 0) return header;
    const held = new VersionVector();
    for (const record of merged) {
      const partition = servingPartition(this.#options.host, record);
      // The partition that had the write may be in another shard.
      if (partition === undefined && folded.some((one) => sharedRange(one, record))) return header;
      held.join(partition?.vector ?? held);
      held.join(demandOn(record, tokens) ?? held);
    }
    const demands = folded.flatMap((record) => {
      const named = demandOn({ ...record, id: rangeIdOf(record), parents: [] }, tokens);
      const lost = [...(named?.entries() ?? [])].filter(([origin, n]) => n > held.get(origin));
      return lost.map(([origin, n]) => `${record.id}:0#0#${origin}=${n}`);
    });
    return [header, ...demands].join(',');
  }

  /**
   * Translates the result of a request that went through `inward`. It uses the current account state: once a
   * region has acknowledged a merge, it must issue no more tokens in the earlier form.
   */
  outward<A extends ResultHead>(head: A, request: RequestContext): A {
    const container = this.#options.directory.state.containers[head.containerRid];
    if (container?.merges === undefined) return head;
    const [answered, known] = [tokensIn(head.sessionToken), tokensIn(request.sessionToken ?? '')];
    const answering = { container, answered, known, positions: new Map() };
    const tokens = new Set([...answered].flatMap(([id, token]) => this.#tokensFor(id, token, answering)));
    const translated = { ...head, sessionToken: [...tokens].join(',') };
    const [holder] = descendantsOf(container, head.rangeId);
    if (holder?.listing === undefined) return translated;
    const { id, partitions } = rangeById(container, holder.listing.id);
    const lsn = partitions.reduce((sum, one) => sum + this.#positionOf(one, answering).total(), 0);
    return { ...translated, rangeId: id, lsn };
  }

  /** Like `outward`, for an error. */
  outwardFailure(error: unknown, request: RequestContext): unknown {
    if (!(error instanceof ResultError)) return error;
    const head = this.outward(error.head, request);
    return head === error.head ? error : ResultError.at(error, head);
  }

  /** The client's tokens for the token of one partition, which may have been split since. */
  #tokensFor(partitionId: string, token: string, answering: TokenTranslation): string[] {
    const { container } = answering;
    const descendants = descendantsOf(container, partitionId);
    // Another region served the request, and knows of a split that this one does not.
    if (descendants.length === 0) return [token];
    return descendants.map((descendant) => {
      const range = rangeById(container, rangeIdOf(descendant));
      const isTouched = descendant.listing !== undefined || mergeOf(container, range.id) !== undefined;
      return isTouched ? this.#tokenOf(range, answering) : token;
    });
  }

  #tokenOf(range: ListedRange, answering: TokenTranslation): string {
    const { state } = this.#options.directory;
    const { container } = answering;
    const merge = mergeOf(container, range.id);
    const parts = merge?.parents.flatMap((id) => rangeById(container, id).partitions) ?? range.partitions;
    const lanes = new Map(parts.map((one) => [one.id, this.#positionOf(one, answering)]));
    // Only a range that was never merged has the id of a partition.
    const own = lanes.get(range.id) ?? new VersionVector();
    const epoch = tokenVersion(generationOf(container), state.epoch);
    const token = { epoch, lanesOf: merge?.id ?? range.id, own, lanes };
    return formatMergedToken(range.id, token, originsOf(state));
  }

  #positionOf(record: PartitionRecord, answering: TokenTranslation): VersionVector {
    const { answered, known, positions } = answering;
    const position = positions.get(record.id) ?? demandOn(record, answered) ?? this.#mostKnown(record, known);
    positions.set(record.id, position);
    return position;
  }

  /**
   * The position of a partition that the result does not mention. It must cover all that the session may have
   * seen, because a client with a token for a merged range stops sending those of its parents.
   */
  #mostKnown(record: PartitionRecord, known: Tokens): VersionVector {
    const { host, gate } = this.#options;
    const position = demandOn(record, known) ?? new VersionVector();
    const partition = servingPartition(host, record);
    if (partition === undefined) return position;
    // With a single write region, clients send no token with writes, so include all that this region has.
    const here = gate.kind === 'strong' ? gate.committedHere(partition.number) : partition.vector;
    if (here !== undefined) position.join(here);
    return position;
  }
}

/** Whether the request is a batch with a read. */
function hasRead({ operations = [] }: Request): boolean {
  return operations.some(({ kind }) => kind === 'read');
}

/** The partition with this id, or its descendants. */
function descendantsOf({ partitions }: ContainerRecord, partitionId: string): PartitionRecord[] {
  return partitions.filter(({ id, parents }) => id === partitionId || parents.includes(partitionId));
}

/** Whether two partitions are or were parts of one range. */
function sharedRange(one: PartitionRecord, other: PartitionRecord): boolean {
  const ids = [rangeIdOf(other), ...formerRangesOf(other)];
  return [rangeIdOf(one), ...formerRangesOf(one)].some((id) => ids.includes(id));
}

function tokensIn(header: string): Tokens {
  const tokens = new Map<string, string>();
  for (const token of header.split(',')) {
    const id = token.slice(0, token.indexOf(':')).trim();
    const before = tokens.get(id);
    tokens.set(id, before === undefined ? token : `${before},${token}`);
  }
  return tokens;
}

/** Undefined also for an invalid token: the operation has finished by now, and did not depend on it. */
function demandOn(record: PartitionRecord, tokens: Tokens): VersionVector | undefined {
  const sessionToken = [record.id, ...record.parents].flatMap((id) => tokens.get(id) ?? []).join(',');
  try {
    return sessionDemand(record, { sessionToken });
  } catch (error) {
    if (error instanceof DatabaseError) return undefined;
    throw error;
  }
}
