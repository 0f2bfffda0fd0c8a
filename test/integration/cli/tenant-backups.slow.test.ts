import { expect, test } from 'vitest';
import { backup, restore } from '../../../src/cli/backup-commands.ts';
import { KEY, run, scratchFolders, serve } from '../server/managed-server.ts';

const newFolder = scratchFolders();

test.each([
  [['--key', KEY], /has had its own key/],
  [[], /^started$/],
])('a restored tenant remembers whether its server had its own key: %#', async (flags, outcome) => {
  const server = await serve('--ephemeral', '--regions', 'West US', '--apis', 'sql', ...flags);
  const locations = [{ locationName: 'West US', failoverPriority: 0 }];
  const { id, key } = await server.putAccount('shop', { locations });
  const [folder, data] = [newFolder(), newFolder()];
  const management = new URL(`${id}/management`, server.management).href;
  expect((await run(backup, '--to', folder, '--key', key, '--management', management)).code).toBe(0);
  expect((await run(restore, '--from', folder, '--data', data)).code).toBe(0);
  const started = serve('--data', data, '--apis', 'sql');
  expect(await started.then(() => 'started', String)).toMatch(outcome);
});
