import { afterEach, expect, test } from 'vitest';
import { plant, plantMethods, seedsToTry, uproot } from './planted-faults.ts';

afterEach(uproot);

async function expectFound(expected: RegExp): Promise<void> {
  const { playTickets } = await import('../takeovers/ticket-story.ts');
  const { seeds, noteFound } = seedsToTry(8);
  for (const seed of seeds) {
    if (!(await playTickets(seed)).some((violation) => expected.test(violation))) continue;
    noteFound(seed);
    return;
  }
  expect.unreachable(`No seed broke ${expected}.`);
}

function replaceIsFenced(replace): void {
  plant('merge/fence.ts', async (original) => {
    const exported = await original();
    return { ...exported, isFenced: replace(exported.isFenced) };
  });
}

test('a takeover without its fence', () => {
  replaceIsFenced(() => () => false);
  return expectFound(/I21 one region decides/);
});

test('a fence that also cancels local writes', () => {
  replaceIsFenced((isFenced) => (fences, key, write) => isFenced(fences, key, { ...write, isDecided: true }));
  return expectFound(/a local write was cancelled/);
});

test('a decided write that does not wait for a majority', () => {
  plantMethods('engine/forwarding/majorities.ts', 'Majorities', { awaitReports: async () => true });
  return expectFound(/an acknowledged decided write was cancelled/);
});
