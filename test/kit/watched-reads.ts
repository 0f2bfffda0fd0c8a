import { onTestFinished, vi } from 'vitest';
import { PartitionHost } from '../../src/partition/index.ts';
import { wrapped } from './wrapped.ts';

/** Until the test ends, counts what all partitions read. `onRead` may slow each batch of items down. */
export function watchReads(onRead: (itemCount: number) => unknown = () => undefined) {
  const counts = { items: 0, openSources: 0 };
  const { openSource, scanKeys } = PartitionHost.prototype;
  const read = async (batch) => {
    counts.items += batch.length;
    if (batch.length > 0) await onRead(batch.length);
    return batch;
  };
  const spies = [
    vi.spyOn(PartitionHost.prototype, 'openSource').mockImplementation(async function (...all) {
      const source = await openSource.apply(this, all);
      counts.openSources++;
      return wrapped(source, {
        load: (numbers) => source.load(numbers).then(read),
        close: () => source.close().then(() => void counts.openSources--),
      });
    }),
    vi.spyOn(PartitionHost.prototype, 'scanKeys').mockImplementation(async function* (...all) {
      for await (const batch of scanKeys.apply(this, all)) yield await read(batch);
    }),
  ];
  const stop = () => {
    for (const spy of spies) spy.mockRestore();
  };
  onTestFinished(stop);
  return { counts, stop };
}
