import {
  type Batch,
  type Extent,
  type LogEngine,
  LogEngineError,
  newStreamHead,
  type StreamHead,
} from '../../../src/log/index.ts';
import type { SeededRandom } from '../environment/seeded-random.ts';
import type { SimulatedMachine, SimulatedRuntime } from '../environment/simulated-runtime.ts';
import { blobsOf, objectRowsOf, type Row } from './simulated-rows.ts';

export interface Stream {
  head: StreamHead;
  batches: Batch[];
  extents: Map<number, Extent>;
  blobs: Map<string, Buffer>;
  /** The rows of each blob. Where one points to an object, the bytes in `blobs` are zeros. */
  rows: Map<string, Row[]>;
}

export type Call = <T>(kind: 'read' | 'write', effect: (stream: Stream) => T) => Promise<T>;

const TIMEOUT_MS = 5_000;

/**
 * A model of PostgreSQL or etcd. Requests can be lost, arrive after their timeout, or lose their response.
 * Without a quorum writes are visible but unacknowledged, and a failover may undo them.
 */
export class SimulatedEngine {
  /** Names of the machines that cannot reach it. */
  readonly cut = new Set<string>();
  isDown = false;
  /** Requests fail at once, as while PostgreSQL has no primary. */
  isRefusing = false;
  /** Whether requests for this stream get no response. */
  hangs = (_stream: string) => false;
  /** Sees each request, with the name of the machine that sends it. */
  onCall: ((machine: string) => void) | undefined;
  /** By machine: how much longer each response takes. */
  readonly lagMs = new Map<string, number>();
  /** By machine: its requests start when this resolves, as while it is slow to connect. */
  readonly connecting = new Map<string, Promise<void>>();
  /** The share of requests that arrive late or lose their response. */
  mishaps = 0;
  readonly counts = { fenced: 0, unknown: 0, undone: 0, purged: 0 };
  streams = new Map<string, Stream>();
  /** What a majority has, while there is no quorum. */
  #replicated: Map<string, Stream> | undefined;
  /** Each fails a request that has no response yet. */
  readonly #unanswered = new Set<() => void>();
  #isPlanned = false;
  readonly #runtime: SimulatedRuntime;
  readonly #random: SeededRandom;

  constructor(runtime: SimulatedRuntime, random: SeededRandom) {
    this.#runtime = runtime;
    this.#random = random;
  }

  loseQuorum(): void {
    this.#replicated ??= this.copy();
  }

  regainQuorum({ byFailover }: { byFailover: boolean }): void {
    if (byFailover && this.#replicated !== undefined) {
      this.streams = this.#replicated;
      this.counts.undone++;
    }
    this.#replicated = undefined;
  }

  /** Changes the primary in `ms`. The last writes get no response, and are kept or undone. */
  async switchOver(ms: number, { undoes = false, isPlanned = false }): Promise<void> {
    this.#isPlanned = isPlanned;
    this.loseQuorum();
    await this.#runtime.sleep(100, 'switchover');
    this.isRefusing = true;
    await this.#runtime.sleep(10, 'switchover');
    this.regainQuorum({ byFailover: undoes });
    for (const fail of this.#unanswered) fail();
    await this.#runtime.sleep(ms - 110, 'switchover');
    this.isRefusing = false;
  }

  copy(): Map<string, Stream> {
    const copyOf = ({ head, batches, extents, blobs, rows }: Stream) => ({
      head,
      batches: [...batches],
      extents: new Map(extents),
      blobs: new Map(blobs),
      rows: new Map(rows),
    });
    return new Map([...this.streams].map(([name, stream]) => [name, copyOf(stream)]));
  }

  connect(machine: SimulatedMachine, name: string): LogEngine {
    const call: Call = (kind, effect) =>
      this.#call(machine, name, kind, () => {
        if (!this.streams.has(name))
          this.streams.set(name, {
            head: newStreamHead(machine.uuid()),
            batches: [],
            extents: new Map(),
            blobs: new Map(),
            rows: new Map(),
          });
        return effect(this.streams.get(name));
      });
    return {
      peek: () => call('read', ({ head }) => head),
      swap: (expected, next, group) =>
        call('write', (stream) => {
          if (stream.head.seq !== expected.seq || stream.head.claim !== expected.claim) {
            this.counts.fenced++;
            return false;
          }
          stream.head = next;
          stream.batches.push(...group.batches);
          for (const extent of group.extents) stream.extents.set(extent.partition, extent);
          return true;
        }),
      snapshot: () =>
        call('read', ({ head, extents, batches }) => ({
          head,
          extents: [...extents.values()].map((extent) => ({
            ...extent,
            lastLsn: batches.findLast(({ partition }) => partition === extent.partition)?.lastLsn ?? 0,
          })),
        })),
      read: (number, fromLsn) =>
        call('read', ({ batches }) =>
          batches.filter(({ partition, lastLsn }) => partition === number && lastLsn >= fromLsn).slice(0, 64),
        ),
      purge: () =>
        call('write', (stream) => {
          const kept = stream.batches.filter(
            ({ partition, lastLsn }) => lastLsn >= stream.extents.get(partition).head,
          );
          this.counts.purged += stream.batches.length - kept.length;
          stream.batches = kept;
        }),
      blobs: (claim) => blobsOf(call, claim),
      objectRows: (claim) => objectRowsOf(call, claim),
      close: () => undefined,
    };
  }

  #call<T>(machine: SimulatedMachine, name: string, kind: 'read' | 'write', effect: () => T): Promise<T> {
    const connecting = this.connecting.get(machine.name);
    const send = () => this.#send(machine, name, kind, effect);
    return connecting?.then(send) ?? send();
  }

  #send<T>(machine: SimulatedMachine, name: string, kind: 'read' | 'write', effect: () => T): Promise<T> {
    this.onCall?.(machine.name);
    return new Promise((resolve, reject) => {
      const failAfter = (delayMs: number, reason: string) =>
        machine.after(delayMs, () => {
          this.#unanswered.delete(disconnect);
          reject(
            Object.assign(new LogEngineError(reason), { isPlanned: this.#isPlanned && reason !== 'timeout' }),
          );
        });
      const disconnect = () => void failAfter(1, 'no primary');
      if (this.isRefusing) return disconnect();
      const cancel = failAfter(TIMEOUT_MS, 'timeout');
      this.#unanswered.add(disconnect);
      if (this.isDown || this.cut.has(machine.name) || this.hangs(name)) return;
      const draw = this.#random.next();
      const isLate = draw < this.mishaps / 2;
      const delayMs = this.#random.between(0.5, isLate ? 3 * TIMEOUT_MS : 3);
      this.#runtime.schedule({ delayMs, label: 'engine' }, () => {
        const result = effect();
        if ((!isLate && draw < this.mishaps) || (kind === 'write' && this.#replicated !== undefined)) {
          if (kind === 'write') this.counts.unknown++;
          return;
        }
        machine.after(1 + (this.lagMs.get(machine.name) ?? 0), () => {
          cancel();
          this.#unanswered.delete(disconnect);
          resolve(result);
        });
      });
    });
  }
}
