import { expiryMarkKey } from '../codec/store-key.ts';
import type { PartitionRules } from '../host/host-options.ts';
import { buildExpiryIndex } from './expiry-index.ts';

/** Puts a container's time to live in force, and builds or gives up the partition's order of deadlines. */
export async function followTtl(
  build: Parameters<typeof buildExpiryIndex>[0],
  { defaultTtl, ttlPath }: Pick<PartitionRules, 'defaultTtl' | 'ttlPath'>,
  onFailed: (error: unknown) => void,
): Promise<void> {
  const { partition, store } = build;
  if (partition.isEnded) return;
  const { expiry } = partition;
  expiry.defaultTtl = defaultTtl;
  expiry.ttlPath = ttlPath;
  // One build at a time, and it ends with the mark; the rule may have changed once more by then.
  while (expiry.building !== undefined) await expiry.building;
  if (partition.isEnded) return;
  if (expiry.defaultTtl === undefined && expiry.isIndexed) {
    expiry.isIndexed = false;
    await store.write([{ key: expiryMarkKey(partition.number), value: undefined }]);
  } else if (
    expiry.defaultTtl !== undefined &&
    (!expiry.isIndexed || expiry.basis.ttlPath !== expiry.ttlPath)
  ) {
    expiry.building = buildExpiryIndex(build)
      .catch(onFailed)
      .finally(() => {
        expiry.building = undefined;
      });
  }
  await expiry.building;
}
