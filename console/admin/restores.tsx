/** The age of the backup, the containers that were dropped, and restores into this account. */

import { manage } from '../api/http.ts';
import { Time } from '../operations/time.tsx';
import { ask } from '../ui/dialog.tsx';
import { formatBytes } from '../ui/format.ts';
import { Badge, Button, Card, Empty, Loaded, Table, type Tone } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';

interface Drop {
  database: string;
  container: string;
  cause: 'drop' | 'truncate' | 'database';
  time: string;
  restoreAt: string;
}

interface Job {
  database: string;
  container?: string;
  requested: string;
  state: keyof typeof STATES;
  progress?: { phase: keyof typeof PHASES; doneBytes: number; totalBytes: number };
  containers?: string[];
  itemCount?: number;
  warnings?: string[];
  error?: string;
}

interface Backups {
  backup?: { coveredUntil: string | null; ageSeconds: number; ageLimitSeconds: number };
  takesRestores: boolean;
  drops: Drop[];
  restores: Job[];
}

const POLL_MS = 2000;
const DROPS_SHOWN = 20;
const CAUSES = { drop: 'Dropped', truncate: 'Truncated', database: 'Dropped with its database' };
const PHASES = {
  verifying: 'Verifying the backup',
  reading: 'Reading the backup',
  restoring: 'Writing items',
};
const STATES = {
  waiting: ['Waiting', 'plain'],
  running: ['Running', 'info'],
  succeeded: ['Restored', 'good'],
  failed: ['Failed', 'bad'],
} satisfies Record<string, [label: string, tone: Tone]>;

function askToRestore({ database = '', container = '', restoreAt = '' }: Partial<Drop>) {
  ask({
    title: 'Restore into this account',
    text: 'A restore overwrites nothing. Its containers appear once they have all their items.',
    action: 'Restore',
    isSilent: true,
    initial: { database, container, at: restoreAt, as: '', expiry: 'keep' },
    fields: () => [
      { name: 'database', label: 'Database' },
      { name: 'container', label: 'Container', hint: 'Empty for the whole database', isOptional: true },
      {
        name: 'at',
        label: 'Moment',
        hint: 'Like 2027-01-05T10:00:00Z. Empty for the last moment that has the data',
        isOptional: true,
      },
      { name: 'as', label: 'New name', hint: 'Needed if the name is in use', isOptional: true },
      {
        name: 'expiry',
        label: 'Time to live',
        options: [
          ['keep', 'Keep'],
          ['off', 'Switch off'],
        ],
      },
    ],
    run: ({ expiry, ...fields }) =>
      manage('POST', 'restores', {
        ...Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== '')),
        disableTtl: expiry === 'off',
      }),
  });
}

function Age({ backup }: Pick<Backups, 'backup'>) {
  if (!backup?.coveredUntil) return <Badge tone={backup ? 'bad' : 'plain'}>No backup yet</Badge>;
  const isOverdue = backup.ageSeconds > backup.ageLimitSeconds;
  return (
    <>
      <Badge tone={isOverdue ? 'bad' : 'good'}>{isOverdue ? 'Overdue' : 'Up to date'}</Badge>
      <span>
        The backup reaches up to <Time unixMs={Date.parse(backup.coveredUntil)} />.
      </span>
    </>
  );
}

/** Asks before a database or container is dropped, and says whether it could be brought back. */
export function askToDrop(what: string, text: string, run: () => Promise<unknown>): void {
  ask({
    title: `Delete ${what}?`,
    text,
    action: 'Delete',
    isDestructive: true,
    details: () => <WayBack />,
    run,
  });
}

function WayBack() {
  const { data, error } = useLoad(() => manage<Backups>('GET', 'backups'), []);
  if (error) return <p class="notice warn">This is final, unless you have a backup.</p>;
  if (data === undefined) return null;
  if (data.takesRestores)
    return <p class="muted">You can restore it under Admin, Backups, within the retention.</p>;
  if (!data.backup?.coveredUntil)
    return <p class="notice warn">This is final: the account has no backup and no backup policy.</p>;
  return (
    <p class="notice warn">
      The backup reaches up to <Time unixMs={Date.parse(data.backup.coveredUntil)} />. Later writes are lost
      for good.
    </p>
  );
}

function Phase({ phase, doneBytes, totalBytes }: NonNullable<Job['progress']>) {
  return (
    <div class="row compact">
      <progress aria-label={PHASES[phase]} value={doneBytes} max={totalBytes} />
      {PHASES[phase]}: {formatBytes(doneBytes)} of {formatBytes(totalBytes)}
    </div>
  );
}

function jobRow(job: Job) {
  const { database, container, requested, state, containers, itemCount, warnings = [], error } = job;
  const outcome =
    error ?? (containers && [`Items: ${itemCount}, in ${containers.join(', ')}`, ...warnings].join('; '));
  return [
    <Time unixMs={Date.parse(requested)} />,
    <span class="wrapping">{container === undefined ? database : `${database}/${container}`}</span>,
    <Badge tone={STATES[state][1]}>{STATES[state][0]}</Badge>,
    job.progress ? <Phase {...job.progress} /> : <span class="wrapping wide">{outcome ?? '–'}</span>,
  ];
}

function dropRow(drop: Drop, isEnabled: boolean) {
  const name = `${drop.database}/${drop.container}`;
  return [
    <Time unixMs={Date.parse(drop.time)} />,
    <span class="wrapping">{name}</span>,
    CAUSES[drop.cause],
    <code>{drop.restoreAt}</code>,
    <Button label={`Restore ${name}`} disabled={!isEnabled} onClick={() => askToRestore(drop)}>
      Restore
    </Button>,
  ];
}

export function Restores() {
  const loading = useLoad(() => manage<Backups>('GET', 'backups'), [], POLL_MS);
  const button = (
    <Button kind="primary" disabled={!loading.data?.takesRestores} onClick={() => askToRestore({})}>
      Restore…
    </Button>
  );
  return (
    <Card title="Restore into this account" actions={button}>
      <Loaded from={loading}>
        {({ backup, takesRestores, drops, restores }) => (
          <>
            <p class="row">
              <Age backup={backup} />
            </p>
            {!takesRestores && (
              <p class="muted">
                The restores of this page need a backup policy or a continuous backup. The account has no
                policy, and no backup is running. Set or start one, or use orrery restore.
              </p>
            )}
            {restores.length > 0 && (
              <Table head={['Ordered', 'Restore of', 'State', 'Outcome']} rows={restores.map(jobRow)} />
            )}
            {drops.length > 0 ? (
              <Table
                head={['Time', 'Container', 'Cause', 'Last moment', 'Action']}
                rows={drops.slice(0, DROPS_SHOWN).map((drop) => dropRow(drop, takesRestores))}
              />
            ) : (
              <Empty
                title="No container was dropped"
                text="Drops appear here, each with the moment to restore."
              />
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
