import { createHash } from 'node:crypto';
import { finish, type Steps, WeightedCache, WorkBudget } from '../../base/index.ts';
import { type Cancel, CooperativeScheduler } from '../../runtime/index.ts';
import { Admission, type ApiContext, checkStrictly, imitatesAzure, RequestSteps } from '../protocol/index.ts';
import { parseCql } from './cql/parse.ts';
import { CqlError, refuse } from './errors.ts';
import { compilePlan, type Plan } from './plan/plan.ts';
import { checkStrictStatement } from './plan/strict.ts';
import type { Clock, Node, QueryOptions, Request, Session } from './request.ts';
import { Sweeper } from './rows/sweeper.ts';
import { Catalog, type SchemaChange } from './schema/catalog.ts';

interface Prepared {
  readonly text: string;
  readonly keyspace: string | undefined;
  plan: Plan;
  /** The schema version that the plan was compiled for. */
  version: string;
}

/** What another region needs to prepare a statement. `id` has one character for each byte. */
export interface PreparedSource extends Pick<Prepared, 'text' | 'keyspace'> {
  readonly id: string;
}

type SchemaListener = (change: SchemaChange) => void;

/** Limits of the cache of prepared statements, in characters of text. Each entry also counts `plan` more. */
const PREPARED_WEIGHT = { total: 4 << 20, plan: 400, textMax: 1 << 20 };
/** The work for a row grows with its statement's selectors and restrictions, for which the text stands. */
const ROW_WORK = { base: 1_000, perCharacter: 10 };
const OWN_SESSION: Session = {
  host: '',
  port: 0,
  isGlobal: false,
  keyspace: undefined,
  isReadOnly: false,
  isClosed: false,
};
const SCHEMA_POLL_MS = 250;

/** What the connections of one region share: the schema, prepared statements and the clock. */
export class CqlNode implements Node, Clock {
  readonly context: ApiContext;
  readonly sweeps: Sweeper;
  readonly #scheduler: CooperativeScheduler;
  readonly #prepared = new WeightedCache<string, Prepared>(PREPARED_WEIGHT.total);
  readonly #listeners = new Set<SchemaListener>();
  #catalog: Catalog;
  readonly #clock: { lastTick: number };
  #cancelPoll: Cancel | undefined;

  /** The node shares the clock and the sweeps of `sibling`. */
  constructor(context: ApiContext, sibling?: CqlNode) {
    this.#clock = sibling === undefined ? { lastTick: 0 } : sibling.#clock;
    this.context = context;
    this.#scheduler = new CooperativeScheduler(context.runtime);
    this.sweeps = sibling?.sweeps ?? new Sweeper(this, () => this.request({}, OWN_SESSION, {}, []));
    this.#catalog = new Catalog(context.engine.account, imitatesAzure(context));
  }

  get catalog(): Catalog {
    this.#refresh();
    return this.#catalog;
  }

  #refresh(): void {
    const earlier = this.#catalog;
    if (earlier.account === this.context.engine.account) return;
    this.#catalog = new Catalog(this.context.engine.account, imitatesAzure(this.context));
    if (this.#catalog.version === earlier.version) return;
    for (const change of this.#catalog.changesSince(earlier.outline))
      for (const listener of this.#listeners) listener(change);
  }

  /** Calls `listener` for each schema change, whichever region made it. */
  subscribe(listener: SchemaListener): Cancel {
    if (this.#listeners.size === 0) this.#poll();
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size === 0) this.close();
    };
  }

  #poll(): void {
    this.#cancelPoll = this.context.runtime.after(SCHEMA_POLL_MS, () => this.#poll());
    this.#refresh();
  }

  close(): void {
    this.#cancelPoll?.();
  }

  tick(): number {
    this.#clock.lastTick = Math.max(
      this.#clock.lastTick + 1,
      Math.floor(this.context.runtime.nowMs() * 1000),
    );
    return this.#clock.lastTick;
  }

  /** Another process has ticked this far for one of this node's requests. */
  noteTick(tick: number): void {
    this.#clock.lastTick = Math.max(this.#clock.lastTick, tick);
  }

  /** Runs work that precedes a request's own budget. Short work gives no promise. */
  inTurns<T>(steps: Steps<T>): T | Promise<T> {
    return new WorkBudget(this.#scheduler).finish(steps);
  }

  *compile(text: string, keyspace: string | undefined, isLenient = false): Steps<Plan> {
    const statement = yield* parseCql(text);
    const { catalog } = this;
    let plan = yield* compilePlan(statement, catalog, keyspace);
    // The schema may have changed between two steps.
    if (this.catalog.version !== catalog.version)
      plan = finish(compilePlan(statement, this.catalog, keyspace));
    if (!isLenient)
      checkStrictly(this.context, 'cassandra', plan.table?.path, () =>
        checkStrictStatement(statement, plan.table),
      );
    plan.source = { kind: statement.kind, text };
    return plan;
  }

  /** Compiles and caches a statement. Its id is a hash of keyspace and text, so all regions agree on it. */
  *prepare(text: string, keyspace: string | undefined): Steps<{ id: Buffer; plan: Plan }> {
    if (text.length > PREPARED_WEIGHT.textMax) refuse('A prepared statement is limited to 1 MiB');
    const plan = yield* this.compile(text, keyspace);
    const id = createHash('sha256')
      .update(`${keyspace ?? ''} ${text}`)
      .digest()
      .subarray(0, 16);
    this.#prepared.set(
      id.toString('latin1'),
      { text, keyspace, plan, version: this.catalog.version },
      text.length + PREPARED_WEIGHT.plan,
    );
    return { id, plan };
  }

  /** The plan of a prepared statement, compiled again if the schema has changed. */
  *planOf(id: Buffer): Steps<Plan> {
    const prepared = this.#prepared.get(id.toString('latin1'));
    if (prepared === undefined)
      throw new CqlError('unprepared', `Prepared query with ID ${id.toString('hex')} not found`, { id });
    const { version } = this.catalog;
    if (prepared.version !== version) {
      prepared.plan = yield* this.compile(prepared.text, prepared.keyspace);
      prepared.version = version;
    }
    return prepared.plan;
  }

  sourceOf(id: string): PreparedSource | undefined {
    const prepared = this.#prepared.get(id);
    return prepared && { id, text: prepared.text, keyspace: prepared.keyspace };
  }

  /** Creates the state of one request. Refuses a write on a connection with a read-only key. */
  request(
    plan: Pick<Plan, 'isRead' | 'source'>,
    session: Session,
    options: QueryOptions,
    values: Request['values'],
  ): Request {
    if (session.isReadOnly && !plan.isRead)
      throw new CqlError('unauthorized', 'A read-only key has no MODIFY permission');
    return {
      node: this,
      clock: this,
      session,
      options,
      values,
      nowSeconds: options.nowSeconds ?? Math.floor(this.context.runtime.nowMs() / 1000),
      steps: new RequestSteps(this.context.runtime, Admission.of(this.context)),
      budget: new WorkBudget(this.#scheduler),
      rowWork: ROW_WORK.base + ROW_WORK.perCharacter * (plan.source?.text.length ?? 0),
      charge: 0,
      examined: 0,
      spared: 0,
      arrivedMs: this.context.runtime.monotonicMs(),
    };
  }
}
