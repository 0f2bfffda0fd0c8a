/** What an operator should know about a PostgreSQL or etcd that still takes writes. */
import { type Durability, synchronousStandbys } from './postgres-durability.ts';

export interface EngineHealth {
  /** PostgreSQL's standbys that receive the primary's WAL as it is written. */
  readonly streamingStandbys?: number;
  /** The transactions that have begun since PostgreSQL's oldest snapshot was taken. */
  readonly snapshotAge?: number;
  /** Each warning names a problem and its fix. Its text stays the same while the problem lasts. */
  readonly warnings: readonly string[];
}

export interface PostgresFigures extends Required<Omit<EngineHealth, 'warnings'>> {
  /** The settings `orrery.zone` and `orrery.member_zones` of the primary, if the operator has made them. */
  readonly zone?: string | null;
  readonly memberZones?: string | null;
  /** `synchronous_standby_names`. */
  readonly standbys?: string;
}

/** An old snapshot slows each commit, which must step over the dead versions of its stream's row. */
const SNAPSHOT_AGE_MAX = 10_000;
const STANDBYS_MIN = 2;

export function postgresHealth(
  figures: PostgresFigures,
  durability: Durability,
  hostCount: number,
): EngineHealth {
  const { streamingStandbys, snapshotAge } = figures;
  const expected = Math.max(STANDBYS_MIN, hostCount - 1);
  const warnings: string[] = [];
  if (durability === 'majority' && streamingStandbys < expected)
    warnings.push(
      `PostgreSQL streams to ${streamingStandbys} of ${expected} standbys; ` +
        'start the missing member, or run patronictl reinit if it runs and does not catch up',
    );
  if (snapshotAge > SNAPSHOT_AGE_MAX)
    warnings.push(
      `a snapshot in PostgreSQL is over ${SNAPSHOT_AGE_MAX} transactions old, and slows each commit; ` +
        'end the session with the oldest backend_xmin in pg_stat_activity, and run pg_dump on a standby',
    );
  warnings.push(...zoneWarnings(figures));
  // A provider may replicate below PostgreSQL, where no standby shows.
  return durability === 'majority' ? { streamingStandbys, snapshotAge, warnings } : { snapshotAge, warnings };
}

/** Warns if the standbys that a commit waits for can all be in the primary's zone. */
function zoneWarnings({ zone, memberZones, standbys = '' }: PostgresFigures): string[] {
  if (!zone && !memberZones) return [];
  if (!zone || !memberZones)
    return ['PostgreSQL has only one of orrery.zone and orrery.member_zones; set both'];
  const pairs = memberZones.split(',').map((pair) => pair.split('=').map((word) => word.trim()));
  const { count, names } = synchronousStandbys(standbys);
  const near = names.filter((name) => pairs.some(([member, own]) => member === name && own === zone));
  if (near.length < count) return [];
  return [
    `PostgreSQL's synchronous standby ${near.join(', ')} is in the primary's zone ${zone}, ` +
      'so losing that zone can lose acknowledged writes; move the member, or tag it nosync and nofailover',
  ];
}

/** The coordinator's heartbeats make this many revisions in 21 hours. */
export const ETCD_REVISIONS_MAX = 100_000;
const ETCD_VERSION_MIN = '3.5.14';
const ETCD_TLS_PARAMETERS = ['ca', 'cert', 'key'];

export interface EtcdFindings {
  readonly url: URL | undefined;
  /** The versions of the members that answered. */
  readonly versions: readonly string[];
  /** Whether the revision ETCD_REVISIONS_MAX before the newest can still be read. */
  readonly hasLongHistory: boolean;
}

export function etcdHealth({ url, versions, hasLongHistory }: EtcdFindings): EngineHealth {
  const warnings = [...new Set(versions)]
    .filter((version) => version.localeCompare(ETCD_VERSION_MIN, 'en', { numeric: true }) < 0)
    .map((version) => `etcd ${version} is fit for trials only; use ${ETCD_VERSION_MIN} or later`);
  if (hasLongHistory)
    warnings.push(
      `etcd keeps over ${ETCD_REVISIONS_MAX} old revisions, and stops taking writes when they fill its ` +
        'quota; run it with --auto-compaction-retention 1h',
    );
  const known = url?.protocol === 'etcds:' ? ETCD_TLS_PARAMETERS : [];
  for (const name of new Set(url?.searchParams.keys()))
    if (!known.includes(name))
      warnings.push(`'${name}' in etcd's URL has no effect; only etcds:// has parameters: ca, cert and key`);
  return { warnings };
}
