import type { Logger } from '../../../src/base/index.ts';
import {
  type ObjectLimits,
  ObjectStorage,
  type ObjectStore,
  ObjectStoreError,
  RefusedRequestError,
} from '../../../src/log/index.ts';
import type { SeededRandom } from '../environment/seeded-random.ts';
import type { SimulatedMachine, SimulatedRuntime } from '../environment/simulated-runtime.ts';

const TIMEOUT_MS = 20_000;

export interface ObjectRequest {
  readonly machine: string;
  readonly kind: 'put' | 'get' | 'list' | 'remove' | 'copy';
  /** With the bucket. */
  readonly key: string;
}

/** A model of S3. Requests can be refused, hang, arrive after their timeout, or lose their response. */
export class SimulatedObjects {
  /** By `BUCKET/KEY`. */
  readonly objects = new Map<string, { bytes: Buffer; modifiedMs: number; etag: string }>();
  /** Objects for which reads get 404. */
  readonly hidden = new Set<string>();
  state: 'up' | 'refusing' | 'hanging' = 'up';
  /** The share of requests that are slow, arrive late or lose their response. */
  mishaps = 0;
  refusesCopies = false;
  /** The bucket of the nodes that start from now on. */
  bucket = 'cluster';
  /** Runs between a request's effect and its response, which waits for it. */
  afterEffect: (request: ObjectRequest) => unknown = () => undefined;
  readonly counts = { put: 0, get: 0, list: 0, remove: 0, copy: 0, unknown: 0 };
  /** Small and short, so that a story reaches every path. */
  readonly limits: ObjectLimits = {
    inlineBytes: 1_500,
    tailBytes: 300,
    packAfterMs: 2_000,
    packBytes: 6_000,
    commitWithinMs: 15_000,
    collectAfterMs: 20_000,
    collectEveryMs: 2_000,
  };
  readonly #runtime: SimulatedRuntime;
  readonly #random: SeededRandom;
  #versions = 0;

  constructor(runtime: SimulatedRuntime, random: SeededRandom) {
    this.#runtime = runtime;
    this.#random = random;
  }

  connect(runtime: SimulatedMachine, logger: Logger): ObjectStorage {
    return new ObjectStorage({
      runtime,
      logger,
      store: this.store(runtime, this.bucket),
      limits: this.limits,
    });
  }

  store(machine: SimulatedMachine, bucket: string): ObjectStore {
    const { objects, hidden } = this;
    const call = <T>(kind: ObjectRequest['kind'], name: string, effect: (key: string) => T) =>
      this.#call(machine, { machine: machine.name, kind, key: `${bucket}/${name}` }, effect);
    const set = (key: string, bytes: Uint8Array) => {
      const etag = `${++this.#versions}`;
      objects.set(key, { bytes: Buffer.from(bytes), modifiedMs: machine.nowMs(), etag });
      return etag;
    };
    return {
      url: `s3://${bucket}`,
      endpoint: 'simulated',
      addressOf: (key) => ({ bucket, key }),
      put: (name, bytes) => call('put', name, (key) => void set(key, bytes)),
      replace: (name, bytes, etag) =>
        call('put', name, (key) => (objects.get(key)?.etag === etag ? set(key, bytes) : undefined)),
      copy: async (source, name) => {
        const found = this.refusesCopies ? undefined : objects.get(`${source.bucket}/${source.key}`);
        if (found === undefined) throw new RefusedRequestError('the copy is refused');
        await call('copy', name, (key) => set(key, found.bytes));
      },
      get: (name, range) =>
        call('get', name, (key) => {
          const found = hidden.has(key) ? undefined : objects.get(key);
          return found && { ...found, bytes: Buffer.from(found.bytes.subarray(range?.start, range?.stop)) };
        }),
      async *list(prefix) {
        const listed = await call('list', prefix, (start) =>
          [...objects].filter(([key]) => key.startsWith(start)),
        );
        for (const [key, { modifiedMs }] of listed) yield { key: key.slice(bucket.length + 1), modifiedMs };
      },
      remove: (name) => call('remove', name, (key) => void objects.delete(key)),
      close: () => undefined,
    };
  }

  #call<T>(machine: SimulatedMachine, request: ObjectRequest, effect: (key: string) => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const problem = this.state === 'refusing' ? 'refused' : 'timeout';
      const fail = () => reject(new ObjectStoreError(problem));
      const cancel = machine.after(this.state === 'refusing' ? 5 : TIMEOUT_MS, fail);
      if (this.state !== 'up') return;
      const mishap = this.#random.next() < this.mishaps && this.#random.pick(['slow', 'late', 'lost']);
      const delayMs = this.#random.between(2, { slow: 5_000, late: 2 * TIMEOUT_MS }[mishap] ?? 30);
      const serve = async () => {
        this.counts[request.kind]++;
        const result = effect(request.key);
        const held = this.afterEffect(request);
        if (held instanceof Promise) {
          cancel();
          await held;
        }
        if (mishap === 'lost') this.counts.unknown++;
        machine.after(1, () => {
          cancel();
          if (mishap === 'lost') fail();
          else resolve(result);
        });
      };
      this.#runtime.schedule({ delayMs, label: 'objects' }, () => void serve());
    });
  }
}
