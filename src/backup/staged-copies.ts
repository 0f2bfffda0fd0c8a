import type { BackupListing, BackupQuery, StagedBlocks } from '../api/management/index.ts';
import { RefusedRequestError } from '../log/index.ts';

/** What a backup in a bucket offers besides its blobs. */
export interface BackupBucket {
  readonly endpoint: string;
  /** Appends a staged object to a blob, like a write and a sync. The object store copies the bytes itself. */
  adopt(name: string, offset: number, staged: StagedBlocks): Promise<void>;
}

type StageQuery = Extract<BackupQuery, { kind: 'stageCheckpoint' | 'stageEntries' }>;

/** Less than this is not worth two more requests to the store. */
const BYTES_MIN = 1 << 20;
const PARALLEL_COPIES = 8;

/**
 * Lets shard leaders upload (*stage*) large parts of a backup to the cluster's bucket, from which the object
 * store copies them into the backup. The bytes then pass through neither the coordinator nor this process,
 * and the leaders need no access to the backup.
 */
export class StagedCopies {
  readonly #bucket: BackupBucket | undefined;
  readonly #ask: (query: BackupQuery) => Promise<Buffer>;
  readonly #warn: ((message: string) => void) | undefined;
  #isOffered = false;
  #isRefused = false;

  constructor(
    bucket: BackupBucket | undefined,
    ask: (query: BackupQuery) => Promise<Buffer>,
    warn: ((message: string) => void) | undefined,
  ) {
    this.#bucket = bucket;
    this.#ask = ask;
    this.#warn = warn;
  }

  note({ stagesAt }: BackupListing): void {
    this.#isOffered = stagesAt !== undefined && stagesAt === this.#bucket?.endpoint;
  }

  /** Whether data of about this size should be staged. */
  suits(bytes: number): boolean {
    return this.#isOffered && !this.#isRefused && bytes >= BYTES_MIN;
  }

  /** Appends one staged object to a blob. Undefined if its source is gone, or if the store refuses copies. */
  async append(name: string, query: StageQuery): Promise<StagedBlocks | undefined> {
    const answer = await this.#ask(query);
    if (answer.length === 0) return undefined;
    const staged = JSON.parse(answer.toString()) as StagedBlocks;
    try {
      await this.#bucket?.adopt(name, query.offset, staged);
      return staged;
    } catch (error) {
      if (!(error instanceof RefusedRequestError)) throw error;
      this.#isRefused = true;
      this.#warn?.(`${error.message}. The backup goes on through the management listener`);
      return undefined;
    }
  }

  /** Runs `work` on each item, in parallel if staging is in use. After a failure it awaits running work. */
  async forEach<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
    const queue = [...items];
    const failures: unknown[] = [];
    const drain = async () => {
      while (queue.length > 0 && failures.length === 0)
        await work(queue.shift() as T).catch((error) => failures.push(error));
    };
    await Promise.all(Array.from({ length: this.suits(BYTES_MIN) ? PARALLEL_COPIES : 1 }, drain));
    if (failures.length > 0) throw failures[0];
  }
}
