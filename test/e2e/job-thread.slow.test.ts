import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { DOCS, eventually, startTrimming, Writer } from './kit/storage-server.ts';

const own = ownServers();
const IDS = Array.from({ length: 400 }, (_, n) => `i${n}`);

/** The bytes that the threads of the lowest priority have read and written. */
function backgroundBytes(pid: number) {
  const read = (thread, file) => readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'utf8');
  const niceOf = (thread) => read(thread, 'stat').split(') ')[1].split(' ')[16];
  const threads = readdirSync(`/proc/${pid}/task`).filter((thread) => niceOf(thread) === '19');
  expect(threads.length).toBeLessThan(2);
  const bytesOf = (name) =>
    Number(threads[0] && new RegExp(`${name}: (\\d+)`).exec(read(threads[0], 'io'))[1]);
  return { read: bytesOf('rchar'), written: bytesOf('wchar') };
}

test.runIf(process.platform === 'linux')(
  'a background thread compacts, and gathers checkpoints from which a lost store is rebuilt',
  async () => {
    const writer = new Writer();
    let running = await startTrimming(own, own.data, '--regions', 'A');
    await running.client.makeContainer('d', 'c');
    await eventually(async () => {
      for (const id of IDS) await writer.put(running.client, id, `${writer.count} `.repeat(6_000));
      const { read, written } = backgroundBytes(running.server.pid);
      expect(written).toBeGreaterThan(5 << 20);
      expect(read).toBeGreaterThan(written + (20 << 20));
      expect(await running.trimmed()).toBeGreaterThan(IDS.length);
    });
    await running.server.stop('SIGKILL');
    rmSync(`${own.data}/regions/A/store`, { recursive: true });
    running = await startTrimming(own, own.data);
    for (const id of IDS) expect((await running.client.read(DOCS, id)).json.n).toBe(writer.values.get(id));
  },
);
