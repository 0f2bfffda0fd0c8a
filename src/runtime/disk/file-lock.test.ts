import { promises as fs } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { expect, onTestFinished, test, vi } from 'vitest';
import { lockFile } from './file-lock.ts';
import { isDiskFull } from './full-disk.ts';

test.each([
  [{ blocks: 1000, bavail: 1 }, true],
  [{ blocks: 1000, bavail: 500 }, false],
  [{ blocks: 0, bavail: 0 }, false],
])(
  'the free space %o tells whether a lock failed for a full disk, in any language',
  async (space, isFull) => {
    const folder = await fs.mkdtemp(join(tmpdir(), 'orrery-lock-'));
    onTestFinished(async () => {
      vi.restoreAllMocks();
      await fs.rm(folder, { recursive: true });
    });
    vi.spyOn(ClassicLevel.prototype, 'open').mockRejectedValue(new Error('IO error: kein Speicherplatz'));
    vi.spyOn(fs, 'statfs').mockResolvedValue({ ...space, bsize: 4096 });
    expect(await lockFile(folder).catch(isDiskFull)).toBe(isFull);
  },
);
