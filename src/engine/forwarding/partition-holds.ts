/**
 * A forwarded attempt commits only if its items stay unchanged for one round trip, so nearer writers
 * could starve it. After it has lost to them, its region *holds* the logical partition, and the other writers
 * wait. A hold only orders attempts: each attempt is still validated, so a lost or expired hold is harmless.
 */
import type { Runtime } from '../../runtime/index.ts';
import type { Subject } from '../links/questions.ts';

/** The longest wait for a holder that has gone silent. */
const HOLD_MS_MAX = 1_000;

interface Hold {
  readonly region: string;
  readonly ended: Promise<void>;
  end(): void;
}

const namesOf = (scope: Subject): string[] =>
  [scope, ...(scope.others ?? [])].map(({ path, partitionKey }) =>
    JSON.stringify([path.database, path.container, partitionKey]),
  );

export class PartitionHolds {
  readonly #runtime: Runtime;
  readonly #holds = new Map<string, Hold>();

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /**
   * What a writer of `region` must await; undefined if it may write now. A writer waits for one hold only.
   */
  turnOf(region: string, scope: Subject): Promise<void> | undefined {
    if (this.#holds.size === 0) return undefined;
    const holds = namesOf(scope).map((name) => this.#holds.get(name));
    return holds.find((hold) => hold !== undefined && hold.region !== region)?.ended;
  }

  /** Skips the partitions that are already held. */
  take(region: string, scope: Subject, holdMs: number): void {
    for (const name of namesOf(scope)) if (!this.#holds.has(name)) this.#take(region, name, holdMs);
  }

  release(region: string, scope: Subject): void {
    for (const name of namesOf(scope)) {
      const hold = this.#holds.get(name);
      if (hold?.region === region) hold.end();
    }
  }

  #take(region: string, name: string, holdMs: number): void {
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
}
