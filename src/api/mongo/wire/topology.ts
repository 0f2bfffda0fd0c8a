/**
 * Maintains the topology version, which lets a driver's monitor (its connection for server discovery) stream
 * `hello` replies instead of polling. Without a version, the Node.js driver keeps its monitor's socket after
 * a network error, and can wait on that closed socket forever.
 */
import { isDraining } from '../../../account/index.ts';
import { type Cancel, waitUntil } from '../../../runtime/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { CODES, type Doc, doc, MongoError, ObjectId } from '../bson/index.ts';
import type { Fields } from '../fields.ts';
import type { RegionNodes } from '../nodes/region-nodes.ts';
import { runningWriters } from './primary.ts';

/** How often waiting monitors are checked. One timer serves all of them. */
const CHECK_MS = 200;
/** A monitor gets a reply at least this often, well within the deadline of an unauthenticated connection. */
const AWAIT_MS_MAX = 30_000;
/** A planned failover or a change of role waits up to 5 s, and its outcome then has to reach this node. */
const HANDOVER_WAIT_MS = 10_000;
/**
 * For this long after a failover, monitors get a `hello` at every check. Behind the global port, a driver's
 * monitor and its writes can be in different regions, and a refused write waits for the next `hello`.
 */
const REPEAT_MS = 2_000;
/** After these errors a driver does not use the server until its monitor gets the next `hello`. */
const STATE_CHANGES: ReadonlySet<unknown> = new Set([
  'NotWritablePrimary',
  'NotPrimaryNoSecondaryOk',
  'ShutdownInProgress',
]);

export function isStateChangeError(reply: Doc): boolean {
  return STATE_CHANGES.has(reply.get('codeName'));
}

interface Waiter {
  readonly counter: number;
  readonly endMs: number;
  resolve(): void;
}

export class Topology {
  readonly processId: ObjectId;
  readonly #context: ApiContext;
  readonly #nodes: RegionNodes;
  /** By connection id. */
  readonly #waiters = new Map<number, Waiter>();
  #account: ApiContext['engine']['account'];
  #writers: string;
  #changes = 1;
  #repeatUntilMs = -Infinity;
  #announcedMs = -Infinity;
  #isClosed = false;
  #cancelCheck: Cancel | undefined;

  constructor(context: ApiContext, processId: ObjectId, nodes: RegionNodes) {
    this.#context = context;
    this.#nodes = nodes;
    this.#account = context.engine.account;
    this.#writers = runningWriters(context).join();
    this.processId = processId;
  }

  get version(): Doc {
    return doc({ processId: this.processId, counter: BigInt(this.#counter) });
  }

  /** Any change of the account or of the running write regions counts: a needless `hello` does no harm. */
  get #counter(): number {
    const { account } = this.#context.engine;
    const writers = runningWriters(this.#context).join();
    if (account === this.#account && writers === this.#writers) return this.#changes;
    this.#writers = writers;
    if (this.#account.handover !== null || account.regions[0]?.name !== this.#account.regions[0]?.name)
      this.#repeatUntilMs = this.#context.runtime.monotonicMs() + REPEAT_MS;
    this.#account = account;
    return ++this.#changes;
  }

  /**
   * Adds a new topology version to a state change error, so that the driver's monitor soon gets a `hello`.
   * During a handover it delays the error: a driver retries only once, and there is no new primary yet.
   */
  async announce(reply: Doc, hasSteppedDown: boolean): Promise<Doc> {
    const { engine, runtime } = this.#context;
    const isPaused = () => engine.account.handover !== null || isDraining(engine.account, engine.region);
    const isFailover = hasSteppedDown || isPaused();
    const isOver = () => !isPaused() || this.#isClosed;
    await waitUntil(runtime, isOver, { pollMs: CHECK_MS, timeoutMs: HANDOVER_WAIT_MS });
    // A load balancer asks any node whether this region takes writes.
    if (isFailover && !this.#nodes.isAlone) await this.#nodes.spread(engine.account.revision);
    // The retry needs a new connection, because the global port leads to another region now.
    return isFailover && reply.has('errorLabels') ? this.asShutdown(reply) : this.#withNewVersion(reply);
  }

  /**
   * Changes an error's code to ShutdownInProgress, which makes a driver replace its connections. The labels
   * stay.
   */
  asShutdown(reply: Doc): Doc {
    return this.#withNewVersion(
      reply.set('code', CODES.ShutdownInProgress).set('codeName', 'ShutdownInProgress'),
    );
  }

  #withNewVersion(reply: Doc): Doc {
    this.#changes++;
    // Tell the other nodes: a load balancer may have sent the client's monitor to one of them.
    const nowMs = this.#context.runtime.monotonicMs();
    if (nowMs - this.#announcedMs >= REPEAT_MS / 2) {
      this.#announcedMs = nowMs;
      for (const address of this.#nodes.others) void this.#nodes.call(address, { kind: 'announce' });
    }
    reply.set('topologyVersion', this.version);
    // A driver takes the error's version as known. A monitor that is between two requests names it in the
    // next one, which must not wait: the driver uses the server again only after the reply.
    this.#changes++;
    return reply;
  }

  /** Gives monitors a `hello` at every check for a while: another node has sent a state change error. */
  repeat(): void {
    this.#repeatUntilMs = this.#context.runtime.monotonicMs() + REPEAT_MS;
  }

  /** Waits up to the `maxAwaitTimeMS` of a `hello`, while its `topologyVersion` is the current one. */
  async awaitChange(connectionId: number, hello: Fields): Promise<void> {
    const known = hello.nested('topologyVersion');
    const waitMs = hello.count('maxAwaitTimeMS');
    if (known === undefined && waitMs === undefined) return;
    if (known === undefined || waitMs === undefined)
      throw new MongoError(31368, "'topologyVersion' and 'maxAwaitTimeMS' must be given together");
    const processId = known.value('processId') ?? known.missing('processId');
    const counter = known.count('counter') ?? known.missing('counter');
    if (!(processId instanceof ObjectId)) return known.wrongType('processId', 'objectId');
    if (processId.hex !== this.processId.hex || counter < this.#counter) return;
    if (counter > this.#counter)
      throw new MongoError(
        31382,
        `The topology version ${counter} is ahead of the server's, ${this.#counter}`,
      );
    const { runtime } = this.#context;
    this.release(connectionId);
    this.#cancelCheck ??= runtime.after(CHECK_MS, this.#check);
    const endMs = runtime.monotonicMs() + Math.min(waitMs, AWAIT_MS_MAX);
    return new Promise((resolve) => this.#waiters.set(connectionId, { counter, endMs, resolve }));
  }

  /** Ends the wait of a connection, if it has one. */
  release(connectionId: number): void {
    this.#waiters.get(connectionId)?.resolve();
    this.#waiters.delete(connectionId);
    if (this.#waiters.size > 0) return;
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
  }

  close(): void {
    this.#isClosed = true;
    for (const id of this.#waiters.keys()) this.release(id);
  }

  readonly #check = (): void => {
    const { runtime } = this.#context;
    const [current, nowMs] = [this.#counter, runtime.monotonicMs()];
    this.#cancelCheck = runtime.after(CHECK_MS, this.#check);
    for (const [id, { counter, endMs }] of this.#waiters)
      if (counter < current || endMs <= nowMs || nowMs < this.#repeatUntilMs) this.release(id);
  };
}
