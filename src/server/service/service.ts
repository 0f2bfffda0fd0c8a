/** The managed service around a default account: sign-in, the audit log and the resource provider. */
import type { HostedAccount, Provider, TenantHost } from '../../api/provider/index.ts';
import type { HttpHandler } from '../../runtime/index.ts';
import { type GateOptions, withSignIn } from './management-gate.ts';
import { ServiceFiles, type ServiceFilesOptions } from './service-files.ts';

export interface ServiceOptions
  extends ServiceFilesOptions,
    Pick<GateOptions, 'access' | 'settings' | 'requireSignIn' | 'allowPublicKey' | 'publicUrl'> {
  readonly defaultAccount: HostedAccount;
  readonly tenants?: TenantHost | undefined;
}

export interface Service {
  /** Serves the management listener. */
  readonly handle: HttpHandler;
  /** Stops the tenants. */
  close(): Promise<void>;
}

/** Loads the provider at its first request, or at once if it has stored state, which may list tenants. */
export async function openService(options: ServiceOptions): Promise<Service> {
  const files = new ServiceFiles(options);
  let provider: Promise<Provider> | undefined;
  const load = () => {
    provider ??= import('../../api/provider/index.ts').then(({ Provider }) =>
      Provider.open({
        ...options,
        document: files,
        audit: files.audit,
        auditPage: (before) => files.auditPage(before),
      }),
    );
    return provider;
  };
  if ((await files.read()) !== undefined) await load();
  return {
    handle: withSignIn({
      ...options,
      files,
      manage: options.defaultAccount.manage,
      provide: async (request, caller) => (await load()).handle(request, caller),
    }),
    close: async () => (await provider)?.close(),
  };
}
