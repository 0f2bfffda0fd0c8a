/** Long polling of the change feed: see `ChangeRequest.waitMs`. */
import { type Directory, shardsOf } from '../../account/index.ts';
import type { PartitionHost } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Containers } from '../catalog/containers.ts';
import { numbersOf } from '../catalog/region-partitions.ts';
import type { ChangeRequest, ChangeResult } from '../messages.ts';

export interface LongPollOptions {
  readonly runtime: Runtime;
  readonly directory: Pick<Directory, 'state' | 'onChange'>;
  readonly containers: Containers;
  readonly host: Pick<PartitionHost, 'onDurable' | 'onDropped'>;
  readonly operationTimeoutMs: number;
}

/** A poll waits for at most this share of the operation timeout; the last read needs the rest. */
const WAIT_SHARE = 0.5;
/**
 * A write in another shard does not wake a poll here, so remote partitions are read again at this interval.
 */
const REMOTE_POLL_MS = 100;

/** Repeats `read` whenever the container's log grows, until there is a change or the wait is over. */
export async function pollChanges(
  options: LongPollOptions,
  { waitMs = 0, ...request }: ChangeRequest,
  read: (request: ChangeRequest) => Promise<ChangeResult>,
): Promise<ChangeResult> {
  if (!(waitMs > 0)) return read(request);
  const { runtime, directory, host, containers, operationTimeoutMs } = options;
  const endMs =
    (request.requestedAtMs ?? runtime.monotonicMs()) + Math.min(waitMs, operationTimeoutMs * WAIT_SHARE);
  for (let { start } = request; ;) {
    const { record } = containers.owner(request.path, request.withDetails);
    const watched = numbersOf(record);
    const isSpanning = shardsOf(record).some((shard) => shard !== (directory.state.shard ?? 0));
    const cancels: (() => void)[] = [];
    // Subscribes before reading, so that a write during the read is not missed.
    const hasNews = new Promise<boolean>((resolve) => {
      const wake = (numbers: readonly number[]) => {
        if (numbers.some((number) => watched.has(number))) resolve(true);
      };
      const timer = runtime.after(Math.max(0, endMs - runtime.monotonicMs()), () => resolve(false));
      if (isSpanning) cancels.push(runtime.after(REMOTE_POLL_MS, () => resolve(true)));
      cancels.push(
        timer,
        host.onDurable(wake),
        directory.onChange(({ containers: now }) => {
          if (now[record.rid]?.definition.id !== record.definition.id) resolve(true);
        }),
        host.onDropped((number) => wake([number])),
      );
    });
    try {
      const result = await read({ ...request, start });
      if (result.isModified || runtime.monotonicMs() >= endMs || !(await hasNews)) return result;
      start = { kind: 'etag', etag: result.etag };
    } finally {
      for (const cancel of cancels) cancel();
    }
  }
}
