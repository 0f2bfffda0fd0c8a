import type { Runtime } from '../../runtime/index.ts';
import { memberUrls } from './engine-url.ts';
import type { LogEngine } from './log-engine.ts';
import type { Durability } from './postgres-durability.ts';

export interface EngineOptions {
  readonly runtime: Pick<Runtime, 'uuid'>;
  /** The stream's name, in ASCII. */
  readonly stream: string;
  readonly durability?: Durability;
}

/** Loads the driver for a `postgres://`, `etcd://` or `etcds://` URL. An engine connects at its first use. */
export async function loadLogEngine(url: string): Promise<(options: EngineOptions) => LogEngine> {
  const urls = memberUrls(url);
  const Engine = url.startsWith('etcd')
    ? (await import('./etcd-engine.ts')).EtcdEngine
    : (await import('./postgres-engine.ts')).PostgresEngine;
  return (options) => new Engine(urls, options);
}
