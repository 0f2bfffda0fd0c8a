import { afterEach, describe, test } from 'vitest';
import { storageWorld } from '../workloads/storage-worlds.ts';
import type { Swarm } from '../workloads/swarm.ts';
import { expectFound, expectSoundWithout, plant, uproot } from './planted-faults.ts';

const TRIMMER = 'region/storage/trimmer.ts';
const GATHER_CHUNKS = 'partition/checkpoint/gather-chunks.ts';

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
    /** Leaves out the merge state of every item that has no document. Documents come first. */
    const withoutTombstones = (snapshot, documents = []) => ({
      scan(range) {
        const cursor = snapshot.scan(range);
        const next = async (count) => {
          const records = await cursor.next(count);
          const kept = records.filter(([key, value]) => {
            const kind = key.toString('latin1', 4, 5);
            if (kind === 'd') documents.push(value);
            return !'ku'.includes(kind) || documents.some((document) => document.includes(key.subarray(5)));
          });
          const isShort = records.length === count && kept.length < count;
          return isShort ? [...kept, ...(await next(count - kept.length))] : kept;
        };
        return { next, close: () => cursor.close() };
      },
    });
    plant(GATHER_CHUNKS, async (original) => {
      const real = await original();
      const gatherChunks = (snapshot, ...rest) => real.gatherChunks(withoutTombstones(snapshot), ...rest);
      return { ...real, gatherChunks };
    });
    await expectFound('I18 only what everybody has is collected', {}, isolated);
  });

  test('nothing planted, nothing found', () => expectSoundWithout());
});
