/**
 * Keeps state that an API has put aside because it is about to close, such as a MongoDB cursor, until the API
 * on any node of the region takes it. Every node has a depot, also one that leads no shard: with a single
 * shard, no other node runs the APIs before the old leader has closed its own.
 *
 * A parcel is in at most one depot, or its client could get documents twice. So a call whose outcome is
 * unknown is not repeated, and the parcel may be lost.
 */
import type { ApiDepot, Parcel } from '../../api/protocol/index.ts';
import { memoryCap } from '../../base/index.ts';
import { type Cancel, NoResponseError, type Runtime } from '../../runtime/index.ts';
import type { NodeHandlers, Peers } from '../peers.ts';

export interface DepotOptions {
  readonly runtime: Runtime;
  readonly peers: Pick<Peers, 'call'>;
  /** The region's other live nodes. Those that are about to stop come last. */
  readonly others: () => readonly string[];
}

interface Entry {
  /** Resolves with undefined once the parcel has gone to another node. */
  readonly parcel: Promise<Parcel | undefined>;
  bytes: number;
  cancelExpiry?: Cancel;
}

/** A call may wait until its parcel is packed, and carry hundreds of megabytes. */
const CALL_TIMEOUT_MS = 20_000;

export class Depot implements ApiDepot {
  readonly #options: DepotOptions;
  readonly #entries = new Map<string, Entry>();
  #isClosed = false;

  constructor(options: DepotOptions) {
    this.#options = options;
  }

  put(key: string, parcel: Promise<Parcel | undefined>): void {
    const entry: Entry = { parcel, bytes: 0 };
    this.#remove(key);
    this.#entries.set(key, entry);
    void parcel.then((packed) => {
      if (this.#entries.get(key) !== entry) return;
      if (packed === undefined) return void this.#remove(key);
      entry.bytes = packed.bytes;
      entry.cancelExpiry = this.#options.runtime.after(packed.lifetimeMs, () => this.#remove(key));
    });
  }

  async take(key: string): Promise<Parcel | undefined> {
    const { peers, others } = this.#options;
    const takeFrom = async (address: string) =>
      (await peers.call(address, 'takeParcel', key, CALL_TIMEOUT_MS)) ?? Promise.reject();
    return (await this.serveTake(key)) ?? Promise.any(others().map(takeFrom)).catch(() => undefined);
  }

  readonly serveTake = async (key: string): Promise<Parcel | undefined> => this.#remove(key)?.parcel;

  readonly servePut: NodeHandlers['putParcel'] = ({ key, parcel }) => {
    const bytes = this.#entries.values().reduce((sum, entry) => sum + entry.bytes, parcel.bytes);
    if (this.#isClosed || bytes > memoryCap('cursors')) return false;
    this.put(key, Promise.resolve(parcel));
    return true;
  };

  /** Passes all parcels on. A taker that asks here meanwhile waits until its parcel has arrived. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const sendings = [...this.#entries].map(([key, { parcel }]) => {
      const sending = parcel.then((packed) => packed && this.#passOn(key, packed));
      this.put(key, sending);
      return sending;
    });
    await Promise.all(sendings);
  }

  async #passOn(key: string, parcel: Parcel): Promise<undefined> {
    const { peers, others } = this.#options;
    for (const address of others()) {
      const mayHaveIt = await peers
        .call(address, 'putParcel', { key, parcel }, CALL_TIMEOUT_MS)
        .catch((error: unknown) => error instanceof NoResponseError);
      if (mayHaveIt) return;
    }
  }

  #remove(key: string): Entry | undefined {
    const entry = this.#entries.get(key);
    entry?.cancelExpiry?.();
    this.#entries.delete(key);
    return entry;
  }
}
