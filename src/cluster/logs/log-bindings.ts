/**
 * Keeps a shard from getting a second log. A node with a wrong `--log` URL would find an empty log there, and
 * number the region's writes from 1 again. So before a new log is used, the coordinator records its random
 * *identity* under its *stream*, the name of the shard's log, and refuses any other identity from then on.
 */
import { ClusterError } from '../cluster-error.ts';
import { MISPLACED } from './log-groups.ts';
import type { LoggedValue } from './logged-value.ts';

/** The identity of each shard's log, by stream. */
export type Bindings = Readonly<Record<string, string>>;

/**
 * Binds each stream to the identity of its log. A write stores all bindings, so waiting calls share the next
 * write.
 */
export class Binder {
  readonly #bindings: LoggedValue<Bindings>;
  readonly #waiting = new Map<string, string>();

  constructor(bindings: LoggedValue<Bindings>) {
    this.#bindings = bindings;
  }

  /** The first identity counts. @throws ClusterError for any other. */
  async bind(stream: string, identity: string): Promise<void> {
    if (!this.#waiting.has(stream)) this.#waiting.set(stream, identity);
    await this.#bindings.update((bindings) => {
      const added = [...this.#waiting].filter(([name]) => bindings[name] === undefined);
      this.#waiting.clear();
      return { ...bindings, ...Object.fromEntries(added) };
    });
    const bound = this.#bindings.value[stream];
    if (bound === undefined) throw new ClusterError('the directory could not record the log');
    if (bound !== identity)
      throw new ClusterError(
        `${MISPLACED}; give all of its nodes the same --log and --log-group, ` +
          'or remove the region by force and add it again if its log is lost',
      );
  }
}
