import { afterEach, expect, test, vi } from 'vitest';
import type { DamageCheck, Plot } from '../damage/damage-story.ts';
import { plant, uproot } from './planted-faults.ts';

const SEEDS = [0, 1, 2, 3, 4, 5, 6, 7];

afterEach(uproot);

async function failedChecks(seed: number, plot: Partial<Plot>): Promise<DamageCheck[]> {
  vi.resetModules();
  const { playDamageStory } = await import('../damage/damage-story.ts');
  const { violations } = await playDamageStory(seed, { regions: ['A'], interruptsRepair: false, ...plot });
  return violations.map(({ check }) => check);
}

/** The planted fault must break the check in a story that is sound without it. */
async function expectFound(check: DamageCheck, plot: Partial<Plot>): Promise<void> {
  for (const seed of SEEDS) {
    if (!(await failedChecks(seed, plot)).includes(check)) continue;
    uproot();
    return expect(await failedChecks(seed, plot)).toEqual([]);
  }
  expect.unreachable(`None of ${SEEDS.length} seeds broke "${check}".`);
}

const replace = (module: string, exports: object) =>
  plant(module, async (original) => ({ ...(await original<object>()), ...exports }));

const trustTheAccount = () => replace('region/forgotten-partitions.ts', { demandOneHistory: async () => {} });

test('a partition that the account never made is kept for the next container', async () => {
  trustTheAccount();
  await expectFound('a new container is empty', { damages: ['olderAccounts'], end: 'quiet', splits: false });
});

test('a store that is ahead of its log is cleared', async () => {
  trustTheAccount();
  replace('partition/stored/stored-partitions.ts', { storedLsn: () => 0 });
  await expectFound('an acknowledged write is served, or its loss is reported', {
    damages: ['olderLog'],
    end: 'quiet',
    checkpointBytes: 256 << 10,
  });
});

test('a repair deletes the damaged files', async () => {
  const setAside = async (folder, names: string[]) => {
    for (const name of names) await folder.remove(name);
    return [];
  };
  replace('runtime/disk/damaged-files.ts', { setAside });
  await expectFound('no intact copy is deleted', {
    damages: ['allCheckpoints', 'allRuns'],
    end: 'quiet',
    checkpointBytes: 16 << 10,
  });
});
