import { type PageProps, TabbedPage } from '../ui/tabbed-page.tsx';
import { Alerts } from './alerts.tsx';
import { AuditLog } from './audit-log.tsx';
import { Events } from './events.tsx';
import { Report } from './report.tsx';
import { RequestFaults } from './request-faults.tsx';
import { RunningOperations } from './running-operations.tsx';
import { SlowOperations } from './slow-operations.tsx';

export function OperationsPage(account: PageProps) {
  return (
    <TabbedPage
      title="Operations"
      text="What is running, what was slow or costly, what happened to the account, and who changed it."
      tabs={[
        { name: 'slow', title: 'Slow operations', View: SlowOperations },
        { name: 'running', title: 'Running', View: RunningOperations },
        { name: 'report', title: 'Report', View: Report },
        { name: 'faults', title: 'Request faults', View: RequestFaults },
        { name: 'events', title: 'Events', View: Events },
        { name: 'alerts', title: 'Alerts', View: Alerts },
        { name: 'audit', title: 'Audit log', View: AuditLog },
      ]}
      {...account}
    />
  );
}
