import { manage } from '../api/http.ts';
import type { Overview } from '../api/types.ts';
import { formatCount } from '../ui/format.ts';
import { useLoad } from '../ui/state.ts';

interface Range {
  region: string;
  container: string;
  discarded?: Record<string, number>;
}

const POLL_MS = 10_000;
const CAUSES: Record<string, string> = {
  fullWrite: 'lost to a concurrent create or replace',
  delete: 'lost to a concurrent delete',
  operatorFailed: 'no longer fitted the item after a concurrent update',
  uniqueKey: 'lost a unique value to another item',
  failover: 'fenced by a forced failover',
};

/** The writes that have lost in one region since it started, also in containers that keep no losers. */
export function DiscardedWrites({
  region,
  containers,
}: {
  region: string;
  containers: Overview['containers'];
}) {
  const ranges = useLoad(() => manage<Range[]>('GET', 'replication'), [], POLL_MS).data ?? [];
  const lines = containers.flatMap(({ rid, database, container }) => {
    const own = ranges.filter((range) => range.region === region && range.container === rid);
    return Object.entries(CAUSES).flatMap(([cause, text]) => {
      const count = own.reduce((sum, { discarded }) => sum + (discarded?.[cause] ?? 0), 0);
      return count === 0 ? [] : `${database} / ${container}: ${formatCount(count, 'write')} ${text}`;
    });
  });
  if (lines.length === 0) return null;
  return (
    <section class="card" aria-label="Losing writes">
      <h2>Losing writes since {region} started</h2>
      <ul>
        {lines.map((line) => (
          <li key={line}>{line}</li>
        ))}
      </ul>
    </section>
  );
}
