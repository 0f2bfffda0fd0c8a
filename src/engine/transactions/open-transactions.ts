import type { Directory } from '../../account/index.ts';
import type { PartitionHost } from '../../partition/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';
import { OpenTransaction, transactionLost } from './open-transaction.ts';

interface OpenTransactionsOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly directory: Pick<Directory, 'state'>;
  readonly host: Pick<PartitionHost, 'versions'>;
}

interface Entry {
  readonly transaction: OpenTransaction;
  /** A later generation of fences may cancel writes that the snapshot shows. */
  readonly generation: number;
  readonly cancelExpiry: Cancel;
}

/** The open transactions of one shard, by id. */
export class OpenTransactions {
  readonly #options: OpenTransactionsOptions;
  readonly #open = new Map<string, Entry>();

  constructor(options: OpenTransactionsOptions) {
    this.#options = options;
  }

  begin(id: string, lifetimeMs: number): void {
    if (this.#open.has(id)) return;
    const { runtime, directory, host } = this.#options;
    this.#open.set(id, {
      transaction: new OpenTransaction(host.versions.open()),
      generation: directory.state.fencing.generation,
      cancelExpiry: runtime.after(lifetimeMs, () => this.end(id)),
    });
  }

  /** @throws DatabaseError `PreconditionFailed` */
  get(id: string): OpenTransaction {
    const entry = this.#open.get(id);
    if (entry?.generation !== this.#options.directory.state.fencing.generation) throw transactionLost();
    return entry.transaction;
  }

  end(id: string): void {
    const entry = this.#open.get(id);
    this.#open.delete(id);
    entry?.cancelExpiry();
    entry?.transaction.close();
  }

  stop(): void {
    for (const id of this.#open.keys()) this.end(id);
  }
}
