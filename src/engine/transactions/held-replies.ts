/**
 * A transaction that reads several shards needs their snapshots to be one consistent state, but the shards
 * take them at different moments. A client could learn of a write that shard A's snapshot lacks, and then
 * make a write that shard B's includes. To rule that out, a shard that has taken its snapshot delays its
 * replies until all shards have theirs, or a timeout passes. That is a *reply hold*; see
 * `BeginRequest.holdMs`.
 *
 * Operations still run during a hold. Only their replies wait, and only those about containers of the
 * transaction's API.
 */
import type { Directory } from '../../account/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Items } from '../items-interface.ts';
import type { ContainerPath } from '../messages.ts';
import { defineItems, OPERATIONS, type Operation, operationOf } from '../operations.ts';

interface HeldRepliesOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly directory: Pick<Directory, 'findContainer'>;
}

interface Hold {
  /** Rises with each hold. */
  readonly number: number;
  readonly api: string | undefined;
  readonly ended: Promise<void>;
  readonly end: () => void;
}

/** The operations by which the APIs that have transactions learn of the shard's present state. */
const REVEALING: ReadonlySet<keyof Items> = new Set([
  'scan',
  'readMany',
  'snapshot',
  'changes',
  'attempt',
  'replay',
  'commitTransaction',
  'finishTransaction',
] as const);

export class HeldReplies {
  readonly #options: HeldRepliesOptions;
  /** By the id of the transaction. */
  readonly #holds = new Map<string, Hold>();
  /** For each snapshot that was taken during holds, the number of the newest. It may show what they lack. */
  readonly #seen = new Map<string, number>();
  #newest = 0;

  constructor(options: HeldRepliesOptions) {
    this.#options = options;
  }

  hold(id: string, path: ContainerPath, holdMs: number, onEnd: () => void): void {
    const cancel = this.#options.runtime.after(holdMs, () => this.release(id));
    let resolve: () => void;
    const ended = new Promise<void>((given) => {
      resolve = given;
    });
    const end = (): void => {
      cancel();
      onEnd();
      resolve();
    };
    this.#holds.set(id, { number: ++this.#newest, api: this.#apiOf(path), ended, end });
  }

  /** Call it when the transaction takes its snapshot, or moves it forward. */
  noteSnapshot(id: string): void {
    if (this.#holds.size > 0) this.#seen.set(id, this.#newest);
  }

  /** Call it when the transaction ends. */
  forget(id: string): void {
    this.release(id);
    this.#seen.delete(id);
  }

  release(id: string): void {
    this.#holds.get(id)?.end();
    this.#holds.delete(id);
  }

  /** Makes the replies of `inner` wait for the holds that exist when each is ready, and for no later one. */
  around(inner: Items): Items {
    return defineItems((name): Operation => {
      const operation = operationOf(inner, name);
      if (!REVEALING.has(name)) return operation;
      return (request, argument) => {
        const reply = operation(request, argument);
        const id = OPERATIONS[name].isRead && 'transaction' in request ? request.transaction : undefined;
        return this.#held(reply, request.path, id as string | undefined);
      };
    });
  }

  /** A read of the snapshot `id` waits only for the other holds that are older than that snapshot. */
  async #held<R>(reply: Promise<R>, path: ContainerPath, id: string | undefined): Promise<R> {
    try {
      return await reply;
    } finally {
      if (this.#holds.size > 0) await this.#holdsEnded(path, id);
    }
  }

  #holdsEnded(path: ContainerPath, id: string | undefined): Promise<unknown> {
    const api = this.#apiOf(path);
    const newest = id === undefined ? this.#newest : (this.#seen.get(id) ?? 0);
    const holds = [...this.#holds].filter(
      ([owner, hold]) => owner !== id && hold.api === api && hold.number <= newest,
    );
    return Promise.all(holds.map(([, { ended }]) => ended));
  }

  #apiOf({ database, container }: ContainerPath): string | undefined {
    return this.#options.directory.findContainer(database, container)?.definition.model?.api;
  }
}
