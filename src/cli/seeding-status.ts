import { setTimeout as sleep } from 'node:timers/promises';
import { demandManagement, type ManagementTarget } from './management-client.ts';
import { describeCopy, megabytes, readStorage } from './storage-status.ts';
import type { Terminal } from './terminal.ts';

interface Figures {
  readonly totalBytes: number;
  readonly copiedBytes: number;
  readonly loadedBytes: number;
}

/** A row of `/seeding`. */
interface SeedingRow extends Figures {
  readonly region: string;
  readonly isDone: boolean;
  readonly shards: readonly (Figures & { readonly shard: number })[];
}

const POLL_MS = { adding: 250, added: 1_000 };
/** `regions add` stops following a region that has made no progress in this many polls. */
const STALLED_POLLS = 30;

export async function readSeeding(target: ManagementTarget): Promise<SeedingRow[]> {
  return (await demandManagement(target, 'GET', '/seeding')) as SeedingRow[];
}

const isWhole = ({ totalBytes, loadedBytes }: Figures) => totalBytes > 0 && loadedBytes === totalBytes;

function describeFigures({ totalBytes, copiedBytes, loadedBytes }: Figures): string {
  return `copied ${megabytes(copiedBytes)} of ${megabytes(totalBytes)}, loaded ${megabytes(loadedBytes)}`;
}

function describeRegion(row: SeedingRow): string {
  const { region, isDone, totalBytes, shards } = row;
  if (isDone) return `${region}  seeded: ${megabytes(totalBytes)}`;
  const filled = shards.filter((shard) => shard.totalBytes > 0);
  const whole =
    shards.length > 1 ? `, ${filled.filter(isWhole).length} of ${filled.length} shards whole` : '';
  return `${region}  seeding: ${describeFigures(row)}${whole}`;
}

/** A line for each region, and one for each of its shards if it has several. */
export function describeSeeding(rows: readonly SeedingRow[]): string[] {
  return rows.flatMap((row) => [
    describeRegion(row),
    ...(row.shards.length > 1 ? row.shards : []).map(
      (one) => `  shard ${one.shard}  ${describeFigures(one)}`,
    ),
  ]);
}

/**
 * Shows the progress of a region while it is being added, and then for as long as it copies or loads. It does
 * not wait for a region that has no nodes, or whose sources are down.
 */
export async function followSeeding(
  target: ManagementTarget,
  adding: Promise<number>,
  terminal: Terminal,
): Promise<number> {
  const followed = new Set<string>();
  let [shown, reachedBytes, patience] = ['', 0, 0];
  for (let code: number | undefined; ;) {
    if (code === undefined) code = await Promise.race([adding, sleep(POLL_MS.adding, undefined)]);
    else await sleep(POLL_MS.added);
    const [all, storage] = await Promise.all([
      readSeeding(target).catch(() => undefined),
      readStorage(target).catch(() => []),
    ]);
    for (const { region, isDone, totalBytes } of all ?? [])
      if (!isDone && totalBytes > 0) followed.add(region);
    const rows = all?.filter(({ region }) => followed.has(region)) ?? [];
    const copies = storage.flatMap(({ region, seeding }) =>
      seeding ? `${region}  ${describeCopy(seeding)}` : [],
    );
    const text = (rows.length > 0 ? rows.map(describeRegion) : copies).join('; ');
    if (text !== '' && text !== shown) terminal.err(text);
    shown = text;
    const bytes = rows.reduce((sum, row) => sum + row.copiedBytes + row.loadedBytes, 0);
    patience = bytes > reachedBytes ? STALLED_POLLS : patience - 1;
    reachedBytes = Math.max(reachedBytes, bytes);
    // A missing answer, as during an election of the coordinator, does not mean that seeding is done.
    const isUnfinished = all === undefined || rows.some(({ isDone }) => !isDone);
    if (code !== undefined && (code !== 0 || !(copies.length > 0 || (isUnfinished && patience > 0))))
      return code;
  }
}
