/** Replies that wait while several shards open one snapshot; see `BeginRequest.holdMs`. */
import type { Directory } from '../../account/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { ContainerPath, Items } from '../engine.ts';
import { defineItems, type Operation, operationOf } from '../operations.ts';

interface HeldRepliesOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly directory: Pick<Directory, 'findContainer'>;
}

interface Hold {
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
  'modify',
  'transact',
  'transactMany',
  'commitTransaction',
] as const);

export class HeldReplies {
  readonly #options: HeldRepliesOptions;
  /** By the id of the transaction. */
  readonly #holds = new Map<string, Hold>();

  constructor(options: HeldRepliesOptions) {
    this.#options = options;
  }

  hold(id: string, path: ContainerPath, holdMs: number): void {
    const cancel = this.#options.runtime.after(holdMs, () => this.release(id));
    let resolve: () => void;
    const ended = new Promise<void>((given) => {
      resolve = given;
    });
    const end = (): void => {
      cancel();
      resolve();
    };
    this.#holds.set(id, { api: this.#apiOf(path), ended, end });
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
        const readsSnapshot = name !== 'commitTransaction' && 'transaction' in request && request.transaction;
        return readsSnapshot ? reply : this.#held(reply, request.path);
      };
    });
  }

  async #held<R>(reply: Promise<R>, path: ContainerPath): Promise<R> {
    try {
      return await reply;
    } finally {
      if (this.#holds.size > 0) await this.#holdsEnded(path);
    }
  }

  #holdsEnded(path: ContainerPath): Promise<unknown> {
    const api = this.#apiOf(path);
    return Promise.all([...this.#holds.values()].filter((one) => one.api === api).map(({ ended }) => ended));
  }

  #apiOf({ database, container }: ContainerPath): string | undefined {
    return this.#options.directory.findContainer(database, container)?.definition.model?.api;
  }
}
