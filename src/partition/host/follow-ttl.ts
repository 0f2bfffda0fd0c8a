/**
 * Keeps a partition in step with its container's time to live. The *expiry index* orders the items by their
 * deadlines, so that expired ones are found without a scan. It exists only while the container has a
 * `defaultTtl`, and is built again when `ttlPath` changes, the property from which an item's time counts. A
 * mark in the store records that the index is complete.
 */
import { expiryMarkKey } from '../codec/store-key.ts';
import { buildExpiryIndex } from './expiry-index.ts';
import type { PartitionRules } from './host-options.ts';

/** Applies a container's time to live, and builds or abandons the partition's expiry index. */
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
  // Only one build runs at a time. The rule may have changed again by the time that it has ended.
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
