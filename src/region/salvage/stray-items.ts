/**
 * *Stray items* are intact, but have no place in a salvaged partition: they follow a lost entry, lie in a
 * store or checkpoint that is damaged in parts, or belong to a container that the account has lost.
 */
import { type HybridTime, VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import {
  checkpointDocuments,
  decodeEntry,
  holds,
  type ItemKey,
  looseDocuments,
  peekDot,
  type StoredDocument,
  storedDocuments,
} from '../../partition/index.ts';
import type { KeyRange } from '../../store/index.ts';
import type { PartitionPlan } from './log-rebuild.ts';
import type { Lineage, ShardRemains } from './shard-remains.ts';

/** An item's last write in the log. A deletion has no body. */
type LoggedWrites = Map<ItemKey, { readonly time: HybridTime; readonly body: Uint8Array | undefined }>;

/** A copy of a partition's items, as of an LSN. */
interface Source {
  readonly lsn: Lsn;
  readonly read: (take: (documents: AsyncIterable<StoredDocument>) => Promise<void>) => Promise<unknown>;
}

export interface Strays {
  /** Whether the items come from a copy that is older than the log, and so may have been deleted since. */
  readonly isOutdated: boolean;
  /** The items that the kept writes may have, and whose last readable write deletes them. */
  readonly deleted: readonly ItemKey[];
}

/** Calls `take` with the JSON text of each item whose newest readable version the plan gives up. */
export async function findStrayItems(
  remains: ShardRemains,
  plan: PartitionPlan,
  take: (body: Uint8Array) => Promise<void>,
): Promise<Strays> {
  const { lineage, end } = plan;
  const { kept, logged } = await readLog(remains, plan);
  const seen = new Set<ItemKey>();
  const takeAll = async (documents: AsyncIterable<StoredDocument>) => {
    for await (const { key, put } of documents) {
      if (seen.has(key) || !holds(lineage.range, key) || (logged.get(key)?.time ?? 0) >= put.time) continue;
      seen.add(key);
      if (!kept.covers(put.dot)) await take(put.body);
    }
  };
  // A source from before the log's head would bring back items whose deletion was trimmed.
  const oldest = Math.max(end + 1, remains.extent(lineage).head - 1);
  const sources = (await sourcesOf(remains, lineage)).sort((a, b) => b.lsn - a.lsn);
  for (const { lsn, read } of sources) if (lsn >= oldest) await read(takeAll);
  const isLastResort = end === 0 && seen.size === 0;
  for (const { lsn, read } of sources) if (isLastResort && lsn < oldest) await read(takeAll);
  const isOutdated = isLastResort && seen.size > 0;
  const deleted: ItemKey[] = [];
  for (const [key, { body }] of logged) {
    if (seen.has(key)) continue;
    if (body !== undefined) await take(body);
    else if (end > 0) deleted.push(key);
  }
  return { isOutdated, deleted };
}

async function sourcesOf(remains: ShardRemains, lineage: Lineage): Promise<Source[]> {
  const { number } = lineage;
  const stored = await remains.storedLsn(number);
  /** Undefined while no read of the store has come to its end. */
  let damage: readonly KeyRange[] | undefined;
  const readStore: Source['read'] = async (take) => {
    damage = await remains.withStore(async (store) => {
      await take(storedDocuments(store, number));
      return store.files?.damage() ?? [];
    });
  };
  const isUnread = (key: Buffer) =>
    damage?.some(({ from, to }) => key.compare(from) >= 0 && key.compare(to) < 0) ?? true;
  // Of two sources at one LSN, the one that comes first here is read first.
  const sources: Source[] = [{ lsn: stored ?? Number.MAX_SAFE_INTEGER, read: readStore }];
  for (const { runs, lsn } of await remains.looseRuns(number)) {
    const isWanted = runs.isSetAside ? () => true : isUnread;
    sources.push({
      lsn: runs.isSetAside ? lsn : (stored ?? (lsn || Number.MAX_SAFE_INTEGER)),
      read: (take) => take(looseDocuments(runs, number, isWanted)),
    });
  }
  for (const { name, lsn } of await remains.checkpointFiles(lineage))
    sources.push({ lsn, read: (take) => take(checkpointDocuments(remains.catalog, name)) });
  return sources;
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
