import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createNodeDisk } from './node-disk.ts';
import { renameFile, renameFileBlocking } from './rename.ts';

const { remove, removeTree } = createNodeDisk();

test.each([renameFile, renameFileBlocking, remove, removeTree])(
  '%o outwaits an open file, on Windows only',
  async (attempt) => {
    const { platform } = process;
    const change = vi.fn();
    vi.spyOn(fs, 'renameSync').mockImplementation(change);
    vi.spyOn(fs.promises, 'rename').mockImplementation(change);
    vi.spyOn(fs.promises, 'rm').mockImplementation(change);
    syncBuiltinESMExports();
    onTestFinished(() => {
      Object.defineProperty(process, 'platform', { value: platform });
      vi.restoreAllMocks();
      syncBuiltinESMExports();
    });
    const outcomeOn = async (value: string) => {
      Object.defineProperty(process, 'platform', { value });
      change.mockReset().mockImplementationOnce(() => {
        throw Object.assign(new Error('held'), { code: 'EPERM' });
      });
      return attempt('a', 'b');
    };
    await expect(outcomeOn('linux')).rejects.toThrow('held');
    await outcomeOn('win32');
    expect(change).toHaveBeenCalledTimes(2);
  },
);
