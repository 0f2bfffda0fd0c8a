/**
 * Keeps a retryable write from running twice when its client moves to another write region. There the retry
 * would look like a first attempt. Clients move when a region starts, or when another region becomes the
 * first running one. So for a short time after either event, a session's first write here asks the other
 * regions for earlier attempts. Other writes do not pay that cost.
 */
import { servingRegions } from '../../../account/index.ts';
import type { Operation, Services } from '../operation.ts';
import { isDown } from '../wire/primary.ts';
import { ask, endEarlierAttempts } from './earlier-attempts.ts';

/** Drivers give up a retry after 30 seconds without a server, by default. */
const WINDOW_MS = 60_000;

export class MovedSessions {
  #first: string | undefined;
  /** The membership epoch shows that another region was first meanwhile, even if no write came here then. */
  #epoch: number | undefined;
  /** When a write first saw the current first region and epoch, and whether it followed other ones. */
  #sinceMs = 0;
  #hasChanged = false;
  /**
   * The regions that failed to answer since `#sinceMs`. They are not asked again, or an isolated region would
   * wait for them on every write.
   */
  readonly #silent = new Set<string | undefined>();
  /** The sessions whose commands this region has forwarded to a home since `#sinceMs`. */
  readonly #forwarded = new Set<string>();

  /**
   * Whether the command may be a retry from another region. `lastMs` is when the session's previous command
   * began here, if any did.
   */
  mayHaveMoved({ services, startedMs, retry }: Operation, lastMs: number | undefined): boolean {
    const { account } = services.engine;
    if (!account.multipleWriteRegions || account.regions.length === 1 || retry === undefined) return false;
    if (!this.#isInWindow(services, startedMs) || this.#forwarded.has(retry.session)) return false;
    if (lastMs !== undefined && lastMs >= this.#sinceMs) return false;
    // After this region starts, nearly every session with `txnNumber` 1 is new, so skip those.
    return this.#hasChanged || retry.sequence > 1;
  }

  noteForwarded(services: Services, session: string): void {
    if (this.#isInWindow(services, services.runtime.nowMs())) this.#forwarded.add(session);
  }

  /** Also begins a new window if the first region or the epoch has changed. */
  #isInWindow(services: Services, nowMs: number): boolean {
    const { regions, epoch: raised, takeoverEpochs = 0 } = services.engine.account;
    // A takeover moves no client.
    const epoch = raised - takeoverEpochs;
    const first = regions.find(({ name }) => !isDown(services, name))?.name;
    if (first !== this.#first || epoch !== this.#epoch) {
      this.#hasChanged = this.#first !== undefined;
      this.#first = first;
      this.#epoch = epoch;
      this.#sinceMs = nowMs;
      this.#silent.clear();
      this.#forwarded.clear();
    }
    if (nowMs - this.#sinceMs <= WINDOW_MS) return true;
    if (this.#forwarded.size > 0) this.#forwarded.clear();
    return false;
  }

  /**
   * Fences the command's attempts in the other regions that answer, and waits for their retry records to
   * arrive.
   */
  async takeOver(operation: Operation): Promise<void> {
    const { catalog, engine } = operation.services;
    const collection = catalog.find(operation.namespace);
    // A decider has every attempt, whichever region the client has sent it to.
    if (collection === undefined || operation.decided !== undefined) return;
    const regions = servingRegions(engine.account)
      .map(({ name }) => name)
      .filter(
        (name) => name !== engine.region && !this.#silent.has(name) && !isDown(operation.services, name),
      );
    await ask(operation, collection, { fence: 'lift' });
    const silent = await endEarlierAttempts(operation, {
      collections: [collection],
      regions,
      isPersistent: false,
      skipsSilent: true,
    });
    for (const region of silent) this.#silent.add(region);
  }
}
