/** Runs the traversals of one request. */

import type { ContainerPath, LongRequest } from '../../../engine/index.ts';
import { keepsMost, scanByReads } from '../../../monitor/index.ts';
import {
  Admission,
  type ApiContext,
  checkStrictly,
  imitatesAzure,
  outcomeOfError,
  payComputation,
  policyAdditions,
  RequestSteps,
  refusesStrictly,
} from '../../protocol/index.ts';
import { fail, statusOfError } from '../errors.ts';
import { Graph } from '../graph/graph.ts';
import { GraphWriter } from '../graph/graph-writer.ts';
import type { HopCache } from '../graph/hop-cache.ts';
import type { Layout } from '../graph/layout.ts';
import type { Locks } from '../graph/locks.ts';
import { WriteConflict } from '../graph/read-set.ts';
import type { ScanScheduler } from '../graph/scan-scheduler.ts';
import { parseScript } from '../language/parser.ts';
import { traversalShape } from '../language/shape.ts';
import {
  type Argument,
  allCalls,
  type Call,
  type Traversal,
  unknownMethod,
  uses,
  WRITING,
} from '../language/syntax.ts';
import { Edge, type Element, type ValueMap } from '../language/values.ts';
import { LIMITS, SERVICE_LIMITS } from '../limits.ts';
import { Budget, type MemoryPool } from './budget.ts';
import { TraversalCompiler } from './compiler.ts';
import { type Batch, createFrame, drain, type Flow, type Run } from './flow.ts';
import { Profiler } from './profiler.ts';
import { SideEffects } from './side-effects.ts';
import { configureSource } from './source.ts';
import { checkServiceSupport } from './strict.ts';
import { faultOperationsOf, keysOf } from './subject.ts';
import { Traverser } from './traverser.ts';

const HOPS = /^(out|in|both)E?$/;
const START_STEPS = new Set(['V', 'E', 'addV', 'addE', 'inject', 'mergeV', 'mergeE', 'union']);

/** The graph that a client has signed in to. */
export interface Grant {
  readonly path: ContainerPath;
  readonly isReadOnly: boolean;
}

export interface Query {
  readonly gremlin: string | Traversal;
  readonly bindings?: ValueMap<Argument> | undefined;
  /** The vertices and edges among the arguments. They have only an id until `#attach` looks them up. */
  readonly references?: readonly Element[];
  /** Set for a statement that may use the steps which Azure lacks. */
  readonly isLenient?: boolean | undefined;
}

export interface Results {
  readonly flow: Flow;
  readonly layout: Layout;
  /** The elements among the results have only their ids and labels. */
  readonly omitsProperties: boolean;
}

/** Runs a request in its graph's home. False if that has become this region. */
type Forward = () => Promise<boolean>;

/** What the requests of a region share. */
interface Shared {
  readonly pool: MemoryPool;
  readonly scans: ScanScheduler;
  readonly locks: Locks;
  readonly hops: HopCache;
}

export class Execution {
  readonly budget: Budget;
  /** Whether the request has a step that changes the graph. */
  writes = false;
  /** The results that the client was sent so far. */
  returned = 0;
  /** Whether an injected fault may still strike. A request that starts over meets the rules only once. */
  takesFaults = false;
  /** An injected fault closes the connection in place of the responses. */
  isReplyLost = false;
  #statements: readonly Traversal[] = [];
  #path: Grant['path'] | undefined;
  readonly #context: ApiContext;
  readonly #scans: ScanScheduler;
  readonly #graphs: Graph[] = [];
  readonly #writers: GraphWriter[] = [];
  readonly #locks: Locks;
  readonly #hops: HopCache;
  readonly #steps: RequestSteps;
  /** The request units of earlier attempts. */
  #earlierCharge = 0;
  #unlist: (() => void) | undefined;
  #running: LongRequest | undefined;

  constructor(context: ApiContext, { pool, scans, locks, hops }: Shared) {
    this.#hops = hops;
    this.#locks = locks;
    this.#steps = new RequestSteps(
      context.runtime,
      Admission.of(context, (ms) => this.budget.noteWait(ms)),
    );
    this.#scans = scans;
    this.budget = new Budget(context.runtime, pool);
    this.#context = context;
  }

  /** Request units so far. */
  get charge(): number {
    return Math.max(this.#itemsCharge, this.budget.computed);
  }

  get #itemsCharge(): number {
    return this.#graphs.reduce((sum, { charge }) => sum + charge, this.#earlierCharge);
  }

  /**
   * Starts the request and returns its lazy results. It starts over after a write conflict, unless it has
   * written. Undefined if the request writes to a graph with another home, and `forward` has run it.
   */
  async start(query: Query, grant: Grant, forward?: Forward): Promise<Results | undefined> {
    const attempt = (): Promise<Results | undefined> => this.#attempt(query, grant, forward);
    let previous: WriteConflict | undefined;
    for (let attempts = 1; ; attempts++) {
      try {
        if (previous === undefined) return await attempt();
        // Requests that lost on the same element retry one at a time. Otherwise all but one would lose again.
        const keys = [previous.elementKey];
        return await this.#locks.hold({ purpose: 'repeat request', path: grant.path, keys }, attempt);
      } catch (error) {
        if (!(error instanceof WriteConflict) || this.#hasWritten || attempts === LIMITS.attempts)
          throw error;
        // A retry after a duplicate id helps only an upsert. A request is no upsert if it has read nothing,
        // or if it has met a duplicate twice in a row.
        if (error.code === 'Conflict' && (this.#itemsCharge === 0 || previous?.code === 'Conflict'))
          throw error;
        previous = error;
        this.budget.releaseAll();
        this.#earlierCharge = this.#itemsCharge;
        this.#graphs.length = 0;
        this.#writers.length = 0;
      }
    }
  }

  /** Pays for the finished request's computation, and reports its costs. */
  finish(failed: boolean, error?: unknown): void {
    const { slowLog, engine } = this.#context;
    this.#unlist?.();
    this.#running?.end();
    const durationMs = this.budget.elapsedMs;
    const path = this.#path;
    if (path === undefined || this.#statements.length === 0) return;
    const { charge } = this;
    payComputation(this.#context, path, charge - this.#itemsCharge);
    if (slowLog === undefined || (slowLog.costs === undefined && !slowLog.wants(durationMs))) return;
    const terms = this.#graphs.flatMap(({ filters }) => filters);
    const itemsRead = this.#graphs.reduce((sum, { examined }) => sum + examined, 0);
    const inVain = this.#graphs.reduce((sum, { scanned }) => sum + scanned, 0);
    const describe: Parameters<typeof slowLog.report>[1] = (isSlow) => ({
      api: 'gremlin',
      ...path,
      operation: 'traversal',
      shape: this.#shape,
      charge,
      itemsRead,
      itemsReturned: this.returned,
      failed,
      cancelled: this.budget.isCancelled,
      errorCode: failed ? statusOfError(error) : undefined,
      suggestedIndexes: isSlow
        ? policyAdditions(engine.resources.missingIndexes(path, { kind: 'and', terms }))
        : [],
    });
    slowLog.costs?.note(describe, {
      outcome: outcomeOfError(error),
      keys: keysOf(allCalls(this.#statements), this.#graphs[0]?.layout.keyNames ?? []),
      scan: scanByReads(inVain, this.returned),
      isUnselective: keepsMost(itemsRead, itemsRead - inVain),
      revision: engine.account.revision,
    });
    if (slowLog.wants(durationMs)) slowLog.report(durationMs, describe);
  }

  /** Lets an injected fault strike the request, which the report then counts like any other. */
  async #strike(statements: readonly Traversal[], grant: Grant): Promise<void> {
    const { layout, path } = this.#open(grant);
    const calls = allCalls(statements);
    this.takesFaults = false;
    this.#statements = statements;
    await this.#context.faults?.strike(this.#context, {
      api: 'gremlin',
      containers: [path],
      operations: faultOperationsOf(calls),
      keys: () => keysOf(calls, layout.keyNames),
      loseReply: () => {
        this.isReplyLost = true;
      },
    });
  }

  get #shape(): string {
    return this.#statements.map((statement) => traversalShape(statement)).join('; ');
  }

  get #hasWritten(): boolean {
    return this.#writers.some(({ hasWritten }) => hasWritten);
  }

  /** Compiles every statement, runs all but the last, and returns the lazy results of the last. */
  async #attempt(
    { gremlin, bindings, references = [], isLenient }: Query,
    grant: Grant,
    forward: Forward | undefined,
  ): Promise<Results | undefined> {
    const context = this.#context;
    const script = typeof gremlin === 'string' ? gremlin : undefined;
    const refuseIfStrict = (kind: 'malformed' | 'compile', reason: string): void => {
      if (refusesStrictly(this.#context, 'gremlin', reason, grant.path)) fail(kind, reason);
    };
    if (Buffer.byteLength(script ?? '') > SERVICE_LIMITS.scriptBytes)
      refuseIfStrict('malformed', `A script may have ${SERVICE_LIMITS.scriptBytes} bytes.`);
    // A script reads its bindings while it is parsed.
    if (script !== undefined && references.length > 0) await this.#attach(references, this.#open(grant));
    const nowMs = context.runtime.nowMs();
    const dialect = {
      datetimeMs: () => (refusesStrictly(context, 'gremlin', 'datetime()', grant.path) ? undefined : nowMs),
    };
    const statements = typeof gremlin === 'string' ? parseScript(gremlin, bindings, dialect) : [gremlin];
    const calls = allCalls(statements);
    this.writes = calls.some(({ name }) => WRITING.test(name));
    if (calls.length > SERVICE_LIMITS.steps)
      refuseIfStrict('compile', `A request may have ${SERVICE_LIMITS.steps} steps.`);
    if (calls.length > LIMITS.steps) fail('compile', `A request may have ${LIMITS.steps} steps.`);
    if (!isLenient)
      checkStrictly(this.#context, 'gremlin', grant.path, () => calls.forEach(checkServiceSupport));
    if (this.takesFaults && this.#context.faults?.isActive) await this.#strike(statements, grant);
    const { path } = grant;
    const mayWrite = this.writes && !grant.isReadOnly;
    // A move waits for a request that starts over, so that one is not held.
    const isLong = this.#running === undefined;
    if (mayWrite && context.forwarder?.isNeeded({ path, isLong })) {
      // The home reports the request, unless it does not answer.
      [this.#statements, this.#path] = [statements, path];
      const isForwarded = await forward?.();
      this.#statements = [];
      if (isForwarded) return undefined;
    }
    if (mayWrite) this.#running ??= context.forwarder?.longRequests.begin(path);
    if (script === undefined && references.length > 0) await this.#attach(references, this.#open(grant));
    const compiled = statements.map((statement) => this.#compile(statement.calls, grant, script));
    this.#statements = statements;
    this.#unlist ??= context.slowLog?.running.begin({
      startedMs: context.runtime.monotonicMs() - this.budget.elapsedMs,
      describe: () => ({ api: 'gremlin', ...path, operation: 'traversal', shape: this.#shape }),
      cancel: () => {
        this.budget.isCancelled = true;
      },
    });
    for (const { flow } of compiled.slice(0, -1)) await drain(flow);
    const last = compiled.at(-1) as Results;
    return this.writes ? { ...last, flow: await started(last.flow) } : last;
  }

  #open({ path }: Grant): Graph {
    const graph = new Graph(this.#context.engine, path, this.budget, this.#scans, this.#steps);
    this.#graphs.push(graph);
    this.#path = path;
    return graph;
  }

  async #attach(references: readonly Element[], graph: Graph): Promise<void> {
    for (const reference of references) {
      Object.assign(
        reference,
        (await graph.findOne(reference instanceof Edge, reference.id)) ?? { exists: false },
      );
      this.budget.reserve(reference.bytes);
    }
  }

  /** Whether to use the hop cache. `--strict` must charge every hop, as Azure does. */
  #mayCache(calls: readonly Call[]): boolean {
    if (this.writes || imitatesAzure(this.#context)) return false;
    return calls.some(({ name, args }) => HOPS.test(name) || uses(args, HOPS));
  }

  #compile(calls: readonly Call[], grant: Grant, script: string | undefined): Results {
    const { budget } = this;
    const graph = this.#open(grant);
    const writer = new GraphWriter(graph, this.#context, budget, this.#locks);
    this.#writers.push(writer);
    if (this.writes) graph.trackReads();
    const run: Run = {
      context: this.#context,
      graph,
      writer,
      locks: this.#locks,
      hasWritten: () => this.#hasWritten,
      budget,
      sideEffects: new SideEffects(),
      isScript: script !== undefined,
      seed: new Traverser(),
      isReadOnly: grant.isReadOnly,
      keepsBulk: true,
    };
    const steps = configureSource(run, calls);
    const first = steps[0] ?? fail('compile', 'The traversal has no steps.');
    if (!START_STEPS.has(first.name)) unknownMethod(first);
    const profiler = steps.at(-1)?.name === 'executionProfile' ? new Profiler(run) : undefined;
    if (profiler === undefined && this.#mayCache(steps)) graph.useCache(this.#hops);
    const operator = new TraversalCompiler(run).compile(profiler ? steps.slice(0, -1) : steps, {
      isRoot: true,
      profiler,
    });
    const flow = operator([[run.seed]], createFrame(run, [run.seed]));
    return {
      flow: profiler ? profile(flow, profiler, script ?? '') : flow,
      layout: graph.layout,
      omitsProperties: run.omitsProperties === true,
    };
  }
}

/**
 * Runs a flow up to its first batch, so that write conflicts arise while the request can still start over.
 */
async function started(flow: Flow): Promise<Flow> {
  if (!(Symbol.asyncIterator in flow)) return flow;
  const rest = flow[Symbol.asyncIterator]();
  return new Resumed(await rest.next(), rest);
}

class Resumed implements AsyncIterableIterator<Batch> {
  #first: IteratorResult<Batch> | undefined;
  readonly #rest: AsyncIterator<Batch>;

  constructor(first: IteratorResult<Batch>, rest: AsyncIterator<Batch>) {
    this.#first = first;
    this.#rest = rest;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Batch>> {
    const first = this.#first;
    this.#first = undefined;
    return first === undefined ? this.#rest.next() : Promise.resolve(first);
  }

  async return(): Promise<IteratorResult<Batch>> {
    await this.#rest.return?.();
    return { done: true, value: undefined };
  }
}

async function* profile(flow: Flow, profiler: Profiler, script: string): Flow {
  await drain(flow);
  yield [new Traverser().at(profiler.report(script))];
}
