/**
 * A region must never serve from a corrupt log, or from a disk that was restored from an older copy: it
 * cannot tell which writes its store lacks. But several regions can share a process, and the operator needs a
 * running server to wipe the damaged one. So such damage stops only that region. Only an operator wipes it,
 * because that loses the writes that no other region has.
 *
 * A failed sync or assertion still ends the process, because the extent of the damage is unknown. So does a
 * log of a newer format: the operator has started the wrong version. Damage that the store makes up for
 * is repaired, and does not come here (salvage/log-rebuild.ts, storage/log-repair.ts).
 */
import { DatabaseError } from '../errors/index.ts';
import { LogDamagedError } from '../log/index.ts';
import { DiskOutdatedError } from '../replication/index.ts';

/** One region's files are unusable. The other regions can keep running without it. */
export class RegionDamagedError extends DatabaseError {
  override name = 'RegionDamagedError';
  /** What was found, without the region's name. */
  readonly finding: string;

  constructor(region: string, finding: string, cause?: unknown) {
    super('ServiceUnavailable', `The region '${region}' cannot be used: ${finding}.`, { cause });
    this.finding = finding;
  }
}

/** Classifies a failure as damage to one region's disk; undefined if it may affect more than that. */
export function regionDamage(region: string, reason: unknown): RegionDamagedError | undefined {
  if (reason instanceof RegionDamagedError) return reason;
  const isDamage = reason instanceof LogDamagedError || reason instanceof DiskOutdatedError;
  return isDamage ? new RegionDamagedError(region, reason.message, reason) : undefined;
}

/** A partition knows no paths, so its findings get the folder of its shard here. Returns any other error. */
export function namingFolder(error: unknown, folder: string): unknown {
  if (error instanceof LogDamagedError && !error.message.includes(folder)) error.message += ` (in ${folder})`;
  return error;
}

/** Adds the next step to the damage of a region whose data no other region has. Returns any other error. */
export function withoutPeers(region: string, error: unknown): unknown {
  const damage = regionDamage(region, error);
  const step =
    'Restore a backup, or stop the server and run orrery salvage with its --data to keep what is intact';
  return damage === undefined ? error : new RegionDamagedError(region, `${damage.finding}. ${step}`, damage);
}

/** The log line that tells the operator how to recover. */
export function damageReport(region: string, finding: string): string {
  return (
    `region ${region} stays down: ${finding.replace(/\.$/, '')}. The other regions serve. Do not put back ` +
    'older files. To keep the writes that only this region has, stop the server and run orrery salvage ' +
    `with its --data. To give them up, run orrery fault wipe "${region}", then orrery fault start "${region}"`
  );
}

/**
 * Opens the regions, and returns those that stay down because they are damaged.
 * @throws RegionDamagedError if all are damaged, and any other error that keeps a region from opening.
 */
export async function openUndamaged(
  regions: readonly string[],
  open: (region: string) => Promise<void>,
): Promise<ReadonlyMap<string, RegionDamagedError>> {
  const damages = new Map<string, RegionDamagedError>();
  const opening = regions.map(async (region) => {
    try {
      await open(region);
    } catch (error) {
      if (!(error instanceof RegionDamagedError)) throw error;
      damages.set(region, error);
    }
  });
  await Promise.all(opening);
  const [first] = damages;
  if (first !== undefined && damages.size === regions.length) throw withoutPeers(...first);
  return damages;
}
