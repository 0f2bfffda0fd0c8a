import { expect, test } from 'vitest';
import { requirePrograms } from './required-programs.ts';

test('on Windows, cluster up names WSL before it looks for any program', async () => {
  await expect(requirePrograms({}, 'win32')).rejects.toThrow('run it in WSL');
});
