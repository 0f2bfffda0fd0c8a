import { readdirSync, readFileSync, rmSync, statSync, watch, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { ORDERS, REGIONS, send, unpack } from '../fixtures/recorded-data.ts';
import { ownServers } from './kit/own-servers.ts';
import { manage } from './kit/server-process.ts';
import { eventually, orrery, readFeed, startTrimming, Writer } from './kit/storage-server.ts';

const own = ownServers();
const TIMEOUT_MS = 240_000;

/** Writes until all that was written before is trimmed in every region. */
async function outrun(writer: Writer, { client, trimmed, ready }: Awaited<ReturnType<typeof startTrimming>>) {
  const rows = (await manage(ready, 'GET', '/replication')).json as unknown as { lsn: number }[];
  await eventually(async () => {
    await writer.churn(client);
    expect(await trimmed()).toBeGreaterThan(Math.max(...rows.map(({ lsn }) => lsn)));
  });
}

test(
  'trimming survives kill -9, a lost store, a damaged checkpoint and a split',
  async () => {
    const root = `${own.data}/regions/A`;
    const writer = new Writer();
    let running = await startTrimming(own, own.data, '--regions', 'A');
    await running.client.makeContainer('d', 'c');
    await writer.put(running.client, 'read before');
    const { etag } = await readFeed(running.client);
    await writer.put(running.client, 'written once');
    await outrun(writer, running);
    await eventually(() =>
      expect(readdirSync(`${root}/log`).filter((name) => /^0*1\./.test(name))).toEqual([]),
    );

    // Killed as a checkpoint is begun, and as it is published, which is when the log is trimmed.
    for (const suffix of ['.writing', '.checkpoint']) {
      const { server, client } = running;
      const watcher = watch(
        `${root}/checkpoints`,
        (_, name) => name?.endsWith(suffix) && server.signal('SIGKILL'),
      );
      onTestFinished(() => watcher.close());
      const writing = async () => {
        for (;;) await writer.put(client, 'last');
      };
      await expect(writing()).rejects.toHaveProperty('code');
      await server.exited;
      running = await startTrimming(own, own.data);
      expect((await readFeed(running.client)).values.get('last') ?? 0).toBeGreaterThanOrEqual(
        writer.values.get('last') ?? 0,
      );
      await writer.put(running.client, 'last');
    }

    await running.server.stop();
    const paths = readdirSync(`${root}/checkpoints`).map((name) => `${root}/checkpoints/${name}`);
    const [newest = ''] = paths.sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
    writeFileSync(newest, readFileSync(newest).fill('!', 100, 104));
    running = await startTrimming(own, own.data);
    await eventually(() => expect(running.server.stderr).toContain('Writing another'));
    await outrun(writer, running);
    await running.server.stop();
    rmSync(`${root}/store`, { recursive: true });
    running = await startTrimming(own, own.data);
    expect((await readFeed(running.client)).values).toEqual(writer.values);
    expect((await manage(running.ready, 'POST', '/split', { container: 'd/c' })).json.isDone).toBe(true);
    await outrun(writer, running);
    writer.values.delete('read before');
    expect((await readFeed(running.client, etag)).values).toEqual(writer.values);
  },
  TIMEOUT_MS,
);

test(
  'a new region is seeded through a kill -9 of both sides, and holds back trimming while down',
  async () => {
    const writer = new Writer();
    const flags = ['--isolation', 'process'];
    let running = await startTrimming(own, own.data, '--regions', 'A', '--latency', '200');
    await running.client.makeContainer('d', 'c');
    // More than the pieces that are requested at once.
    for (let n = 0; n < 6; n++) await writer.put(running.client, `large${n}`, 'x'.repeat(1_900_000));
    await eventually(async () => {
      await writer.put(running.client, 'large0', 'x'.repeat(1_900_000));
      expect(await running.trimmed()).toBeGreaterThan(0);
    });
    const adding = orrery('regions', 'add', 'B', '--management', running.ready.management);
    await eventually(() => expect(adding.output).toMatch(/seeding: copied|is online|catching up/));
    await running.server.stop('SIGKILL');

    running = await startTrimming(own, own.data, ...flags);
    const { ready, client, server } = running;
    await writer.churn(client);
    const expectSeeded = () =>
      eventually(async () => {
        const { regions } = (await manage(ready, 'GET', '/apis')).json as Pick<typeof ready, 'regions'>;
        expect((await readFeed(running.connect(regions[1]?.endpoint ?? ''))).values).toEqual(writer.values);
      });
    await expectSeeded();
    await manage(ready, 'POST', '/faults/kill', { region: 'B' });
    for (let n = 0; n < 6; n++) await writer.put(client, `large${n}`);
    await eventually(async () => {
      await writer.churn(client);
      expect(server.stderr).toContain('trimming is held back by B');
    });
    const status = orrery('status', '--management', ready.management);
    await status.done;
    expect(status.output).toContain('trimming held back by B');
    expect(await (await fetch(`${ready.management}metrics`)).text()).toContain(
      'orrery_trim_held{region="A",peer="B"} 1',
    );
    for (const action of ['wipe', 'start']) await manage(ready, 'POST', `/faults/${action}`, { region: 'B' });
    await expectSeeded();
    await outrun(writer, running);
  },
  TIMEOUT_MS,
);

test(
  'a directory of 3a69bcc is trimmed, and answers as before from its checkpoints',
  async () => {
    const exchanges = unpack(new URL('../fixtures/3a69bcc-data.json.br', import.meta.url), own.data);
    const first = await startTrimming(own, own.data, ...REGIONS);
    await first.client.makeContainer('d', 'c');
    const rid = (await first.client.ask('GET', ORDERS)).json._rid;
    const writer = new Writer();
    await eventually(async () => {
      await writer.churn(first.client);
      const rows = (await manage(first.ready, 'GET', '/replication')).json as unknown as Record<
        string,
        unknown
      >[];
      for (const row of rows.filter(({ container }) => container === rid)) expect(row.trimmed).toBe(row.lsn);
    });
    await first.client.ask('DELETE', '/dbs/d');
    await first.server.stop();
    expect(readFileSync(`${own.data}/format`, 'utf8')).toBe('7\n');
    for (const region of readdirSync(`${own.data}/regions`))
      rmSync(`${own.data}/regions/${region}/store`, { recursive: true });
    const { ready, connect } = await startTrimming(own, own.data);
    for (const { region, request, response } of exchanges) {
      const actual = await send(connect(ready.regions[region]?.endpoint ?? ''), request);
      expect(actual, JSON.stringify(request)).toMatchObject(response as object);
    }
  },
  TIMEOUT_MS,
);

test.each([1, 2])(
  '`regions add` and `status` show the progress of a new region with %i workers',
  async (workers) => {
    const flags = workers > 1 ? ['--workers', `${workers}`] : [];
    const { ready, client } = await startTrimming(own, own.data, '--regions', 'A', ...flags);
    const writer = new Writer();
    for (const container of ['c', 'other']) await client.makeContainer('d', container);
    for (let n = 0; n < 5; n++) await writer.put(client, `large${n}`, 'x'.repeat(200_000));
    await manage(ready, 'POST', '/faults', { kind: 'isolate', region: 'A' });
    const adding = orrery('regions', 'add', 'B', '--management', ready.management);
    const waiting = 'B  seeding: copied 0.0 MB of 1.0 MB, loaded 0.0 MB';
    await eventually(() => expect(adding.output).toContain(waiting));
    const status = orrery('status', '--management', ready.management);
    await status.done;
    expect(status.output).toContain(`Seeding\n  ${waiting}`);
    expect(status.output.includes('shard 1  copied')).toBe(workers > 1);
    await manage(ready, 'DELETE', '/faults');
    expect(await adding.done).toBe(0);
    await eventually(async () => {
      const [row] = (await manage(ready, 'GET', '/seeding')).json;
      expect(row).toMatchObject({ region: 'B', isDone: true, loadedBytes: row.totalBytes });
    });
  },
  TIMEOUT_MS,
);
