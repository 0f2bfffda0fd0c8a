import { afterEach, describe, expect, test, vi } from 'vitest';
import { makeProductDeployment } from './environment/product-deployment.ts';
import { simulate } from './environment/simulation.ts';
import { expectFound, expectSoundWithout, uproot } from './faults/planted-faults.ts';
import { storageWorld } from './workloads/storage-worlds.ts';
import { SCALES, type Swarm } from './workloads/swarm.ts';

const TRIMMER = '../../src/region/storage/trimmer.ts';
const CHECKPOINT_FILE = '../../src/partition/checkpoint/checkpoint-file.ts';
const SEEDS_MAX = 20;

afterEach(() => {
  vi.doUnmock(TRIMMER);
  vi.doUnmock(CHECKPOINT_FILE);
  uproot();
});

test.each([
  {
    name: 'trims, splits, seeding and restores',
    events: ['logs trimmed', 'ranges split', 'partitions seeded', 'backups restored'],
    adjust: storageWorld('wipe', 'split', 'powerLoss'),
  },
  { name: 'damaged checkpoints', events: ['checkpoints damaged'], adjust: storageWorld('storeLoss') },
])('every promise holds through $name', async ({ events, adjust }) => {
  let missing = events;
  // With two regions, a seed has writes that its source never replicated.
  const excerpt = { regions: 2 };
  for (let seed = 0; missing.length > 0 && seed < SEEDS_MAX; seed++) {
    const { violations, counts } = await simulate({
      seed,
      adjust,
      excerpt,
      scale: SCALES.brief,
      makeDeployment: makeProductDeployment,
    });
    expect(violations, `seed ${seed}`).toEqual([]);
    missing = missing.filter((event) => !counts.get(event));
  }
  expect(missing).toEqual([]);
});

describe('planted faults', () => {
  const isolated = (swarm: Swarm): Swarm => ({
    ...storageWorld('isolate', 'storeLoss')(swarm),
    account: 'multi',
    faultMs: 8_000,
    mix: { ...swarm.mix, delete: 0.4, upsert: 0.4 },
  });

  test('a log is trimmed before every region has its entries', async () => {
    vi.doMock(TRIMMER, async (original) => {
      const { Trimmer } = await original<{ Trimmer: new (context: object, backups: object) => object }>();
      class HastyTrimmer extends Trimmer {
        constructor(context: object, backups: object) {
          super({ ...context, stableIn: ({ vector }: { vector: unknown }) => vector }, backups);
        }
      }
      return { Trimmer: HastyTrimmer };
    });
    await expectFound({}, isolated);
  });

  test('a checkpoint has no tombstones', async () => {
    type Records = AsyncIterable<[Buffer, Buffer][]>;
    /** Leaves out the merge state of every item that has no document. Documents come first. */
    async function* withoutTombstones(batches: Records): Records {
      const documents: Buffer[] = [];
      for await (const records of batches) {
        yield records.filter(([key, value]) => {
          const kind = key.toString('latin1', 4, 5);
          if (kind === 'd') documents.push(value);
          return !'ku'.includes(kind) || documents.some((document) => document.includes(key.subarray(5)));
        });
      }
    }
    vi.doMock(CHECKPOINT_FILE, async (original) => {
      const real = await original<{ writeCheckpointFile(...args: unknown[]): Promise<void> }>();
      const writeCheckpointFile = (blobs: object, name: string, manifest: object, records: Records) =>
        real.writeCheckpointFile(blobs, name, manifest, withoutTombstones(records));
      return { ...real, writeCheckpointFile };
    });
    await expectFound({}, isolated);
  });

  test('nothing planted, nothing found', () => expectSoundWithout());
});
