/**
 * A *long request* reads and writes in several steps, and must end in the region where it began: a MongoDB
 * transaction or command on many documents, or a Gremlin traversal that writes. Before a planned move of a
 * home, the coordinator waits for those that are running, and holds new ones (decision 198).
 */
import { type Directory, HOME_NOTICE_MS } from '../../account/index.ts';
import { type Runtime, waitUntil } from '../../runtime/index.ts';
import type { ContainerPath } from '../messages.ts';

export interface LongRequest {
  /** Notes a further container that the request writes to. */
  add(path: ContainerPath): void;
  /** Idempotent. */
  end(): void;
}

interface Running {
  /** Of the account, when the request began. */
  readonly revision: number;
  readonly paths: ContainerPath[];
}

const POLL_MS = 20;
/** A hold ends by itself if the coordinator is lost. */
const HOLD_MS_MAX = HOME_NOTICE_MS + 2_000;

/** The long requests of one shard's APIs. */
export class LongRequests {
  readonly #runtime: Runtime;
  readonly #directory: Pick<Directory, 'state'>;
  readonly #running = new Set<Running>();
  #hold = { revision: 0, endMs: 0 };

  constructor(runtime: Runtime, directory: Pick<Directory, 'state'>) {
    this.#runtime = runtime;
    this.#directory = directory;
  }

  begin(first: ContainerPath): LongRequest {
    const running = { revision: this.#directory.state.revision, paths: [first] };
    this.#running.add(running);
    return {
      add: (path) => {
        if (!includes(running.paths, path)) running.paths.push(path);
      },
      end: () => void this.#running.delete(running),
    };
  }

  /** Whether the announced move has to wait for a request. */
  get delaysMove(): boolean {
    const notice = this.#directory.state.homeNotice;
    if (!notice) return false;
    return [...this.#running].some(({ revision, paths }) => {
      // A request may have been admitted just before the hold. No hold stops one that begins elsewhere.
      const awaited = revision < notice.revision ? paths : paths.slice(0, notice.isHolding ? 1 : 0);
      return awaited.some((path) => includes(notice.paths, path));
    });
  }

  /** Whether a new long request on the container must wait. */
  holds(path: ContainerPath): boolean {
    const notice = this.#directory.state.homeNotice;
    if (notice?.isHolding !== true || !includes(notice.paths, path)) return false;
    const [{ revision }, nowMs] = [notice, this.#runtime.monotonicMs()];
    if (this.#hold.revision !== revision) this.#hold = { revision, endMs: nowMs + HOLD_MS_MAX };
    return nowMs < this.#hold.endMs;
  }

  async awaitRelease(path: ContainerPath): Promise<void> {
    await waitUntil(this.#runtime, () => !this.holds(path), { pollMs: POLL_MS });
  }
}

function includes(paths: readonly ContainerPath[], { database, container }: ContainerPath): boolean {
  return paths.some((one) => one.container === container && one.database === database);
}
