import { type Origin, VersionVector } from '../../causality/index.ts';

export interface Survivors {
  /** Origins that no longer write. If no region has one of their writes, it is permanently lost. */
  readonly writers: readonly Origin[];
  /**
   * The vector of each region that counts. Undefined for one that has not reported: it may have everything.
   */
  readonly vectors: readonly (VersionVector | undefined)[];
}

/** `writes` without those of `writers` that no region has; the same object if none is lost. */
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
