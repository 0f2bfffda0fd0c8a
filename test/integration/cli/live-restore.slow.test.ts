import { expect, test } from 'vitest';
import { restoreIntoAccount, signBackupRequest } from '../../../src/backup/index.ts';
import { backup } from '../../../src/cli/backup-commands.ts';
import { WELL_KNOWN_KEY } from '../../../src/config/index.ts';
import { createFileBlobStore } from '../../../src/log/index.ts';
import { createNodeDisk, createNodeRuntime } from '../../../src/runtime/index.ts';
import { run, scratchFolders, serve } from '../server/managed-server.ts';

const folder = scratchFolders();
const disk = createNodeDisk();
const headers = { 'x-ms-documentdb-partitionkey': '["p"]' };

test("a restore reads and sends bytes by its container's size, not by the account's", async () => {
  const server = await serve('--ephemeral', '--regions=A', '--apis=sql', '--checkpoint-bytes=65536');
  for (const [id, count] of Object.entries({ small: 5, large: 200 })) {
    await server.client.makeContainer(id, 'c');
    for (let n = 0; n < count; n++) {
      const body = { id: `${n}`, pk: 'p', text: 'x'.repeat(20_000) };
      await server.client.ask('POST', `/dbs/${id}/colls/c/docs`, { headers, body });
    }
  }
  const path = folder();
  expect(await run(backup, '--to', path, '--management', server.management)).toMatchObject({ code: 0 });
  // The containers' 400 RU/s do not bind a restore.
  await server.ask('PATCH /account', { body: JSON.stringify({ rateLimit: true }) });

  async function costOf(database: string) {
    const cost = { read: 0, sent: 0 };
    const blobs = createFileBlobStore(disk, path);
    const read = blobs.read.bind(blobs);
    blobs.read = async (...range) => {
      const bytes = await read(...range);
      cost.read += bytes?.length ?? 0;
      return bytes;
    };
    async function ask(request) {
      const body = JSON.stringify(request);
      cost.sent += body.length;
      const authorization = signBackupRequest(WELL_KNOWN_KEY, body, Date.now());
      return (await server.ask('POST /backup', { body, headers: { authorization } })).body;
    }
    const order = { database, container: 'c', as: 'copy' };
    const runtime = createNodeRuntime();
    const options = { runtime, disk, order, ask, read: (use) => use(blobs), onProgress: () => undefined };
    return { ...(await restoreIntoAccount(options)), ...cost };
  }
  for (const [database, count] of Object.entries({ small: 5, large: 200 })) {
    const { itemCount, read, sent } = await costOf(database);
    expect(itemCount).toBe(count);
    // The backup is read twice, to verify it first, and may hold an item in a checkpoint and in the log.
    expect(read / (count * 20_000)).toBeGreaterThan(1);
    expect(read / (count * 20_000)).toBeLessThan(5);
    expect(sent / (count * 20_000)).toBeLessThan(2);
  }
});
