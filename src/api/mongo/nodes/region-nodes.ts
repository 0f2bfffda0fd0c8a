/**
 * In a cluster, every node that leads a shard runs this API, and a load balancer may send a client's
 * connections to any of them. `RegionNodes` finds the node that owns a session or a cursor, and sends
 * messages to the region's other nodes.
 *
 * The node of a connection signs the client in and answers `hello`. A command without a session runs where it
 * arrives, and any other on its session's node, so most take one more hop. `killOp`, `killSessions` and the
 * diagnostics go to all nodes. With `--workers`, the first process has all commands. Only the statement of a
 * keyed write may run elsewhere (commands/keyed-writes.ts).
 *
 * Rejected:
 * - Passing every connection to one node: it would run all of a region's filters, updates and pipelines.
 * - The driver's `loadBalanced` mode: it pins connections, but has no replica set, and so no regions.
 * - Sessions in the log: each statement and batch would need a write.
 */
import type { AccountState } from '../../../account/index.ts';
import { murmur3x86Hash32 } from '../../../base/index.ts';
import type { HybridTime, Origin } from '../../../causality/index.ts';
import { waitUntil } from '../../../runtime/index.ts';
import type { ApiContext, ApiDepot, NodeOutcome } from '../../protocol/index.ts';
import type { Client } from '../client.ts';
import type { ProfileChange } from '../profiler/profiler.ts';

/** From the region of `origin`: its watermark, or a request for one. See session/watermarks.ts. */
export interface WatermarkMessage {
  readonly kind: 'watermark' | 'wanted';
  readonly origin: Origin;
  readonly time: HybridTime;
}

export type NodeMessage =
  | (WatermarkMessage & { readonly kind: 'watermark' })
  /** Answered by `Watermarks.floor`. */
  | { readonly kind: 'floor'; readonly time: HybridTime }
  /** Runs a command for a client that the sender has authenticated. `payload` is that of an OP_MSG. */
  | { readonly kind: 'run'; readonly payload: Buffer; readonly client: Client }
  /**
   * `await` is answered once the receiver has this revision of the account; `spread`, once all nodes have it.
   */
  | { readonly kind: 'await' | 'spread'; readonly revision: number }
  /**
   * Asks the receiver to answer its waiting `hello` commands: a driver got an error and waits for the next
   * reply.
   */
  | { readonly kind: 'announce' }
  | { readonly kind: 'operations' | 'counts' | 'usages' }
  /** Answered with the node's address if it has the session's transaction of this number. */
  | { readonly kind: 'holds'; readonly session: string; readonly txnNumber: number }
  /** Answered with the node's address if it has the cursor. */
  | { readonly kind: 'holdsCursor'; readonly id: number }
  /** See wire/monitors.ts. */
  | { readonly kind: 'endMonitors'; readonly ages: Map<string | undefined, number> }
  | { readonly kind: 'profile'; readonly database: string; readonly change: ProfileChange }
  /** Answered with the node's entries of the database's `system.profile`. */
  | { readonly kind: 'profiled'; readonly database: string }
  | { readonly kind: 'indexUses'; readonly rid: string };

/** A cursor id is a tag of its node, times this, plus a random number. It stays below 2^52. */
const IDS_PER_TAG = 2 ** 36;
const TAGS = 2 ** 16;
const REVISION_WAIT_MS = 1_000;
const REVISION_POLL_MS = 2;
/** How long to wait for an answer that the command can do without. */
const ANSWER_WAIT_MS = 2_000;
const NONE: readonly string[] = [];

interface Spread extends Pick<AccountState, 'containers' | 'databases' | 'offers'> {
  readonly security: AccountState['security'];
  pending: Promise<unknown> | undefined;
}

const hashOf = (text: string): number => murmur3x86Hash32(Buffer.from(text)) >>> 0;

export class RegionNodes {
  readonly self: string;
  readonly #context: ApiContext;
  #hashed: { readonly all: readonly string[]; readonly hashes: readonly number[] } | undefined;
  #spread: Spread | undefined;
  #told: { readonly revision: number; readonly done: Promise<unknown> } | undefined;

  constructor(context: ApiContext) {
    this.#context = context;
    this.self = context.nodes?.self ?? '';
  }

  /** The addresses of the region's nodes. The leader of the lowest shard comes first. */
  get all(): readonly string[] {
    return this.#context.nodes?.all() ?? NONE;
  }

  /** Undefined outside a cluster. */
  get depot(): ApiDepot | undefined {
    return this.#context.nodes?.depot;
  }

  get others(): string[] {
    return this.all.filter((address) => address !== this.self);
  }

  get isAlone(): boolean {
    return this.all.length < 2;
  }

  /**
   * The node that owns a session, ignoring the nodes in `passed` and those about to leave. It uses rendezvous
   * hashing, so a node that joins or leaves moves only its own sessions.
   */
  ofSession(id: string, passed: readonly string[] = NONE): string {
    const { all, hashes } = this.#hashes();
    const own = hashOf(id);
    const leaving = this.#context.nodes?.leaving?.() ?? NONE;
    let [best, bestScore] = [this.self, -1];
    for (const [at, address] of all.entries()) {
      const score = leaving.includes(address) ? 0 : mixed(own ^ (hashes[at] as number));
      if (score > bestScore && !passed.includes(address)) [best, bestScore] = [address, score];
    }
    return best;
  }

  newCursorId(): bigint {
    const { nodes, runtime } = this.#context;
    if (nodes === undefined) return BigInt(1 + Math.floor(runtime.random() * TAGS * IDS_PER_TAG));
    const number = 1 + Math.floor(runtime.random() * (IDS_PER_TAG - 1));
    return BigInt((hashOf(this.self) % TAGS) * IDS_PER_TAG + number);
  }

  /** The nodes that may have opened a cursor: two can have the same tag. */
  ofCursor(id: number): string[] {
    const { all, hashes } = this.#hashes();
    return all.filter((_, at) => (hashes[at] as number) % TAGS === Math.floor(id / IDS_PER_TAG));
  }

  #hashes(): { readonly all: readonly string[]; readonly hashes: readonly number[] } {
    const { all } = this;
    if (this.#hashed?.all !== all) this.#hashed = { all, hashes: all.map(hashOf) };
    return this.#hashed;
  }

  async call(address: string, message: NodeMessage): Promise<NodeOutcome> {
    return this.#context.nodes?.call(address, 'mongo', message) ?? 'unreached';
  }

  /** Sends the message to each address, and returns the answers that arrive within `waitMs`. */
  async ask<Answer>(
    message: NodeMessage,
    addresses: readonly string[] = this.others,
    waitMs = ANSWER_WAIT_MS,
  ): Promise<Answer[]> {
    const answers: Answer[] = [];
    if (addresses.length === 0) return answers;
    await new Promise<unknown>((resolve) => {
      const cancel = this.#context.runtime.after(waitMs, () => resolve(undefined));
      const calls = addresses.map(async (address) => {
        const outcome = await this.call(address, message);
        if (typeof outcome === 'object') answers.push(outcome.answer as Answer);
      });
      void Promise.all(calls).then(cancel).then(resolve);
    });
    return [...answers];
  }

  /**
   * Resolves when all nodes know this node's collections and users; undefined if they already do. A reply
   * waits for this, because the client's next command may run on another node.
   */
  spreadCatalog(): Promise<unknown> | undefined {
    if (this.isAlone) return undefined;
    const { containers, databases, offers, security, revision } = this.#context.engine.account;
    const last = this.#spread;
    if (
      last?.containers === containers &&
      last.databases === databases &&
      last.offers === offers &&
      last.security === security
    )
      return last.pending;
    const spread: Spread = { containers, databases, offers, security, pending: undefined };
    this.#spread = spread;
    spread.pending = this.#spreadThroughFirst(revision).then(() => {
      spread.pending = undefined;
    });
    return spread.pending;
  }

  /**
   * Delegates to the first node, which asks the others once per revision, so calls grow linearly with the
   * nodes.
   */
  async #spreadThroughFirst(revision: number): Promise<void> {
    const [first = this.self] = this.all;
    const answers =
      first === this.self
        ? []
        : await this.ask({ kind: 'spread', revision }, [first], ANSWER_WAIT_MS + REVISION_WAIT_MS);
    if (answers.length === 0) await this.spread(revision);
  }

  /** Resolves when every node has the revision, or has failed to answer in time. */
  spread(revision: number): Promise<unknown> {
    if (this.#told === undefined || this.#told.revision < revision) {
      const done = Promise.all([this.awaitRevision(revision), this.ask({ kind: 'await', revision })]);
      this.#told = { revision, done: done.then(() => true) };
    }
    return this.#told.done;
  }

  /**
   * Waits until this node has the revision. Gives up after a second, so that a node that is cut off from the
   * account directory keeps serving.
   */
  async awaitRevision(revision: number): Promise<void> {
    const { engine, runtime } = this.#context;
    const hasRevision = () => engine.account.revision >= revision;
    await waitUntil(runtime, hasRevision, { pollMs: REVISION_POLL_MS, timeoutMs: REVISION_WAIT_MS });
  }
}

/** MurmurHash3's finalizer. */
function mixed(bits: number): number {
  const once = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35);
  return (twice ^ (twice >>> 16)) >>> 0;
}
