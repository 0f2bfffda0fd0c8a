/**
 * With several write regions, a retry can reach another region than its first attempt, and looks like a
 * first attempt there. Clients move when a region starts or another becomes the first. For a short time after
 * either, a session's first write here therefore asks the other regions. No other write pays for that.
 */
import { servingRegions } from '../../../account/index.ts';
import type { Operation } from '../operation.ts';
import { ask, endEarlierAttempts } from './earlier-attempts.ts';

/** Drivers give up a retry after 30 seconds without a server, by default. */
const WINDOW_MS = 60_000;

export class MovedSessions {
  #first: string | undefined;
  /** When a write first met the present first region, and whether it had met another before. */
  #sinceMs = 0;
  #hasChanged = false;
  /** The regions that have not answered since then. An isolated region must not wait for them each time. */
  readonly #silent = new Set<string | undefined>();

  /** `lastMs`: when the session's previous command began here, if one did. */
  mayHaveMoved({ services, startedMs, retry }: Operation, lastMs: number | undefined): boolean {
    const { account } = services.engine;
    if (!account.multipleWriteRegions || account.regions.length === 1 || retry === undefined) return false;
    const first = account.regions[0]?.name;
    if (first !== this.#first) {
      this.#hasChanged = this.#first !== undefined;
      this.#first = first;
      this.#sinceMs = startedMs;
      this.#silent.clear();
    }
    if (startedMs - this.#sinceMs > WINDOW_MS || (lastMs !== undefined && lastMs >= this.#sinceMs))
      return false;
    // After a start, nearly every session with the number 1 is new.
    return this.#hasChanged || retry.sequence > 1;
  }

  /** Brings the retry records of the command here, from the regions that answer. */
  async takeOver(operation: Operation): Promise<void> {
    const { catalog, engine } = operation.services;
    const collection = catalog.find(operation.namespace);
    if (collection === undefined) return;
    const regions = servingRegions(engine.account)
      .map(({ name }) => name)
      .filter((name) => name !== engine.region && !this.#silent.has(name));
    await ask(operation, collection, { fence: 'lift' });
    const silent = await endEarlierAttempts(operation, {
      collections: [collection],
      regions,
      isPersistent: false,
    });
    for (const region of silent) this.#silent.add(region);
  }
}
