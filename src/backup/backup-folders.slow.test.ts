import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import {
  applyCommand,
  fingerprint,
  initialAccountState,
  keysOf,
  readAccountHistory,
} from '../account/index.ts';
import { openFileLog } from '../log/index.ts';
import { createNodeDisk, createNodeRuntime } from '../runtime/index.ts';
import { backUpToFolder, restoreFromFolder } from './backup-folders.ts';

const ignore = () => undefined;

test.each([1000, undefined])('a restore to %s does not bring a revoked key back', async (atMs) => {
  const path = await mkdtemp(`${tmpdir()}/orrery-backup-`);
  onTestFinished(() => rm(path, { recursive: true }));
  const [from, data] = [`${path}/backup`, `${path}/new`];
  const consistency = { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 };
  const early = initialAccountState({ id: 'a', tokenSecret: 'old', regions: ['A'], consistency });
  const keys = { primary: { salt: 'salt', atMs: 1500, root: fingerprint(early, 'leaked') } };
  const rotated = applyCommand(early, { kind: 'changeSecurity', security: { keys } }).state;
  // Each listing begins a chain of its own.
  for (const [place, start] of [early, rotated].entries()) {
    const empty = { origin: 1, logs: [], bases: [], newest: [], unreached: [] };
    const listing = { ...empty, atMs: 1000 * (place + 1), account: { start, changes: [] } };
    const ask = async () => Buffer.from(JSON.stringify(listing));
    await backUpToFolder({ to: from, ask, goesOn: () => false, onProgress: ignore, onPass: ignore });
  }

  await restoreFromFolder({ from, data, atMs, onProgress: ignore });
  const log = await openFileLog({
    runtime: createNodeRuntime(),
    disk: createNodeDisk(),
    directory: `${data}/account`,
  });
  const { start: restored } = await readAccountHistory(log, -1).finally(() => log.close());
  expect(keysOf(restored, 'leaked').primary).not.toBe('leaked');
  expect(keysOf(restored, 'leaked')).toEqual(keysOf(rotated, 'leaked'));
  expect(restored.tokenSecret).not.toBe('old');
});

test('a continuous backup outlasts an outage during its first pass', async () => {
  const to = await mkdtemp(`${tmpdir()}/orrery-backup-`);
  onTestFinished(() => rm(to, { recursive: true }));
  const listing = {
    origin: 1,
    logs: [],
    bases: [],
    newest: [],
    unreached: [],
    atMs: 1,
    account: { changes: [] },
  };
  const events = [];
  const isDown = () => events.length < 3;
  await backUpToFolder({
    to,
    ask: async () =>
      isDown() ? Promise.reject(new RangeError('down')) : Buffer.from(JSON.stringify(listing)),
    goesOn: isDown,
    onProgress: ignore,
    onPass: () => events.push('pass'),
    onRetry: () => events.push('retry'),
  });
  expect(events).toEqual(['retry', 'retry', 'retry', 'pass']);
});
