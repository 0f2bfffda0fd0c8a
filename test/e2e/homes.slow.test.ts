import { writeFileSync } from 'node:fs';
import { start } from 'orrery';
import { expect, onTestFinished, test } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { SqlClient } from './kit/sql-client.ts';
import { orrery } from './kit/storage-server.ts';

const own = ownServers();
const TIMEOUT_MS = 300_000;
const SEEDED = 'shop        A\nshop/stock  B';

function seedFile(): string {
  const stock = { id: 'stock', home: 'B', partitionKey: '/pk', items: [{ id: '1', pk: '1' }] };
  const databases = [{ id: 'shop', home: 'A', containers: [stock, { id: 'orders' }] }];
  writeFileSync(`${own.data}/seed.json`, JSON.stringify({ databases }));
  return `${own.data}/seed.json`;
}

/** `use` gets a function that runs a command against the server, and returns its output. */
async function withServer(options, use) {
  const db = await start({ regions: 'A,B', apis: 'sql', logLevel: 'error', ...options });
  const run = async (line: string, exitCode = 0) => {
    const command = orrery(...line.split(' '), '--management', db.management);
    expect(await command.done, command.output).toBe(exitCode);
    return command.output.trim();
  };
  await use(run, db).finally(db.stop);
}

test.each([{}, { workers: 2 }])(
  'homes are seeded, changed, failed over and kept through a restart, with %j',
  async (flags) => {
    const options = { ...flags, seed: seedFile(), data: `${own.data}/data` };
    await withServer(options, async (run, db) => {
      expect(await run('home')).toBe(SEEDED);
      expect(await run('home shop/stock --none')).toBe('shop/stock has the home of its database, A');
      expect(await run('home shop b')).toBe('the home of shop is B');
      expect(await run('home shop', 2)).toContain('either a region, --merge or --none');
      expect(await run('home shop A --merge', 2)).toContain('either a region, --merge or --none');
      expect(await run('home shop --merge')).toBe('every write of shop is local');
      expect(await run('home shop/stock --none')).toBe(
        'every write of shop/stock is local, as in its database',
      );
      await db.setHome('shop/stock', { merge: true });
      expect(await run('home')).toBe('shop        merges\nshop/stock  merges');
      await db.setHome('shop/stock', null);
      await expect(db.setHome('shop/absent', 'A')).rejects.toThrow("no container 'absent'");
      await expect(db.setHome('shop', 'Z')).rejects.toThrow("no region 'Z'");
      await db.setHome('shop', null);
      expect(await run('home --json')).toBe('[]');
      await db.reset();
      expect(await run('regions offline B')).toContain('A now decides for shop/stock');
      await run('regions online B');
    });
    await withServer(options, async (run) => expect(await run('home')).toBe('shop        A\nshop/stock  A'));
  },
  TIMEOUT_MS,
);

test(
  'the events name each home that a drop has ended',
  async () => {
    await withServer({ seed: seedFile() }, async (_, db) => {
      await db.reset();
      const { events } = await (await fetch(new URL('events', db.management))).json();
      expect(
        events.flatMap(({ message }) => /^(.*)\. If you create it again/.exec(message)?.[1] ?? []),
      ).toEqual(['shop was dropped with its home A', 'shop/stock was dropped with its home B']);
    });
  },
  TIMEOUT_MS,
);

test(
  'a seed and a restore carry the choice to merge, also under --strict',
  async () => {
    const [from, seed] = [`${own.data}/backup`, `${own.data}/seed.json`];
    const write = (carts) =>
      writeFileSync(seed, JSON.stringify({ databases: [{ id: 'shop', merge: true, containers: [carts] }] }));
    write({ id: 'carts', merge: true });
    await withServer({ seed, strict: true }, async (run) => {
      await run(`backup --to ${from}`);
      await run(`restore shop --from ${from} --as whole`);
      expect((await run('home')).split(/\s+/).join(' ')).toBe(
        'shop merges whole merges shop/carts merges whole/carts merges',
      );
    });
    write({ id: 'carts', merge: true, home: 'A' });
    await expect(start({ regions: 'A,B', seed })).rejects.toThrow(/shop\/carts.*either a region or merge/);
  },
  TIMEOUT_MS,
);

test.each([{}, { isolation: 'process' }, { workers: 2 }])(
  'a lost home is deposed by force or by a majority, and its region stays online, with %j',
  (flags) =>
    withServer({ ...flags, regions: 'A,B,C', seed: seedFile() }, async (run, db) => {
      const clients = db.regions.map(({ endpoint }) => new SqlClient(endpoint));
      onTestFinished(() => void clients.map((client) => client.close()));
      const create = async (at, id) => (await clients[at].create('/dbs/shop/colls/stock/docs', id)).status;
      expect(await run('home shop/stock --none --force', 2)).toContain('--force needs the region');
      await run('fault add isolate --region B');
      const unconfirmed = create(1, 'last');
      expect(await run('home shop/stock C --force')).toBe('the home of shop/stock is C');
      expect(await create(0, 'last')).toBe(201);
      expect(await unconfirmed).not.toBe(201);
      await run('fault quiesce');
      expect(await create(1, 'last')).toBe(409);
      await run('fault kill C');
      let attempts = 0;
      await expect.poll(() => create(1, `next${attempts++}`), { timeout: 60_000 }).toBe(201);
      await run('fault quiesce');
      expect(await create(2, 'last')).toBe(409);
      expect(await run('home')).toBe('shop        A\nshop/stock  C');
    }),
  TIMEOUT_MS,
);

test(
  'restores carry homes, as far as the account can have them',
  async () => {
    const [from, data] = [`${own.data}/backup`, `${own.data}/restored`];
    await withServer({ seed: seedFile() }, async (run, db) => {
      await run(`backup --to ${from}`);
      await run(`restore shop --from ${from} --as whole`);
      await run(`restore shop/orders --from ${from} --as part/orders`);
      expect((await run('home')).split(/\s+/).join(' ')).toBe(
        'shop A whole A shop/stock B whole/stock B part/orders A',
      );
      const client = new SqlClient(db.regions[0].endpoint);
      expect(
        (await client.create('/dbs/whole/colls/stock/docs', '1').finally(() => client.close())).status,
      ).toBe(409);
      await run('regions remove B');
      expect(await run(`restore shop/stock --from ${from} --as late`)).toContain(
        'the home of shop/late is A',
      );
    });
    expect(await orrery('restore', '--from', from, '--data', data).done).toBe(0);
    await withServer({ data, strict: true }, async (run) => {
      expect(await run('home shop/orders B', 1)).toContain('--strict refuses');
      expect(await run(`restore shop --from ${from} --as strict`)).toContain(
        'the home of strict is left out',
      );
      expect(await run('home')).toBe(SEEDED);
    });
    await expect(start({ regions: 'A,C', seed: seedFile() })).rejects.toThrow(
      /seed of shop\/stock.*no region 'B'/,
    );
  },
  TIMEOUT_MS,
);
