/** The server keeps no backups: `orrery backup` pulls them. This page shows what the server knows of them. */
import { manage, serverRoot, tolerate } from '../api/http.ts';
import { resourceId } from '../api/provider.ts';
import type { Endpoints } from '../api/types.ts';
import { type AuditEntry, loadAudit } from '../operations/audit-log.tsx';
import { Time } from '../operations/time.tsx';
import { formatBytes } from '../ui/format.ts';
import { Badge, Card, Empty, Loaded, Table } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';
import type { PageProps } from '../ui/tabbed-page.tsx';
import { Restores } from './restores.tsx';

interface Storage {
  region: string;
  checkpointBytes?: number;
  hasBackup?: boolean;
  logHolders?: { kind: string; name: string }[];
}

const POLL_MS = 10_000;
const RUNS_SHOWN = 20;

function storageRow({ region, hasBackup, checkpointBytes = 0, logHolders = [] }: Storage) {
  const lagging = logHolders.filter(({ kind }) => kind === 'backup').map(({ name }) => name);
  return [
    region,
    hasBackup ? <Badge tone="good">Running</Badge> : <Badge>None running</Badge>,
    formatBytes(checkpointBytes),
    lagging.join(', ') || '–',
  ];
}

/** The default account has two addresses, and a backup may have used the other one. */
async function loadRuns(account: string): Promise<AuditEntry[]> {
  const { value } = await loadAudit();
  const isDefault =
    (await manage<Endpoints>('GET', `${serverRoot()}/apis`)).resourceId === (await resourceId());
  const isOwn = (path: string) =>
    (isDefault && path === '/backup') || path.endsWith(`/databaseAccounts/${account}/management/backup`);
  return value
    .filter(({ path, body }) => isOwn(path) && Object(body).kind !== 'restore')
    .slice(0, RUNS_SHOWN);
}

export function Backups({ topology: { account } }: PageProps) {
  const storage = useLoad(() => manage<Storage[]>('GET', 'storage'), [], POLL_MS);
  const audit = useLoad(() => loadRuns(account.id).catch(tolerate(403)), [], POLL_MS);
  const runs = audit.data;
  const management = new URL('.', location.href).href;
  const commands = [
    `orrery backup --management ${management} --to ./backups --continuous --keep 7d`,
    `orrery restore DATABASE/CONTAINER --management ${management} --from ./backups`,
    'orrery restore --from ./backups --at TIME --data ./restored',
  ];
  return (
    <>
      <Restores />
      <Card title="Commands">
        <p class="muted">
          A backup is a command that you run with a read-write key in ORRERY_KEY, and its folder stays with
          you. A restore brings back one database or container, or the whole account as a new data directory.
        </p>
        <pre>{commands.join('\n')}</pre>
      </Card>
      <Card title="Backups by region">
        <Loaded from={storage}>
          {(rows) => (
            <Table head={['Region', 'Backup', 'Checkpoints', 'Log kept for']} rows={rows.map(storageRow)} />
          )}
        </Loaded>
      </Card>
      <Card title="Recent backups">
        <Loaded from={audit}>
          {() =>
            runs?.length ? (
              <Table
                head={['Time', 'Signed with', 'From', 'Request']}
                rows={runs.map(({ time, caller, address, status }) => [
                  <Time unixMs={new Date(time).getTime()} />,
                  caller,
                  address,
                  Number(status) < 400 ? (
                    <Badge tone="good">Accepted</Badge>
                  ) : (
                    <Badge tone="bad">Refused ({status})</Badge>
                  ),
                ])}
              />
            ) : (
              <Empty
                title={runs ? 'No recent backups' : 'Not available'}
                text={
                  runs
                    ? 'The latest page of the audit log names no backup of this account.'
                    : 'This list comes from the audit log, which this key may not read.'
                }
              />
            )
          }
        </Loaded>
      </Card>
    </>
  );
}
