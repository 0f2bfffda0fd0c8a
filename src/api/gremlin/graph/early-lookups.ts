/**
 * Begins the lookups of the ids that a traversal will need together with its first, so that they share one
 * scan.
 */
import type { ContainerPath } from '../../../engine/index.ts';
import type { ScanScheduler } from './scan-scheduler.ts';

const EXPECTED_IDS_MAX = 4;

type Lookup = ReturnType<ScanScheduler['findById']>;

export class EarlyLookups {
  readonly #scans: ScanScheduler;
  readonly #path: ContainerPath;
  readonly #expectedIds: string[] = [];
  readonly #begun = new Map<string, Lookup>();

  constructor(scans: ScanScheduler, path: ContainerPath) {
    this.#scans = scans;
    this.#path = path;
  }

  expect(id: string): void {
    if (this.#expectedIds.length < EXPECTED_IDS_MAX) this.#expectedIds.push(id);
  }

  /**
   * The lookup of `id` that has already begun, if any; begins those of the other expected ids. Without
   * `mayBeEarly`, it only discards that lookup.
   */
  take(id: string, mayBeEarly: boolean): Lookup | undefined {
    for (const expected of mayBeEarly ? this.#expectedIds.splice(0) : []) {
      if (expected === id || this.#begun.has(expected)) continue;
      // If the shared scan fails, the lookup that began it reports the error.
      this.#begun.set(
        expected,
        this.#scans.findById(this.#path, expected).catch(() => undefined),
      );
    }
    const lookup = mayBeEarly ? this.#begun.get(id) : undefined;
    this.#begun.delete(id);
    return lookup;
  }
}
