import { useState } from 'preact/hooks';
import { manage } from '../api/http.ts';
import { Badge, Card, Empty, Loaded, Pager, Table } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';
import { Time } from './time.tsx';

export interface AuditEntry {
  time: string;
  /** Absent from the entry that gives the outcome of a long-running operation. */
  caller?: string;
  address?: string;
  forwardedFor?: string;
  method: string;
  path: string;
  /** The HTTP status, or that outcome. */
  status: number | string;
  body?: unknown;
  error?: unknown;
}

/** Where the server's own routes begin, and those of its default account. */
export const serverRoot = () => location.pathname.replace(/(\/subscriptions\/.*|\/[^/]*)$/, '');

/** One page of the server's log, which covers all accounts. */
export function loadAudit(before?: string): Promise<{ value: AuditEntry[]; before?: number }> {
  const path = `${serverRoot()}/audit${before ? `?before=${before}` : ''}`;
  return manage<{ value: AuditEntry[] }>('GET', path);
}

function rowOf({ time, caller, address, forwardedFor, method, path, status, body, error }: AuditEntry) {
  const details = body ?? error;
  const request = `${method} ${path.replace(/^\/subscriptions\/.*\/providers\/[^/]+/, '…')}`;
  return [
    <Time unixMs={new Date(time).getTime()} />,
    <span class="wrapping">
      {caller ?? 'the server'}{' '}
      <small class="muted">{forwardedFor ? `${forwardedFor} via ${address}` : address}</small>
    </span>,
    <Badge tone={status === 'Succeeded' || Number(status) < 400 ? 'good' : 'bad'}>{status}</Badge>,
    <details class="wrapping wide">
      <summary>
        <code>{request}</code>
      </summary>
      <pre>{[path, ...(details ? [JSON.stringify(details, null, 2)] : [])].join('\n')}</pre>
    </details>,
  ];
}

export function AuditLog() {
  const [trail, setTrail] = useState<string[]>([]);
  const loading = useLoad(() => loadAudit(trail.at(-1)), [trail]);
  return (
    <Card title="Audit log">
      <p class="muted">
        Changes, disclosures of keys, backups and failed sign-ins, in all accounts of this server.
      </p>
      <Loaded from={loading}>
        {(page) => (
          <>
            {page.value.length ? (
              <Table head={['Time', 'Caller', 'Status', 'Request']} rows={page.value.map(rowOf)} />
            ) : (
              <Empty title="No entries yet" />
            )}
            <Pager trail={trail} next={page.before?.toString()} onChange={setTrail} />
          </>
        )}
      </Loaded>
    </Card>
  );
}
