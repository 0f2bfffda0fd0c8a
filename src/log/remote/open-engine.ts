import type { EngineOptions } from './engine-options.ts';
import { memberUrls } from './engine-url.ts';
import type { LogEngine } from './log-engine.ts';

/** Loads the driver for a `postgres://`, `etcd://` or `etcds://` URL. An engine connects at its first use. */
export async function loadLogEngine(url: string): Promise<(options: EngineOptions) => LogEngine> {
  const urls = memberUrls(url);
  const Engine = url.startsWith('etcd')
    ? (await import('./etcd-engine.ts')).EtcdEngine
    : (await import('./postgres-engine.ts')).PostgresEngine;
  return (options) => new Engine(urls, options);
}
