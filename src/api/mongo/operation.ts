/**
 * The state that a command runs with: the region's `Services`, and its own `Operation`. The services that
 * themselves run operations are declared here as interfaces, and implemented in the folders above.
 */
import { findRegion } from '../../account/index.ts';
import { WorkBudget } from '../../base/index.ts';
import type { HybridTime } from '../../causality/index.ts';
import type {
  Body,
  Change,
  ContainerPath,
  Destination,
  Items,
  PartitionScope,
  Position,
  RequestContext,
  ResultHead,
  RetryKey,
} from '../../engine/index.ts';
import type { CooperativeScheduler } from '../../runtime/index.ts';
import { type ApiContext, refusesStrictly } from '../protocol/index.ts';
import type { Activity } from './activity.ts';
import {
  type Doc,
  MongoError,
  type ObjectId,
  parseCollation,
  type Timestamp,
  unsupported,
  type Value,
} from './bson/index.ts';
import type { Catalog } from './catalog/catalog.ts';
import type { Collection, Namespace } from './catalog/collection.ts';
import { namespaceOf } from './catalog/namespace.ts';
import type { Temporaries } from './catalog/temporaries.ts';
import type { Client } from './client.ts';
import { type Context, Evaluator, evaluateLet } from './expression/index.ts';
import { Fields } from './fields.ts';
import { Interruption, interrupted } from './interruption.ts';
import { ScriptCalls } from './javascript/script-calls.ts';
import type { RegionNodes } from './nodes/region-nodes.ts';
import type { Bookmark } from './query/bookmark.ts';
import { ReadWork } from './query/read-work.ts';
import {
  type ClusterClock,
  catalogTime,
  seenTimestampOf,
  timeOf,
  timestampOf,
} from './session/cluster-time.ts';
import type { CursorSource } from './session/cursor-source.ts';
import type { KeyTurns } from './session/key-turns.ts';
import type { NextAttempts } from './session/next-attempts.ts';
import type { Provisionals } from './session/provisionals.ts';
import type { AnsweringShards } from './session/snapshot-company.ts';
import type { SpanForecast } from './session/span-forecast.ts';
import type { DocumentPlace } from './session/transaction-errors.ts';
import type { Watermarks } from './session/watermarks.ts';
import { rolesOf } from './users/rights.ts';
import type { Monitors } from './wire/monitors.ts';
import type { Scram } from './wire/scram.ts';
import type { Topology } from './wire/topology.ts';

export const TIMEOUT_MS_DEFAULT = 60_000;
/** A retryable write must end well within the 30 minutes for which its first retry records are kept. */
const RETRYABLE_MS_MAX = 20 * 60_000;

/** What all connections to one region share. In a cluster, each node has its own. */
export interface Services extends Omit<ApiContext, 'nodes'> {
  /** Set where `engine` belongs to one command: the region's own. */
  readonly plainEngine?: ApiContext['engine'];
  readonly activity: Activity<Operation>;
  readonly capped: Trimmer;
  readonly catalog: Catalog;
  readonly clock: ClusterClock;
  readonly cursors: CursorTable;
  /** By session: its latest transaction, if that runs in another region. */
  readonly forwardedTransactions: Map<string, ForwardedTransaction>;
  readonly keyTurns: KeyTurns;
  readonly monitors: Monitors;
  readonly nextAttempts: NextAttempts;
  readonly nodes: RegionNodes;
  readonly temporaries: Temporaries;
  readonly provisionals: Provisionals;
  readonly sessions: SessionTable;
  readonly shards: AnsweringShards;
  readonly spans: SpanForecast;
  readonly scram: Scram;
  readonly topology: Topology;
  readonly watermarks: Watermarks;
  readonly scheduler: CooperativeScheduler;
  readonly startedMs: number;
  readonly connections: { current: number; totalCreated: number };
  readonly newObjectId: () => ObjectId;
}

/** See nodes/homes.ts. */
export interface ForwardedTransaction {
  readonly lsid: Value;
  readonly userId: string | undefined;
  /** As the other region knows the client. */
  readonly client: Client;
  readonly txnNumber: number;
  readonly startedMs: number;
  readonly to: Destination;
  isOpen: boolean;
  /** False while it has only read. */
  mayHaveWritten: boolean;
}

/** See capped/capped-trimmer.ts. */
export interface Trimmer {
  trim(services: Services, collection: Collection): Promise<void>;
  forgetDropped(services: Services): void;
}

/** See session/cursors.ts. */
export interface CursorTable {
  readonly size: number;
  /** Whether cursors leave this node as soon as they are idle. */
  readonly isMoving: boolean;
  has(id: bigint): boolean;
  open(operation: Operation, collection: string, source: CursorSource): Promise<Doc>;
  getMore(request: Operation): Promise<Doc>;
  kill(id: bigint, by?: Operation): boolean;
  expire(nowMs: number): void;
}

/** See session/sessions.ts. */
export interface SessionTable {
  /** Runs the commands that have the read concern `snapshot`, outside transactions. */
  readonly snapshots: { run(operation: Operation, command: Command): Promise<Doc> };
  run(operation: Operation, command: Command): Promise<Doc>;
  knows(id: string, txnNumber: number): boolean;
  /** The session's command runs in a home. Its client uses this region all the same. */
  noteForwarded(services: Services, id: string): void;
  holds(id: string, txnNumber: number): boolean;
  renew(by: Operation, lsids: readonly Doc[]): void;
  end(by: Operation, lsids?: readonly Doc[]): void;
  expire(nowMs: number): void;
}

/** A statement's effect on a document: the change, and the document after it. */
export type Modified = readonly [Change, Doc | undefined];
export type Modification = Body<Buffer | undefined, Modified>;

/** What a statement may do with its transaction; see session/transaction.ts. */
export interface OpenTransaction {
  noteRead(place: DocumentPlace): void;
  /** `known` spares the read: it is the row in the transaction's view, or `new` if there can be none. */
  modify(
    operation: Operation,
    place: DocumentPlace,
    modification: Modification,
    known?: Buffer | 'new',
  ): Promise<void>;
  commit(operation: Operation): Promise<void>;
  abort(): void;
}

/** An entry of the command table. */
export interface Command {
  /** `open` needs no authentication; `write` needs a read-write key. */
  readonly access: 'open' | 'read' | 'write';
  /** The command's own fields. `any` is for commands that check their fields themselves. */
  readonly fields?: readonly string[] | 'any';
  readonly isTransactional?: true;
  /** Whether a read-only region refuses the command under the read preference `primary`. */
  readonly followsReadPreference?: true;
  run(operation: Operation): Doc | Promise<Doc>;
}

export type Commands = Readonly<Record<string, Command>>;

/** See write/decided-commands.ts. */
interface Decided {
  readonly path: ContainerPath;
  readonly reason: string | undefined;
  readonly region: string;
  /** What each of the command's writes asks of the engine. */
  readonly context: RequestContext;
}

/** A write, and how far its partition's log reached when it was acknowledged. */
export interface WritePosition {
  readonly scope: PartitionScope;
  readonly head: Position & Pick<ResultHead, 'confirmedIn'>;
  /** The time of the write's last change event. */
  readonly time?: HybridTime | undefined;
}

/** One run of a command: its fields, timeout and charge. A cursor keeps the operation that opened it. */
export class Operation extends Fields {
  /** Replaced only in patient-operation.ts, and by a transaction. */
  services: Services;
  readonly client: Client;
  readonly database: string;
  readonly startedMs: number;
  /** `startedMs` on the monotonic clock. */
  readonly arrivedMs: number;
  /** Request units so far. */
  charge = 0;
  readonly work = new ReadWork();
  /** For a `getMore`: the operation that opened the cursor. */
  continued: Operation | undefined;
  /** Set if the scan of the command's cursor can go on at another node. */
  bookmark: Bookmark | undefined;
  /** Set if the command only reopens a cursor that comes from another node, with these unsent results. */
  moved: { readonly id: bigint; readonly sentCount: number; readonly documents: Buffer[] } | undefined;
  /** Whether the operation is a change stream or a tailable cursor, whose waiting is not slowness. */
  isAwaiting = false;
  /** What the read concern asks of the engine. */
  readContext: RequestContext | undefined;
  /** Whether the command may show only writes that a majority of the regions has. */
  readsMajority = false;
  /** For a forwarded command: writes of its client's region that have not arrived here yet. */
  lacking: readonly Position[] | undefined;
  /** Set if one region decides the command's writes. */
  decided: Decided | undefined;
  /** Set once `wtimeout` has ended the wait of a decided write. A takeover may cancel that write. */
  isUnconfirmed = false;
  /** For the first statement of a transaction: the collection whose decider it has come to. */
  anchor: ContainerPath | undefined;
  /** Its `opid` in the region that has forwarded it. */
  forwardedId: number | undefined;
  /** The command as it came from the wire, if it did. */
  payload: Buffer | undefined;
  transaction: OpenTransaction | undefined;
  /** Set in a transaction or a snapshot session: the state that the command reads. */
  snapshot: Pick<Items, 'scan' | 'readMany'> | undefined;
  /** For a retryable write: the results of its finished statements, by position. */
  completed: Map<number, unknown> | undefined;
  /** Set for a retryable write or a commit, whose writes then carry retry records. */
  retry: Omit<RetryKey, 'statement'> | undefined;
  /** For a retryable write: whether its session may just have come from another region. */
  mayHaveMoved = false;
  /** Distinguishes this attempt of a retryable write from other attempts; see `RetryRequest.claim`. */
  claim: number | undefined;
  /** The last write to each physical partition, including those of earlier attempts. */
  written = new Map<string, WritePosition>();
  /** An internal operation that works for a client's command shares that command's `Interruption`. */
  interruption = new Interruption();
  readonly budget: WorkBudget;
  readonly evaluator: Evaluator;
  #deadlineMs = 0;
  #scripts: ScriptCalls | undefined;
  #let: { readonly collation: string | undefined; readonly variables: Doc } | undefined;

  constructor(services: Services, client: Client, body: Doc) {
    super(body.keys().next().value ?? '', body);
    this.services = services;
    this.client = client;
    this.budget = new WorkBudget(services.scheduler, () => this.#checkRunning());
    this.evaluator = new Evaluator(this.budget);
    this.database = this.string('$db') ?? this.missing('$db');
    this.startedMs = services.runtime.nowMs();
    this.arrivedMs = services.runtime.monotonicMs();
    this.restartTimeout(this.arrivedMs);
  }

  /** The collection that the command's first field names. */
  get namespace(): Namespace {
    const container = this.value(this.name);
    if (typeof container === 'string' && container !== '') return namespaceOf(this.database, container);
    throw new MongoError('InvalidNamespace', `Invalid collection name for ${this.name}`);
  }

  /** Where the command reads documents. */
  get reads(): Pick<Items, 'scan' | 'readMany'> {
    return this.snapshot ?? this.services.engine.items;
  }

  restartTimeout(nowMs = this.services.runtime.monotonicMs()): void {
    this.#deadlineMs = nowMs + (this.count('maxTimeMS') || TIMEOUT_MS_DEFAULT);
  }

  /**
   * Restarts the default timeout, so that it ends only work that makes no progress. `maxTimeMS` is not
   * extended.
   */
  noteProgress(): void {
    if (!this.count('maxTimeMS')) this.restartTimeout();
  }

  /** The time until the command times out. */
  get remainingMs(): number {
    return Math.max(0, this.#deadlineMs - this.services.runtime.monotonicMs());
  }

  /** The origin of the region that serves the command. */
  get origin(): number {
    const { account, region } = this.services.engine;
    return findRegion(account, this.readContext?.servedBy ?? region)?.origin ?? 0;
  }

  /** The node's time, once it has passed the latest drop or rename, and the collection's last change. */
  timeAfter(collection: Collection | undefined): HybridTime {
    const { clock, engine } = this.services;
    clock.observe(catalogTime(Math.max(engine.account.lastNameEndMs ?? 0, collection?.changedMs ?? 0)));
    return clock.now;
  }

  /** Makes a write to the collection follow all that this node and its client have seen. */
  stamped<Scope extends PartitionScope>(collection: Collection, scope: Scope): Scope {
    const timestamp = seenTimestampOf(this);
    const seen = timestamp === undefined ? 0 : timeOf(timestamp);
    const afterTime = Math.max(this.timeAfter(collection), this.services.clock.isPlausible(seen) ? seen : 0);
    if (this.decided === undefined) return { afterTime, ...scope };
    // A command waits for its `wtimeout` only once.
    return {
      afterTime,
      ...this.decided.context,
      ...(this.isUnconfirmed && { majorityTimeoutMs: 0 }),
      ...scope,
    };
  }

  /** A timestamp that this node has not issued before. */
  readonly newTimestamp = (): Timestamp => timestampOf(this.services.clock.tick(), this.origin);

  /** Charges a write, counts it as progress, and notes its position for the write concern. */
  recordWrite(
    scope: PartitionScope,
    head: WritePosition['head'] & Pick<ResultHead, 'charge' | 'lastTime' | 'time'>,
  ): void {
    const { charge, containerRid, rangeId, sessionToken, lastTime, confirmedIn } = head;
    const key = containerRid + rangeId;
    // The events of a transaction share the time of its commit.
    const own = this.name === 'commitTransaction' ? (head.time ?? lastTime) : lastTime;
    const earlier = this.written.get(key)?.time;
    const time = own === undefined ? earlier : Math.max(own, earlier ?? 0);
    this.charge += charge;
    if (confirmedIn === 1) this.isUnconfirmed = true;
    this.written.set(key, { scope, head: { containerRid, rangeId, sessionToken, confirmedIn }, time });
    if (lastTime !== undefined) this.services.clock.observe(lastTime);
    this.noteStep();
  }

  /**
   * Counts a write, or a page of a long scan, as progress. A retryable write is extended only up to
   * RETRYABLE_MS_MAX.
   */
  noteStep(): void {
    const elapsedMs = this.services.runtime.monotonicMs() - this.arrivedMs;
    if (this.retry === undefined || elapsedMs < RETRYABLE_MS_MAX) this.noteProgress();
  }

  /** Yields to other clients if due, and enforces the timeout and `killOp`. */
  pause(): Promise<void> {
    return this.budget.turn();
  }

  #checkRunning(): void {
    if (this.interruption.isRequested) throw interrupted();
    if (this.services.runtime.monotonicMs() > this.#deadlineMs)
      throw new MongoError('MaxTimeMSExpired', 'operation exceeded time limit');
  }

  requireWriteAccess(): void {
    if (this.client.key?.isReadOnly)
      throw new MongoError('Unauthorized', `A read-only key is not authorized to execute ${this.name}`);
  }

  /** The evaluation context of the command, or of one of its statements. */
  contextFor(collection: Collection | undefined, statement: Fields = this): Context {
    const context: Context = {
      nowMs: this.bookmark?.start?.nowMs ?? this.startedMs,
      tally: this.work,
      evaluator: this.evaluator,
      scripts: (operator) => (this.#scripts ??= this.#openScripts(operator, collection)),
      random: () => this.services.runtime.random(),
      clusterTime: timestampOf(this.services.clock.now, 0),
      newTimestamp: this.newTimestamp,
      userRoles: () => rolesOf(this),
      collation: parseCollation(statement.document('collation') ?? collection?.collation),
      textFields: collection?.textIndex?.weights,
      textLanguage: collection?.textIndex?.spec.get('default_language'),
      textOverride: collection?.textIndex?.spec.get('language_override'),
    };
    if (this.document('let') === undefined) return context;
    const collation = context.collation?.name;
    const isKnown = this.#let !== undefined && this.#let.collation === collation;
    if (!isKnown) this.#let = { collation, variables: evaluateLet(this.document('let'), context) };
    return { ...context, variables: this.#let?.variables };
  }

  #openScripts(operator: string, collection: Collection | undefined): ScriptCalls {
    const { runner, runtime } = this.services;
    if (runner === undefined) throw unsupported(operator);
    const reason = `The operator ${operator} is not supported by Azure`;
    if (refusesStrictly(this.services, 'mongo', reason, collection?.path))
      throw new MongoError('CommandNotSupported', `${reason}, so --strict refuses it`);
    const onWork = (units: number): void => {
      this.work.computed += units;
    };
    return new ScriptCalls({ runner, runtime, onWork, remainingMs: () => this.remainingMs });
  }

  /** Evaluates `let` in slices, so that `contextFor` need not. An error is left to that. */
  async prepareVariables(): Promise<void> {
    const collection = this.services.catalog.findAny({
      database: this.database,
      container: String(this.value(this.name)),
    });
    await this.evaluator.run((own) => {
      try {
        this.contextFor(own);
      } catch (error) {
        if (!(error instanceof MongoError)) throw error;
      }
    }, collection);
  }
}
