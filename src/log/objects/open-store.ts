import type { ObjectLocation } from '../../base/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { ObjectStore } from './object-store.ts';
import type { ClientOptions } from './store-client.ts';

/** Loads the store's client, which connects at its first use. */
export async function openObjectStore(
  runtime: Runtime,
  location: ObjectLocation,
  options: ClientOptions = {},
): Promise<ObjectStore> {
  if ('region' in location) return new (await import('./s3-store.ts')).S3Store(runtime, location, options);
  return new (await import('./azure-store.ts')).AzureStore(runtime, location, options);
}
