import { expect, test } from 'vitest';
import { contentOf, records, storeWorld } from '../../../test/kit/store-world.ts';
import { ByteReader, ByteWriter, readValue, writeValue } from '../../base/index.ts';
import { sleep } from '../../runtime/index.ts';
import { COMPACTION_JOB } from './compaction-step.ts';

function copied(value) {
  const writer = new ByteWriter();
  writeValue(writer, value);
  return readValue(new ByteReader(writer.take()));
}

test.each([1, 2, 3])(
  'a thread that dies at any point of a compaction loses nothing, seed %i',
  async (seed) => {
    const { runtime, random, disk, folder, open } = storeWorld({ seed, unitBytes: 64 << 10 });
    const ends = { finished: 0, died: 0, unanswered: 0 };
    /** A dead thread closes nothing, and deletes nothing. */
    const attempt = ({ input }) =>
      new Promise((resolve) => {
        const fate = ['finished', 'died', 'unanswered'][Math.floor(3 * random.next())];
        let turnsLeft = fate === 'died' ? Math.floor(12 * random.next()) : Number.POSITIVE_INFINITY;
        const turn = async () => {
          if (turnsLeft-- > 0) return;
          ends.died++;
          await new Promise(() => resolve(undefined));
        };
        const context = { runtime, disk: folder().disk, turn };
        void COMPACTION_JOB.run(copied(input), context).then((output) => {
          if (fate !== 'died') ends[fate]++;
          resolve(fate === 'finished' ? { output: copied(output) } : undefined);
        });
      });
    const store = await open({ runtime: { ...runtime, jobThread: { attempt } } });
    for (const fill of 'abc')
      for (let from = 0; from < 10; from++)
        await store.write(records({ from, to: 1_000, stride: 10, bytes: 4_000, fill }));
    await sleep(runtime, 60_000);
    await store.close();
    expect(Math.min(...Object.values(ends))).toBeGreaterThan(0);
    expect(disk.usedBytes).toBeLessThan(5_000_000);
    const expected = records({ to: 1_000, bytes: 4_000, fill: 'c' }).map(
      ({ key, value }) => `${key}=${value}`,
    );
    expect(await contentOf((await open()).snapshot())).toEqual(expected);
  },
);
