import type { Json, JsonObject } from '../../base/index.ts';
import type { Documents } from '../../monitor/index.ts';

/** What the control plane keeps: in files on one machine, and in the account directory's log in a cluster. */
export interface ServiceStore {
  /** The default account's metrics history, events and alert rules. */
  readonly monitor: Documents;
  /** The provider's state; undefined if it was never written. */
  read(): Promise<Json | undefined>;
  /** Replaces the provider's state atomically. */
  write(value: Json): Promise<void>;
  appendAudit(entry: JsonObject): Promise<void>;
  /** Audit entries before a position as `value`, newest first, and the next page's position as `before`. */
  auditPage(before: number): Promise<JsonObject>;
}
