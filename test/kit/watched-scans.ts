import { vi } from 'vitest';
import type { ApiEndpoint } from './api-deployment.ts';

/** Runs `work`, and reports how the engine answered its scans. */
export async function watchScans<T>({ engine }: ApiEndpoint, work: () => Promise<T>) {
  const spy = vi.spyOn(engine.items, 'scan');
  try {
    const result = await work();
    const pages = spy.mock.settledResults.map(({ value }) => value);
    const loaded = pages.reduce((sum, page) => sum + page.examinedCount, 0);
    const keys = pages.reduce((sum, page) => sum + page.examinedKeys, 0);
    return { result, loaded, keys, hasTable: pages.some((page) => page.table !== undefined) };
  } finally {
    spy.mockRestore();
  }
}
