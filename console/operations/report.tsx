/** The tables of `orrery report`. */
import { useState } from 'preact/hooks';
import type { CostReport } from '../../src/monitor/costs/cost-report.ts';
import { type ReportCell, type ReportTable, reportTables } from '../../src/monitor/costs/report-tables.ts';
import { manage } from '../api/http.ts';
import { ask } from '../ui/dialog.tsx';
import { formatNumber } from '../ui/format.ts';
import { Button, Card, Empty, Loaded, Table } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';

const POLL_MS = 5000;
const PAGE_ROWS = 25;
/** A longer text may break anywhere. */
const UNBROKEN_LENGTH_MAX = 24;
const ABOUT =
  'The report counts the requests since the start or the last reset. orrery report prints the same.';

function askToReset(): void {
  ask({
    title: 'Reset the report?',
    text: 'The server forgets the requests so far, also for orrery report.',
    action: 'Reset',
    run: () => manage('DELETE', 'report'),
  });
}

function shown(cell: ReportCell) {
  if (typeof cell === 'number') return formatNumber(cell, '', 2);
  if (typeof cell === 'string') return cell;
  return <code class={cell.code.length > UNBROKEN_LENGTH_MAX ? 'wrapping' : undefined}>{cell.code}</code>;
}

function Section({ table: { title, head, rows }, isFirst }: { table: ReportTable; isFirst: boolean }) {
  const [shownCount, setShownCount] = useState(PAGE_ROWS);
  return (
    <Card title={title} actions={isFirst && <Button onClick={askToReset}>Reset</Button>}>
      {isFirst && <p class="muted">{ABOUT}</p>}
      <Table head={head} rows={rows.slice(0, shownCount).map((cells) => cells.map(shown))} />
      {rows.length > shownCount && (
        <Button onClick={() => setShownCount(shownCount + PAGE_ROWS)}>Show more of {rows.length}</Button>
      )}
    </Card>
  );
}

export function Report() {
  const loading = useLoad(() => manage<CostReport>('GET', 'report'), [], POLL_MS);
  return (
    <Loaded from={loading}>
      {(report) => {
        const tables = reportTables(report);
        return (
          <>
            {report.warnings.map((warning) => (
              <div key={warning} class="notice warn row">
                {warning}
              </div>
            ))}
            {tables.length === 1 ? (
              <div class="card">
                <Empty title="No requests yet" text={ABOUT} />
              </div>
            ) : (
              tables.map((table, place) => <Section key={table.title} table={table} isFirst={place === 0} />)
            )}
          </>
        );
      }}
    </Loaded>
  );
}
