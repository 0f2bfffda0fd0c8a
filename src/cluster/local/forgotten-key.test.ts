import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { WELL_KNOWN_KEY } from '../../config/index.ts';
import { refuseForgottenKey } from './forgotten-key.ts';
import { Workspace } from './workspace.ts';

test('cluster up refuses the public key once the cluster has had its own', async () => {
  const data = mkdtempSync(`${tmpdir()}/orrery-key-`);
  onTestFinished(() => rmSync(data, { recursive: true }));
  const start = async (key: string, allowKeyDowngrade = false) => {
    const workspace = new Workspace({ flags: { values: { data }, start: { key, allowKeyDowngrade } } });
    await workspace.open();
    await refuseForgottenKey(workspace).finally(() => workspace.close());
  };
  await start(WELL_KNOWN_KEY);
  await start('b3du');
  await expect(start(WELL_KNOWN_KEY)).rejects.toThrow('--allow-key-downgrade');
  await start(WELL_KNOWN_KEY, true);
  await expect(start(WELL_KNOWN_KEY)).rejects.toThrow('--allow-key-downgrade');
  await start('b3du');
});
