/** How the management API and the resource provider order a restore into their account. */

/** What an operator wants restored. */
export interface RestoreOrder {
  readonly database: string;
  /** Undefined for all containers of the database. */
  readonly container?: string | undefined;
  /** Unix milliseconds. By default the end of the backup, or else the last moment before the drop. */
  readonly atMs?: number | undefined;
  /** The new name of the database; for a container, its new name or `DATABASE/CONTAINER`. */
  readonly as?: string | undefined;
  readonly disableTtl?: boolean | undefined;
}

export interface RestoreResult {
  readonly atMs: number;
  /** As `DATABASE/CONTAINER`. */
  readonly containers: readonly string[];
  readonly itemCount: number;
  readonly warnings: readonly string[];
  /** Whether writes, users or indexes may be missing. A warning names each such gap. */
  readonly isPartial?: boolean;
}

/** A restore that the console or the provider has ordered, or one of `orrery restore`. */
export interface RestoreJob extends RestoreOrder {
  readonly id: string;
  readonly requestedMs: number;
  readonly state: 'waiting' | 'running' | 'succeeded' | 'failed';
  /** While it runs: the bytes of its current phase, which is `verifying`, `reading` or `restoring`. */
  readonly progress?: { readonly phase: string; readonly doneBytes: number; readonly totalBytes?: number };
  readonly result?: RestoreResult;
  readonly error?: string;
}

/** Takes the orders of the console and the resource provider. */
export interface RestoreOrders {
  /** The latest jobs, newest first. */
  list(): readonly RestoreJob[];
  /** Whether a backup policy or a continuous backup is there to serve an order. */
  readonly isAvailable: boolean;
  /**
   * With `source`, it restores what the backup policy of that other account keeps.
   * @throws DatabaseError `BadRequest` if neither a policy nor a continuous backup can serve the order.
   */
  add(order: RestoreOrder, source?: RestoreOrders): RestoreJob;
}

const TIME = /^(\d{4}-\d\d-\d\d)T\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/;

/** Unix milliseconds. NaN without a zone, and for 30 February, which `Date.parse` would move into March. */
export function parseRestoreTime(text: string): number {
  const day = TIME.exec(text)?.[1];
  const ms = Date.parse(text);
  return day !== undefined && !Number.isNaN(ms) && new Date(day).toISOString().startsWith(day)
    ? ms
    : Number.NaN;
}
