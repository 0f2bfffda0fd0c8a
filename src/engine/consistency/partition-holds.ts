/**
 * A forwarded transaction commits only if its items stay unchanged for one round trip, so nearer writers
 * could starve it. After it has lost to them, its region *holds* the logical partition, and the other writers
 * wait. A hold only orders attempts: each attempt is still validated, so a lost or expired hold is harmless.
 */
import type { Runtime } from '../../runtime/index.ts';
import type { LogicalPartition } from '../transaction-operations.ts';

/** The longest wait for a holder that has gone silent. */
const HOLD_MS_MAX = 1_000;

interface Hold {
  readonly region: string;
  readonly ended: Promise<void>;
  end(): void;
}

const nameOf = ({ path, partitionKey }: LogicalPartition): string =>
  JSON.stringify([path.database, path.container, partitionKey]);

export class PartitionHolds {
  readonly #runtime: Runtime;
  readonly #holds = new Map<string, Hold>();

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /**
   * What a writer of `region` must await; undefined if it may write now. A writer waits for one hold only.
   */
  turnOf(region: string, scope: LogicalPartition): Promise<void> | undefined {
    if (this.#holds.size === 0) return undefined;
    const hold = this.#holds.get(nameOf(scope));
    return hold?.region === region ? undefined : hold?.ended;
  }

  /** Does nothing if the partition is already held. */
  take(region: string, scope: LogicalPartition, holdMs: number): void {
    const name = nameOf(scope);
    if (this.#holds.has(name)) return;
    let resolve = (): void => undefined;
    const ended = new Promise<void>((given) => {
      resolve = given;
    });
    const end = (): void => {
      cancel();
      this.#holds.delete(name);
      resolve();
    };
    const cancel = this.#runtime.after(Math.min(holdMs, HOLD_MS_MAX), end);
    this.#holds.set(name, { region, ended, end });
  }

  release(region: string, scope: LogicalPartition): void {
    const hold = this.#holds.get(nameOf(scope));
    if (hold?.region === region) hold.end();
  }
}
