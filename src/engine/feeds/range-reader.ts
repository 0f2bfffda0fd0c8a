/**
 * Runs a query on one *range step* of a page: a key range, and the partitions that hold it. The reader opens
 * their snapshots, executes the query, and closes them.
 *
 * A scan that runs out of time ends its page with a position. A sort or an aggregate may have no position
 * until it has read everything. If the request allows it (`maySuspend`), such work is suspended in memory
 * with its snapshots, and the client gets an empty page. Its next request resumes the work, which it finds by
 * a name in the continuation token.
 */

import { createHash } from 'node:crypto';
import type { Directory, PartitionRecord } from '../../account/index.ts';
import { stringifyWithLongs } from '../../base/index.ts';
import type { PartitionReader, SourceView } from '../../partition/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';
import type { QuerySource } from '../../scan/index.ts';
import type { ScriptRunner } from '../../script/index.ts';
import {
  CarryOvers,
  type CompiledQuery,
  type ExecuteOptions,
  executePage,
  type FunctionCaller,
  firstContinuation,
  type QueryEnvironment,
  type TracedPage,
  tracedPage,
} from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { headOf } from '../consistency/request-gate.ts';
import { type PricedPage, pricePage } from '../items/page-price.ts';
import type { OtherShards } from '../items-interface.ts';
import type { QueryRequest } from '../messages.ts';
import { LOOKUP_CHARGE, roundCharge } from '../requests/charge.ts';
import { indexingLimit } from '../requests/indexing-backlog.ts';
import { lateTurnOf, type Pace } from '../requests/pace.ts';
import { ResultError } from '../requests/result-error.ts';
import { ResumableWork, SUSPENDED } from '../requests/resumable-work.ts';
import { timedFunctionCaller } from '../scripts/function-caller.ts';
import type { CellView } from '../snapshot-protocol.ts';
import type { OpenTransactions } from '../transactions/open-transactions.ts';
import { narrower } from './feed-scope.ts';
import { billOtherShards, type OpenParts, openParts, type Part } from './feed-sources.ts';
import type { FeedStep } from './feed-token.ts';
import { cellViewOf, openLiveCells } from './live-cell-source.ts';
import { partitionGrouper } from './partition-groups.ts';
import { RemoteSource } from './remote-source.ts';
import type { SuspendedQueries } from './suspended-queries.ts';

export interface RangeReaderOptions {
  readonly runtime: Runtime;
  readonly directory: Directory;
  readonly otherShards?: OtherShards | undefined;
  readonly openSource: (partition: PartitionReader, view: SourceView) => Promise<QuerySource>;
  readonly transactions: Pick<OpenTransactions, 'get'>;
  readonly suspended: SuspendedReads;
  /** Upper bound of every operation, in milliseconds. */
  readonly operationTimeoutMs: number;
  /** Runs user-defined functions. */
  readonly runner: ScriptRunner;
}

export type SuspendedReads = SuspendedQueries<ResumableWork<RangePage>>;

export interface RangeRead {
  readonly handle: ContainerHandle;
  readonly step: FeedStep<PartitionRecord>;
  readonly parts: readonly Part[];
  readonly withUnindexed: boolean;
  readonly compiled: CompiledQuery;
  readonly request: QueryRequest;
  readonly environment: QueryEnvironment;
  readonly confine: EpkRange | undefined;
  /** The room that earlier steps have left on the page. */
  readonly room: Required<Pick<ExecuteOptions, 'itemCountMax' | 'bytesMax' | 'isBegun'>>;
  /** The reader names a query that turns out to be long. The name goes into the query's tokens. */
  readonly run: { name: string | undefined };
}

/** One step's part of a page. */
export interface RangePage extends TracedPage {
  /** The session token of each partition that another shard holds. */
  readonly remoteTokens: readonly string[];
  readonly chargedElsewhere: number;
  readonly price: PricedPage;
  readonly functionMs: number;
}

/** Above the share after which a scan ends its page, so that only work without a position is suspended. */
const SLICE_SHARE = 0.7;
/** Other shards release a snapshot that nobody has read for a whole timeout. */
const RENEWAL_SHARE = 0.25;
const NAME_LENGTH = 8;
const UNTRACED = { indexLookupMs: 0, documentLoadMs: 0, explanation: undefined };

export class RangeReader {
  readonly #options: RangeReaderOptions;
  readonly #carryOvers = new CarryOvers();

  constructor(options: RangeReaderOptions) {
    this.#options = options;
  }

  /** If the work is suspended, the page is empty and continues at the position where it began. */
  async read(range: RangeRead, pace: Pace): Promise<RangePage> {
    if (range.request.maySuspend !== true) return this.#execute(range, pace);
    const { suspended } = this.#options;
    const { compiled, request, environment, step, run, room } = range;
    const work =
      (run.name === undefined || step.inner === undefined ? undefined : suspended.take(keyOf(range))) ??
      new ResumableWork(pace, SLICE_SHARE, (own) => this.#execute(range, own));
    const outcome = await work.run(pace);
    if (outcome !== SUSPENDED) return outcome;
    const inner = step.inner ?? firstContinuation(compiled, request.spec.parameters, environment);
    // The next page has more room than this work was given.
    if (room.isBegun) await work.abandon();
    else {
      this.#name(run);
      suspended.keep(keyOf({ ...range, step: { ...step, inner } }), work);
    }
    const counts = { bytes: 0, retrievedCount: 0, retrievedBytes: 0, indexHits: 0 };
    const page = { rows: [], continuation: inner, ...counts };
    const price = { charge: LOOKUP_CHARGE };
    return { page, price, remoteTokens: [], chargedElsewhere: 0, functionMs: 0, ...UNTRACED };
  }

  #name(run: RangeRead['run']): string {
    run.name ??= this.#options.runtime.uuid().slice(0, NAME_LENGTH);
    return run.name;
  }

  #open(range: RangeRead, cells: CellView | undefined, pace: Pace): Promise<OpenParts> {
    const { openSource, otherShards, transactions } = this.#options;
    const { handle, step, parts, withUnindexed, request } = range;
    const { transaction } = request;
    // Suspended work keeps its snapshot. A repeated read could chase busy writers' new items for ever.
    const onIndexing = request.maySuspend ? undefined : indexingLimit(this.#options, pace);
    const lateTurn = lateTurnOf(pace);
    const open = (one: PartitionReader): Promise<QuerySource> => {
      if (transaction !== undefined) {
        const overlayNow = () => transactions.get(transaction).overlay(one);
        return openSource(one, { withUnindexed, onIndexing, lateTurn, overlayNow });
      }
      if (cells === undefined) return openSource(one, { withUnindexed, onIndexing, lateTurn });
      return openLiveCells(handle, one, cells, {
        open: (view) => openSource(one, { onIndexing, lateTurn, ...view }),
        turn: pace.turn,
      });
    };
    const scope = { handle, request, records: step.records, parts, withUnindexed, cells, transaction };
    return openParts(scope, open, otherShards);
  }

  async #execute(range: RangeRead, pace: Pace): Promise<RangePage> {
    const { runtime, directory } = this.#options;
    const { handle, step, parts, withUnindexed, compiled, request, environment, confine, room, run } = range;
    const { inner } = step;
    const epkRange = narrower(step, confine);
    // A listing shows the items as they are stored.
    const cells = withUnindexed ? undefined : cellViewOf(handle, compiled, runtime);
    const opened = await this.#open(range, cells, pace);
    const { source, remoteTokens } = opened;
    // An explanation lists the reads of one execution.
    const isParallel = remoteTokens.length > 0 && (request.metrics ?? 'times') === 'times';
    const stopRenewing = remoteTokens.length > 0 ? this.#renew(opened) : undefined;
    const waited = { ms: 0 };
    try {
      await pace.turn();
      const options: ExecuteOptions = {
        parameters: request.spec.parameters,
        resumeFilter: request.spec.resumeFilter,
        environment,
        source,
        indexer: source.indexer,
        isIndexApproximate: cells !== undefined,
        impliesOrder: cells === undefined,
        itemCountMax: room.itemCountMax,
        bytesMax: room.bytesMax,
        isBegun: room.isBegun,
        looksAhead: true,
        // A long scan yields to other requests.
        pause: pace.turn,
        onWork: pace.compute,
        isOverdue: pace.isOverdue,
        isLate: pace.isLate,
        carryOvers: this.#carryOvers,
        nowMs: () => runtime.nowMs(),
        runName: () => (pace.isOverdue() ? this.#name(run) : run.name),
        ...(isParallel && { groupPartitions: partitionGrouper({ runtime, handle, pace }, opened, epkRange) }),
        ...(compiled.callsFunctions ? { callFunctions: this.#functionCaller(handle, pace, waited) } : {}),
        ...(epkRange === undefined ? {} : { epkRange }),
        ...(inner === undefined ? {} : { continuation: inner }),
      };
      const detail = request.metrics;
      const { page, indexLookupMs, documentLoadMs, explanation } =
        detail === undefined
          ? { page: await executePage(compiled, options), ...UNTRACED }
          : await tracedPage(compiled, options, { nowMs: () => runtime.monotonicMs(), detail });
      const functionMs = waited.ms;
      const price = await pricePage({ handle, compiled, isListing: withUnindexed }, options, page);
      const chargedElsewhere = billOtherShards(opened, { charge: price.charge, ...page });
      return {
        page,
        price,
        indexLookupMs,
        documentLoadMs,
        explanation,
        remoteTokens,
        chargedElsewhere,
        functionMs,
      };
    } catch (error) {
      const [first] = parts;
      if (first === undefined) throw error;
      const { record, partition } = first;
      const charge = Math.max(LOOKUP_CHARGE, roundCharge(pace.compute(0)));
      throw ResultError.withHead(error, headOf(directory.state, handle, record, partition, charge));
    } finally {
      stopRenewing?.();
      await source.close();
    }
  }

  /** Keeps the snapshots of other shards open, including those that the query does not read at present. */
  #renew({ members }: OpenParts): Cancel {
    const { runtime, operationTimeoutMs } = this.#options;
    const later = (): Cancel =>
      runtime.after(operationTimeoutMs * RENEWAL_SHARE, () => {
        for (const { source } of members) if (source instanceof RemoteSource) source.renew();
        cancel = later();
      });
    let cancel = later();
    return () => cancel();
  }

  /** A call of user-defined functions gets the deadline of the request that is now waiting for it. */
  #functionCaller({ record }: ContainerHandle, pace: Pace, waited: { ms: number }): FunctionCaller {
    const { runtime } = this.#options;
    return async (calls) => {
      const startMs = runtime.monotonicMs();
      const values = await timedFunctionCaller(this.#options, record, pace.startMs(), pace.compute)(calls);
      waited.ms += runtime.monotonicMs() - startMs;
      return values;
    };
  }
}

/** A token binds neither the parameters nor the page size, but suspended work depends on all of these. */
function keyOf({ run, step, confine, withUnindexed, request, room }: RangeRead): string {
  const { spec, metrics, consistency } = request;
  const place = [step.records.map(({ number }) => number), narrower(step, confine), step.inner];
  const asked = [spec.query, withUnindexed, metrics, consistency, room.itemCountMax];
  const hash = createHash('sha256').update(JSON.stringify([place, asked]));
  hash.update(stringifyWithLongs([spec.parameters, spec.resumeFilter]));
  return `${run.name} ${hash.digest('base64')}`;
}
