/**
 * A *log holder* is whatever keeps a log from being trimmed: a region or standby that lacks its entries, a
 * backup, a retention period, a failover, a split or a move. The trimmer notes the holders anew in each pass.
 */
import type { LogHolder } from '../../api/management/index.ts';
import type { StorageContext } from './storage-options.ts';

/** Regions and standbys always lag a little, and are reported only after this long. */
const REPORT_AFTER_MS: Partial<Record<LogHolder['kind'], number>> = { region: 5_000, standby: 30_000 };

const WARNINGS: Partial<Record<LogHolder['kind'], (name: string) => string>> = {
  region: (name) =>
    `trimming is held back by ${name}; the log grows up to --log-keep, and beyond that ${name} needs a seed`,
  handover: (name) =>
    `the log grows beyond --log-keep: ${name} has trimmed its own, and needs this one to merge their writes`,
};

/** Collects what keeps logs from being trimmed, for the status and the server's log. */
export class LogHolders {
  readonly #context: Pick<StorageContext, 'runtime' | 'warn'>;
  #noted = new Map<string, { readonly holder: LogHolder; readonly sinceMs: number }>();
  #previous = new Map(this.#noted);
  reported: readonly LogHolder[] = [];

  constructor(context: Pick<StorageContext, 'runtime' | 'warn'>) {
    this.#context = context;
  }

  note(holder: LogHolder): void {
    const key = `${holder.kind} ${holder.name}`;
    this.#noted.set(key, this.#previous.get(key) ?? { holder, sinceMs: this.#context.runtime.monotonicMs() });
  }

  /** Reports the holders that were noted since the last call. */
  report(): void {
    const { runtime, warn } = this.#context;
    const holders = [...this.#noted.values()]
      .filter(({ holder, sinceMs }) => runtime.monotonicMs() - sinceMs >= (REPORT_AFTER_MS[holder.kind] ?? 0))
      .map(({ holder }) => holder);
    for (const holder of holders) {
      const warning = WARNINGS[holder.kind]?.(holder.name);
      if (warning !== undefined && !this.reported.includes(holder)) warn(warning);
    }
    this.reported = holders;
    this.#previous = this.#noted;
    this.#noted = new Map();
  }
}
