/** Chooses the shards in which a transaction opens its snapshot at one moment (decision 133). */
import type { AccountState } from '../../../account/index.ts';
import type { Anchor, ApiContext, SnapshotCompany } from '../../protocol/index.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { anchorsOf } from './placement.ts';
import type { SpanForecast } from './span-forecast.ts';

/**
 * Opening a snapshot in more shards than this would burden the transactions that stay in one. So each shard
 * then opens its own when it is first read, unless the client asks for the read concern `snapshot`, or the
 * `SpanForecast` expects several shards.
 */
const TOGETHER_MAX = 8;

interface ShardServices extends Pick<ApiContext, 'engine' | 'runtime'> {
  readonly catalog: Catalog;
  readonly shards: AnsweringShards;
  readonly spans: SpanForecast;
}

/** `isExact`: the client has asked for the read concern `snapshot`. */
export function companyOf(services: ShardServices, isExact: boolean): SnapshotCompany {
  const { shards: answering, spans, runtime } = services;
  return {
    together(needed) {
      const shards = new Map([...answering.list(services), ...needed]);
      const isLikely = spans.next(runtime.monotonicMs());
      return isExact || isLikely || shards.size <= TOGETHER_MAX ? shards : undefined;
    },
    noteSilent: (shard) => answering.noteSilent(shard),
    noteSpan: () => spans.noteSpan(runtime.monotonicMs()),
  };
}

/** Tracks which shards are responsive, so that a new snapshot does not wait for those that are not. */
export class AnsweringShards {
  /** The shards that did not answer in time, each with whether a probe to it is in flight. */
  readonly #silent = new Map<number, boolean>();
  #known: { readonly containers: AccountState['containers']; readonly all: Map<number, Anchor> } | undefined;

  list({ engine, catalog }: ShardServices): Map<number, Anchor> {
    const { containers } = engine.account;
    if (this.#known?.containers !== containers) {
      const all = new Map(catalog.list().flatMap((one) => [...anchorsOf(one)]));
      this.#known = { containers, all };
    }
    const answering = new Map(this.#known.all);
    for (const [shard, isProbed] of this.#silent) {
      const path = answering.get(shard)?.path;
      answering.delete(shard);
      if (path === undefined || isProbed) continue;
      this.#silent.set(shard, true);
      engine.items.endTransaction({ path, shard, transaction: 'probe' }).then(
        () => this.#silent.delete(shard),
        () => this.#silent.set(shard, false),
      );
    }
    return answering;
  }

  noteSilent(shard: number): void {
    if (!this.#silent.has(shard)) this.#silent.set(shard, false);
  }
}
