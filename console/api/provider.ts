/** The resource-provider API, for this account. */
import { manage, send, signIn, sleep, tolerate, withSignIn } from './http.ts';
import type { Endpoints } from './types.ts';

/** The published key of the Azure Cosmos DB emulator, which a server without `--key` uses. */
const WELL_KNOWN_KEY =
  'C2y6yDjf5/R+ob0N8A7Cgv30VRDJIWEHLM+4QDU5DE2nQ9nDuVTqobD4b8mGGyPMbIZnqyMsEcaGQy67XIw/Jw==';
const API_VERSION = 'api-version=2025-10-15';
const POLL_MS = 400;

/** Undefined if the deployment has no resource-provider API. */
export async function resourceId(): Promise<string | undefined> {
  // Each account's console is also served below its resource id.
  const fromAddress = /^(\/subscriptions\/.+)\/management\//.exec(location.pathname)?.[1];
  return fromAddress ?? (await manage<Endpoints>('GET', 'apis')).resourceId;
}

/** Calls a route below the account, and waits for the long-running operation if it starts one. */
export async function provider<T>(method: string, path: string, body?: unknown): Promise<T> {
  const id = await resourceId();
  if (id === undefined) throw new Error('This deployment has no resource-provider API.');
  return providerAt(method, id + path, body);
}

/** The same for any resource id. */
export async function providerAt<T>(method: string, id: string, body?: unknown): Promise<T> {
  const reply = await withSignIn(() => send<T>(method, `${id}?${API_VERSION}`, body));
  const operation = reply.headers.get('azure-asyncoperation');
  if (operation !== null) await awaitOperation(new URL(operation));
  return reply.body;
}

async function awaitOperation({ pathname, search }: URL): Promise<void> {
  for (;;) {
    const { status, error } = await manage<{ status: string; error?: Error }>('GET', pathname + search);
    if (status === 'Succeeded') return;
    if (status === 'Failed' || status === 'Canceled') throw new Error(error?.message ?? status);
    await sleep(POLL_MS);
  }
}

/** All accounts of this account's subscription. */
export async function listAccounts(): Promise<{ id: string; name: string }[]> {
  const subscription = (await resourceId())?.split('/resourceGroups/')[0];
  if (subscription === undefined || signIn.value.isFurther) return [];
  const path = `${subscription}/providers/Microsoft.DocumentDB/databaseAccounts?${API_VERSION}`;
  return (await manage<{ value: { id: string; name: string }[] }>('GET', path)).value;
}

export type Keys = Record<string, string> & { primaryMasterKey: string };

/** `primaryMasterKey` is the key to sign with: for a user who may only read, a read-only one. */
export async function listKeys(): Promise<Keys> {
  if ((await resourceId()) === undefined || signIn.value.isFurther)
    return { primaryMasterKey: signIn.value.key ?? WELL_KNOWN_KEY };
  const all = await provider<Keys>('POST', '/listKeys').catch(tolerate(403));
  if (all) return all;
  const readOnly = await provider<{ primaryReadonlyMasterKey: string }>('POST', '/readonlykeys');
  return { primaryMasterKey: readOnly.primaryReadonlyMasterKey };
}
