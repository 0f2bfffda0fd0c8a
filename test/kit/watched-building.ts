import { vi } from 'vitest';

/**
 * Runs `work`, and reports which items it built, in ascending order. Item `n` must have the text `built n`
 * in an array or object, which only `JSON.parse` decodes.
 */
export async function watchBuilding<T>(work: () => Promise<T>) {
  const spy = vi.spyOn(JSON, 'parse');
  try {
    const result = await work();
    const numbers = spy.mock.calls.flatMap(([text]) => String(text).match(/(?<=built )\d+/g) ?? []);
    return { result, built: [...new Set(numbers.map(Number))].sort((a, b) => a - b) };
  } finally {
    spy.mockRestore();
  }
}
