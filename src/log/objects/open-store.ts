import type { ObjectLocation } from '../../base/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { ObjectStore } from './object-store.ts';

/** Loads the S3 client, which connects at its first use. */
export async function openObjectStore(runtime: Runtime, location: ObjectLocation): Promise<ObjectStore> {
  const { S3Store } = await import('./s3-store.ts');
  return new S3Store(runtime, location);
}
