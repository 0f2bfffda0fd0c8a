import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';
import { wrapped } from '../../../test/kit/wrapped.ts';
import { initialAccountState, openEmbeddedDirectory } from '../../account/index.ts';
import { openFileLog } from '../../log/index.ts';
import { createNodeDisk, createNodeRuntime } from '../../runtime/index.ts';
import { AccountSpace } from './account-space.ts';

test('on a full disk the account refuses to grow, and finishes accepted changes later', async () => {
  const [runtime, real] = [createNodeRuntime(), createNodeDisk()];
  const path = await mkdtemp(`${tmpdir()}/orrery-account-`);
  const full = Object.assign(new Error('no space'), { code: 'ENOSPC' });
  let isFull = false;
  const open = async (...args) => {
    const file = await real.open(...args);
    return wrapped(file, {
      writeDurably: (...written) => (isFull ? Promise.reject(full) : file.writeDurably(...written)),
    });
  };
  const space = new AccountSpace(runtime, { ...real, open });
  const log = await openFileLog({ runtime, disk: space.disk, directory: path });
  onTestFinished(() => log.close().finally(() => rm(path, { recursive: true })));
  const consistency = { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 };
  const initial = initialAccountState({ id: 'a', tokenSecret: 's', regions: ['A'], consistency });
  const directory = await openEmbeddedDirectory({ runtime, log, initial, admit: space.admit });
  const create = (id) => directory.execute({ kind: 'createDatabase', id, timeMs: 0 });
  space.waitsForRoom = true;
  const { rid } = await create('old');

  isFull = true;
  const accepted = create('accepted');
  await vi.waitFor(() => expect(() => space.admit({ kind: 'createScript' })).toThrow(), 30_000);
  await expect(create('refused')).rejects.toThrow(/disk of the account is full/);
  const deleted = directory.execute({ kind: 'deleteDatabase', rid });

  isFull = false;
  await Promise.all([accepted, deleted]);
  await vi.waitFor(() => create('later'), 30_000);
  expect(Object.values(directory.state.databases).map(({ id }) => id)).toEqual(['accepted', 'later']);
});
