/** Wires an account's monitor, backup route and management API, on one machine and in a cluster. */
import {
  type BackupRequest,
  type ConsoleBackend,
  createManagementApi,
  type ManagementOptions,
  type RestorePiece,
  readMetrics,
} from '../../api/management/index.ts';
import type { HostedAccount } from '../../api/provider/index.ts';
import { KeptRestores, RestoreTarget, serveBackup } from '../../backup/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Log } from '../../log/index.ts';
import { activeTelemetry, type MonitorOptions, openMonitor } from '../../monitor/index.ts';
import { createNodeDisk } from '../../runtime/index.ts';
import { type AccountParts, consoleBackend, hostAccount } from './hosted-account.ts';
import { openService, type Service, type ServiceOptions } from './service.ts';

export interface ControlPlaneOptions
  extends Omit<AccountParts, 'manage' | 'monitor' | 'restores' | 'settings'>,
    Pick<MonitorOptions, 'documents' | 'logger' | 'settings'>,
    Pick<ManagementOptions, 'allowFaults' | 'nodes' | 'globalPort' | 'endpoints'> {
  /** The log of the account directory. */
  readonly accountLog: Log;
  readonly requireSignIn: boolean;
  readonly sql: ConsoleBackend['sql'];
}

export interface ControlPlane {
  readonly hosted: HostedAccount;
  /** Makes this the default account of a service. Close the service first. */
  openService(options: Omit<ServiceOptions, keyof ControlPlaneOptions | 'defaultAccount'>): Promise<Service>;
  /** Call it before the regions close. */
  close(): Promise<void>;
}

export async function openControlPlane(options: ControlPlaneOptions): Promise<ControlPlane> {
  const { runtime, deployment, accountLog, access } = options;
  const monitor = await openMonitor(options);
  const retentionMs = () => monitor.backups.policy?.retentionMs;
  const kept = new KeptRestores({ runtime, disk: createNodeDisk(), deployment, accountLog, retentionMs });
  await kept.start();
  const target = new RestoreTarget({ runtime, deployment, settings: options.settings, kept });
  const restores = target.jobs;
  let service: Service | undefined;
  const serve = async (request: BackupRequest | RestorePiece) => {
    if (request.kind === 'restore') return target.serve(request);
    if (options.settings?.encryptionKeyFile !== undefined && request.isEncrypted !== true)
      throw new DatabaseError(
        'Forbidden',
        'This server encrypts at rest: back up with --encryption-key-file.',
      );
    monitor.backups.noteBackup(request.coveredMs ?? 0, request.isContinuous === true);
    const extras = {
      restores: restores.hear(request),
      retentionMs: retentionMs(),
      accountIds: await service?.accountIds(),
    };
    return serveBackup({ runtime, deployment, accountLog, extras }, request);
  };
  const stopExport = activeTelemetry()?.addMetrics(monitor.state.id, () =>
    readMetrics({ runtime, deployment, monitor }),
  );
  const manage = createManagementApi({
    ...options,
    monitor,
    restores,
    backup: { runtime, access, serve },
    webConsole: consoleBackend(options.sql, access),
  });
  const hosted = hostAccount({ ...options, monitor, restores, manage });
  return {
    hosted,
    async openService(own) {
      service = await openService({ ...options, ...own, defaultAccount: hosted });
      return service;
    },
    close() {
      stopExport?.();
      kept.stop();
      target.stop();
      return monitor.close();
    },
  };
}
