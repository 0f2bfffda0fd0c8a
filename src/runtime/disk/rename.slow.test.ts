import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { expect, onTestFinished, test, vi } from 'vitest';
import { renameFile, renameFileBlocking } from './rename.ts';

test.each([renameFile, renameFileBlocking])('%o outwaits an open file, on Windows only', async (attempt) => {
  const { platform } = process;
  const rename = vi.fn();
  vi.spyOn(fs, 'renameSync').mockImplementation(rename);
  vi.spyOn(fs.promises, 'rename').mockImplementation(rename);
  syncBuiltinESMExports();
  onTestFinished(() => {
    Object.defineProperty(process, 'platform', { value: platform });
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  const outcomeOn = async (value: string) => {
    Object.defineProperty(process, 'platform', { value });
    rename.mockReset().mockImplementationOnce(() => {
      throw Object.assign(new Error('held'), { code: 'EPERM' });
    });
    return attempt('a', 'b');
  };
  await expect(outcomeOn('linux')).rejects.toThrow('held');
  await outcomeOn('win32');
  expect(rename).toHaveBeenCalledTimes(2);
});
