/**
 * Where a cluster keeps the state of its control plane: the monitor's history and alerts, the resource
 * provider's state, and the audit log. Any node can become the coordinator, so these cannot lie on one node's
 * disk. They are kept in the replicated log of the account directory.
 */
import type { Json } from '../../base/index.ts';
import type { Log } from '../../log/index.ts';
import type { Documents } from '../../monitor/index.ts';
import type { ServiceStore } from '../../server/index.ts';
import { LoggedAudit } from './logged-audit.ts';
import { LoggedDocuments } from './logged-documents.ts';

export interface LoggedStore extends ServiceStore {
  readonly documents: LoggedDocuments;
}

/**
 * The control plane's state in the directory's log, which takes writes while regions fail over.
 * Adopts what it lacks of `local`, the monitor's folder on the coordinator's disk at cluster version 0.
 */
export async function openLoggedStore(log: Log, local?: Documents): Promise<LoggedStore> {
  const documents = await LoggedDocuments.open(log);
  const audit = new LoggedAudit(log);
  const [monitor, service] = [documents.folder('monitor'), documents.folder('service')];
  const known = await monitor.list();
  for (const name of ((await local?.list()) ?? []).filter((one) => !known.includes(one))) {
    const value = await local?.read(name);
    if (value !== undefined) await monitor.write(name, value);
    await local?.remove(name);
  }
  return {
    documents,
    monitor,
    read: () => service.read<Json>('provider'),
    write: (value) => service.write('provider', value),
    appendAudit: (entry) => audit.append(entry),
    auditPage: (before) => audit.page(before),
  };
}
