import { type Origin, VersionVector } from '../../causality/index.ts';

export interface Survivors {
  /** Origins that write no more: what nobody has of theirs nobody ever will. */
  readonly writers: readonly Origin[];
  /** What each region has that is counted on; undefined for one that has not said: it may have everything. */
  readonly vectors: readonly (VersionVector | undefined)[];
}

/** What is left of `writes`: without those of `writers` that no region has. `writes` itself when all are. */
export function leftOf(writes: VersionVector, { writers, vectors }: Survivors): VersionVector {
  const had = new Map<Origin, number>();
  for (const writer of writers) {
    const n = writes.get(writer);
    const most = Math.max(0, ...vectors.map((vector) => vector?.get(writer) ?? n));
    if (most < n) had.set(writer, most);
  }
  if (had.size === 0) return writes;
  return new VersionVector([...writes.entries()].map(([origin, n]) => [origin, had.get(origin) ?? n]));
}
