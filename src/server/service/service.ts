/** The managed service around a default account: sign-in, the audit log and the resource provider. */
import type { Caller } from '../../api/protocol/index.ts';
import type { Provider, ProviderOptions } from '../../api/provider/index.ts';
import type { JsonObject } from '../../base/index.ts';
import type { HttpRequest, HttpResponse } from '../../runtime/index.ts';
import { type SignInOptions, withSignIn } from './management-gate.ts';
import type { ServiceStore } from './service-store.ts';

export interface ServiceOptions
  extends SignInOptions,
    Pick<ProviderOptions, 'runtime' | 'logger' | 'defaultAccount' | 'tenants' | 'demandRoom'> {
  readonly store: ServiceStore;
  /** Replaces the provider's dynamic import, which the simulator could not schedule. */
  readonly openProvider?: typeof Provider.open;
}

export interface Service {
  /** Serves the management listener. `caller` is given if the transport has already authenticated it. */
  readonly handle: (request: HttpRequest, caller?: Caller) => Promise<HttpResponse>;
  /** The accounts' resource ids. Empty while the provider is not loaded: then there is no further account. */
  accountIds(): Promise<string[]>;
  /** Stops the tenants. */
  close(): Promise<void>;
}

async function importProvider(options: ProviderOptions): Promise<Provider> {
  return (await import('../../api/provider/index.ts')).Provider.open(options);
}

/** Loads the provider at its first request, or at once if it has stored state, which may list tenants. */
export async function openService(options: ServiceOptions): Promise<Service> {
  const { runtime, logger, store } = options;
  // If the store fails, the server's log gets the entry: a failover must go on.
  const audit = (fields: JsonObject) => {
    const entry = { time: new Date(runtime.nowMs()).toISOString(), ...fields };
    return store
      .appendAudit(entry)
      .catch((error: unknown) => logger.error(`audit log: ${String(error)}: ${JSON.stringify(entry)}`));
  };
  const auditLog = { audit, auditPage: (before: number) => store.auditPage(before) };
  let provider: Promise<Provider> | undefined;
  const load = () => {
    provider ??= (options.openProvider ?? importProvider)({ ...options, ...auditLog, document: store });
    return provider;
  };
  if ((await store.read()) !== undefined || options.tenants?.plans?.().length) await load();
  return {
    handle: withSignIn({
      ...options,
      ...auditLog,
      manage: options.defaultAccount.manage,
      async furtherAccounts() {
        const running = (await provider)?.accounts.running() ?? [];
        return running.flatMap(({ record, hosted }) =>
          record.plan ? { name: record.name, keys: hosted.keys } : [],
        );
      },
      async provide(request, caller) {
        return (await load()).handle(request, caller);
      },
    }),
    accountIds: async () => (await provider)?.accountIds ?? [],
    close: async () => (await provider)?.close(),
  };
}
