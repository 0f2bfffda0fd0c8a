/** Tells when a retryable statement needs witnesses, and logs them; see partition/write/retry-witness.ts. */
import { type Directory, type PartitionRecord, regionsWithOwnWrites } from '../../account/index.ts';
import { logWitness, type PartitionReader } from '../../partition/index.ts';
import { type ContainerHandle, effectiveKeyOf, partitionFor } from '../catalog/container-handle.ts';
import type { EngineOptions } from '../engine-options.ts';
import type { ItemOperations } from '../items/item-operations.ts';
import type { RetryRequest } from '../model-operations.ts';

export interface WitnessOptions extends Pick<EngineOptions, 'peersOf'> {
  readonly directory: Directory;
  readonly items: ItemOperations;
}

/** See `RetryResult.lacksWriter`. */
export function lacksWriter(
  { directory: { state }, peersOf }: WitnessOptions,
  { record }: ContainerHandle,
  partition: PartitionReader,
): boolean | undefined {
  if (state.regions.length === 1 || record.partitions.length === 1) return undefined;
  const peers = peersOf(partition);
  const writers = regionsWithOwnWrites(state, record);
  if (new Set(writers.map(({ origin }) => origin)).size < 2) return undefined;
  return writers.some(({ origin, phase }) => phase !== undefined || peers.get(origin)?.isConnected === false);
}

/** See `RetryRequest.witnessOf`. */
export async function logWitnesses(
  { items }: WitnessOptions,
  handle: ContainerHandle,
  records: Iterable<PartitionRecord>,
  request: RetryRequest,
): Promise<void> {
  const { retry, witnessOf } = request;
  if (witnessOf === undefined || handle.record.partitions.length === 1) return;
  const written = partitionFor(handle, effectiveKeyOf(handle, witnessOf.partitionKey));
  const logIn = async (record: PartitionRecord): Promise<void> => {
    const { partition } = await items.openForTransaction(handle, record, record.range.min, request, true);
    await logWitness(partition, record.range.min, retry, witnessOf);
  };
  const wanted = [...records].filter(({ number }) => (number === written.number) === witnessOf.isBesideWrite);
  await Promise.all(wanted.map(logIn));
}
