/**
 * *Stray items* are intact, but have no place in a salvaged partition: they follow a lost entry, lie in a
 * store or checkpoint with a damaged block, or belong to a container that the account has lost.
 */
import { type HybridTime, VersionVector } from '../../causality/index.ts';
import { BlobDamagedError } from '../../log/index.ts';
import {
  Checkpoint,
  checkpointDocuments,
  decodeEntry,
  holds,
  type ItemKey,
  parseCheckpointName,
  peekDot,
  type StoredDocument,
  storedDocuments,
} from '../../partition/index.ts';
import type { PartitionPlan } from './log-rebuild.ts';
import { logsOf, type ShardRemains } from './shard-remains.ts';

/** An item's last write in the log. A deletion has no body. */
type LoggedWrites = Map<ItemKey, { readonly time: HybridTime; readonly body: Uint8Array | undefined }>;

/** Calls `take` with the JSON text of each item whose newest readable version the plan gives up. */
export async function findStrayItems(
  remains: ShardRemains,
  plan: PartitionPlan,
  take: (body: Uint8Array) => Promise<void>,
): Promise<void> {
  const { lineage, end } = plan;
  const { kept, logged } = await readLog(remains, plan);
  const seen = new Set<ItemKey>();
  const takeAll = async (documents: AsyncIterable<StoredDocument>) => {
    for await (const { key, put } of documents) {
      if (seen.has(key) || !holds(lineage.range, key) || (logged.get(key)?.time ?? 0) >= put.time) continue;
      seen.add(key);
      if (!kept.covers(put.dot)) await take(put.body);
    }
    return true;
  };
  // A source from before the log's head would bring back items whose deletion was trimmed.
  const oldest = Math.max(end + 1, remains.extent(lineage).head - 1);
  const stored = (await remains.storedLsn(lineage.number)) ?? Number.MAX_SAFE_INTEGER;
  const checkpoints = await damagedAndIntactCheckpoints(remains, plan);
  const sources = [
    {
      lsn: stored,
      read: () => remains.withStore((store) => takeAll(storedDocuments(store, lineage.number))),
    },
    ...checkpoints.map((one) => ({ lsn: one.position.lsn, read: () => takeAll(checkpointDocuments(one)) })),
  ];
  for (const { lsn, read } of sources.sort((a, b) => b.lsn - a.lsn)) if (lsn >= oldest) await read();
  for (const [key, { body }] of logged) if (body !== undefined && !seen.has(key)) await take(body);
}

/** The writes that the plan keeps, and those that the log has after them. */
async function readLog(
  remains: ShardRemains,
  { lineage, base, end }: PartitionPlan,
): Promise<{ readonly kept: VersionVector; readonly logged: LoggedWrites }> {
  const kept = base?.position.vector.clone() ?? new VersionVector();
  const logged: LoggedWrites = new Map();
  const first = Math.max(remains.extent(lineage).head, (base?.position.lsn ?? 0) + 1);
  for await (const { lsn, entries } of remains.entries(lineage, first)) {
    if (lsn <= end) {
      for (const { origin, n } of entries.map(peekDot)) kept.advance(origin, n);
      continue;
    }
    for (const { itemKey, operation } of entries.flatMap((entry) => decodeEntry(entry).changes)) {
      const { kind, time } = operation;
      if (kind === 'settle' || kind === 'refer' || !holds(lineage.range, itemKey)) continue;
      if (time >= (logged.get(itemKey)?.time ?? 0))
        logged.set(itemKey, { time, body: kind === 'put' ? Buffer.from(operation.body) : undefined });
    }
  }
  return { kept, logged };
}

async function damagedAndIntactCheckpoints(
  { catalog }: ShardRemains,
  { lineage }: PartitionPlan,
): Promise<Checkpoint[]> {
  const found: Checkpoint[] = [];
  for (const name of await catalog.blobs.list()) {
    const parts = parseCheckpointName(name.split('.', 2).join('.'));
    if (parts?.stage !== 'checkpoint' || !logsOf(lineage).includes(parts.partition)) continue;
    try {
      found.push(await Checkpoint.open(catalog.blobs, name, catalog.compression));
    } catch (error) {
      if (!(error instanceof BlobDamagedError)) throw error;
    }
  }
  return found;
}
