import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { WELL_KNOWN_KEY } from '../../config/index.ts';
import { warnOfForgottenKey } from './forgotten-key.ts';
import { Workspace } from './workspace.ts';

test('cluster up warns at each start with the public key once the cluster has had its own', async () => {
  const data = mkdtempSync(`${tmpdir()}/orrery-key-`);
  onTestFinished(() => rmSync(data, { recursive: true }));
  const warningsAtStart = async (key: string) => {
    const warnings: string[] = [];
    const logger = { warn: (text: string) => warnings.push(text) };
    const workspace = new Workspace({ flags: { values: { data }, start: { key } }, logger });
    await workspace.open();
    await warnOfForgottenKey(workspace).finally(() => workspace.close());
    return warnings;
  };
  const warned = [expect.stringContaining('--key')];
  expect(await warningsAtStart(WELL_KNOWN_KEY)).toEqual([]);
  expect(await warningsAtStart('b3du')).toEqual([]);
  expect(await warningsAtStart(WELL_KNOWN_KEY)).toEqual(warned);
  expect(await warningsAtStart(WELL_KNOWN_KEY)).toEqual(warned);
  expect(await warningsAtStart('b3du')).toEqual([]);
});
