import { afterEach, describe, test } from 'vitest';
import { storageWorld } from '../workloads/storage-worlds.ts';
import type { Swarm } from '../workloads/swarm.ts';
import { expectFound, expectSoundWithout, plant, uproot } from './planted-faults.ts';

const TRIMMER = 'region/storage/trimmer.ts';
const CHECKPOINT_FILE = 'partition/checkpoint/checkpoint-file.ts';

afterEach(uproot);

describe('in checkpoints and trimming', () => {
  const isolated = (swarm: Swarm): Swarm => ({
    ...storageWorld('isolate', 'storeLoss')(swarm),
    account: 'multi',
    faultMs: 8_000,
    mix: { ...swarm.mix, delete: 0.4, upsert: 0.4 },
  });

  test('a log is trimmed past a region without an announcement', async () => {
    plant(TRIMMER, async (original) => {
      const { Trimmer } = await original<{ Trimmer: new (context: object, ...rest: object[]) => object }>();
      class HastyTrimmer extends Trimmer {
        constructor(context: object, ...rest: object[]) {
          super({ ...context, stableIn: ({ vector }: { vector: unknown }) => vector }, ...rest);
        }
      }
      return { Trimmer: HastyTrimmer };
    });
    await expectFound('I2 quiet regions have equal vectors', {}, isolated);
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
    plant(CHECKPOINT_FILE, async (original) => {
      const real = await original<{ writeCheckpointFile(...args: unknown[]): Promise<void> }>();
      const writeCheckpointFile = (
        blobs: object,
        name: string,
        manifest: object,
        records: Records,
        compression,
      ) => real.writeCheckpointFile(blobs, name, manifest, withoutTombstones(records), compression);
      return { ...real, writeCheckpointFile };
    });
    await expectFound('I18 only what everybody has is collected', {}, isolated);
  });

  test('nothing planted, nothing found', () => expectSoundWithout());
});
