/** Keeps asking regions for their status, so that a region which does not answer delays no other. */

type Ask<Status> = (region: string) => Promise<Status | undefined>;

export class StatusWatch<Status> {
  readonly #ask: Ask<Status>;
  readonly #latest = new Map<string, Status | undefined>();
  readonly #asking = new Set<string>();

  constructor(ask: Ask<Status>) {
    this.#ask = ask;
  }

  /** Asks each region that has answered the previous question. */
  ask(regions: readonly string[]): void {
    for (const region of regions.filter((name) => !this.#asking.has(name))) {
      this.#asking.add(region);
      void this.#ask(region)
        .catch(() => undefined)
        .then((status) => {
          this.#latest.set(region, status);
          this.#asking.delete(region);
        });
    }
  }

  /** The region's last answer; undefined if it has given none, or has failed to. */
  of(region: string): Status | undefined {
    return this.#latest.get(region);
  }
}
