import { demandManagement, type ManagementTarget } from './management-client.ts';

/** A row of `/storage`. */
interface StorageRow {
  readonly region: string;
  readonly checkpointBytes?: number;
  readonly trimHeldBy?: readonly string[];
  readonly logHolders?: readonly { readonly kind: string; readonly name: string }[];
  readonly fullRanges?: readonly string[];
  readonly incompleteRanges?: readonly string[];
  readonly damagedRanges?: readonly string[];
  readonly hasBackup?: boolean;
  readonly isDiskFull?: boolean;
  readonly seeding?: { readonly copiedBytes: number; readonly totalBytes: number };
  readonly objects?: { readonly waitingBytes: number; readonly outageMs: number; readonly problem?: string };
  readonly logDatabase?: { readonly streamingStandbys?: number; readonly warnings: readonly string[] };
}

/** Why log is kept from being trimmed, by the kind of holder. Regions and backups have their own fields. */
const HOLDS = {
  retention: 'log kept for the retention of',
  handover: 'log kept beyond --log-keep for a handover to',
  standby: 'log kept for the standby',
  split: 'log kept for a split of',
  move: 'log kept for a move of',
  failover: 'log kept for a failover of',
};

export function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}

export async function readStorage(target: ManagementTarget): Promise<StorageRow[]> {
  return (await demandManagement(target, 'GET', '/storage')) as StorageRow[];
}

export function describeStorage(rows: readonly StorageRow[]): string[] {
  const width = Math.max(0, ...rows.map(({ region }) => region.length));
  return rows.map((row) => {
    const {
      region,
      checkpointBytes = 0,
      trimHeldBy = [],
      logHolders = [],
      fullRanges = [],
      incompleteRanges = [],
      damagedRanges = [],
      hasBackup,
      isDiskFull,
      seeding,
      logDatabase,
      objects,
    } = row;
    const parts = [region.padEnd(width), `checkpoints ${megabytes(checkpointBytes)}`];
    if (isDiskFull) parts.push('DISK FULL: writes are refused');
    if (damagedRanges.length > 0) parts.push(`DAMAGED beyond repair: ${damagedRanges.join(', ')}`);
    if (fullRanges.length > 0) parts.push(`LOG FULL: writes are refused in ${fullRanges.join(', ')}`);
    if (incompleteRanges.length > 0)
      parts.push(`UNAVAILABLE until the rest of a transaction arrives: ${incompleteRanges.join(', ')}`);
    if (trimHeldBy.length > 0) parts.push(`trimming held back by ${trimHeldBy.join(', ')}`);
    if (hasBackup) parts.push('log kept for a backup');
    for (const [kind, text] of Object.entries(HOLDS)) {
      const names = logHolders.filter((holder) => holder.kind === kind).map(({ name }) => name);
      if (names.length > 0) parts.push(`${text} ${names.join(', ')}`);
    }
    if (seeding !== undefined) parts.push(describeCopy(seeding));
    if (logDatabase?.streamingStandbys !== undefined)
      parts.push(`streaming standbys ${logDatabase.streamingStandbys}`);
    for (const warning of logDatabase?.warnings ?? []) parts.push(`WARNING: ${warning}`);
    return [...parts, ...describeObjects(objects)].join('  ');
  });
}

function describeObjects(objects: StorageRow['objects']): string[] {
  if (objects === undefined) return [];
  const { waitingBytes, outageMs, problem } = objects;
  const outage = `OBJECT STORAGE FAILS for ${Math.ceil(outageMs / 1000)} s: ${problem}`;
  return [`in PostgreSQL ${megabytes(waitingBytes)}`, ...(problem === undefined ? [] : [outage])];
}

export function describeCopy({ copiedBytes, totalBytes }: NonNullable<StorageRow['seeding']>): string {
  if (totalBytes === 0) return 'seeding: waiting for checkpoints';
  return `seeding: copied ${megabytes(copiedBytes)} of ${megabytes(totalBytes)}`;
}
