/** `connection`: a client was disconnected before any API could read its request. */
export type UnservedKind = 'read' | 'write' | 'connection';
export type UnservedCounts = Readonly<Record<UnservedKind, number>>;

/**
 * Counts a region's requests that failed because no engine could answer them. Listeners and routers keep
 * this count, because they outlive the engine and its meter.
 */
export class UnservedRequests {
  #counts = { read: 0, write: 0, connection: 0 };

  /** Undefined stands for a request that the SLAs do not cover. */
  count(kind: UnservedKind | undefined): void {
    if (kind !== undefined) this.#counts[kind]++;
  }

  /** The counts since the previous call. */
  take(): UnservedCounts {
    const counts = this.#counts;
    this.#counts = { read: 0, write: 0, connection: 0 };
    return counts;
  }
}
