import { afterEach, describe, test } from 'vitest';
import type { Swarm } from '../workloads/swarm.ts';
import { expectFound, expectSoundWithout, plant, plantMethods, uproot } from './planted-faults.ts';

/* Faults in transactions across containers, which the bank of workloads/bank.ts has to notice. */

afterEach(uproot);

const WHOLE = 'I14 transactions are whole';

const withBank = (swarm: Swarm): Swarm => ({
  ...swarm,
  hasBank: true,
  faults: new Map([...swarm.faults].filter(([fault]) => fault !== 'oldDisk')),
});

const withOneWriter = (swarm: Swarm): Swarm => ({
  ...withBank(swarm),
  ...{ account: 'single', conflicts: 'lastWriter', uniqueValues: 0, faults: new Map() },
});

describe('of transactions across containers', () => {
  test('a region applies each part of a transaction as it comes', async () => {
    plant('partition/codec/entry.ts', async (original) => ({ ...(await original()), peekLinks: () => ({}) }));
    await expectFound(WHOLE, {}, withBank);
  });

  test('a snapshot keeps no earlier versions', async () => {
    plantMethods('partition/state/earlier-versions.ts', 'EarlierVersions', { note: () => undefined });
    await expectFound(WHOLE, {}, withBank);
  });

  test('a commit overwrites what has changed since its snapshot', async () => {
    plantMethods('engine/transactions/open-transaction.ts', 'OpenTransaction', {
      demandUnchanged: () => undefined,
    });
    await expectFound(WHOLE, {}, withOneWriter);
  });
});

test('nothing planted, nothing found', () => expectSoundWithout());
