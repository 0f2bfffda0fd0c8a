import { expect, onTestFinished, test } from 'vitest';
import { deciderOf } from '../../../../src/account/index.ts';
import { sleep } from '../../../../src/runtime/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows, errorCodeOf, frame, signIn, sized } from '../../../kit/cql-client.ts';

const UNAVAILABLE = 0x1000;

async function open(options = {}) {
  const { regions, endpoint, crash } = await openApiDeployment('cassandra', options);
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  const send = (region, text) => cqlRows(endpoint(region), text);
  await regions.until(send('A', CREATE_KEYSPACE));
  await regions.until(send('A', 'CREATE TABLE claims (k int PRIMARY KEY, owner text)'));
  await regions.run(2_000);
  const claiming = (region, k = 1) =>
    send(region, `INSERT INTO claims (k, owner) VALUES (${k}, '${region}') IF NOT EXISTS`);
  return {
    regions,
    crash,
    send,
    claiming,
    claim: (region, k?) => regions.until(claiming(region, k)),
    order: (...names) =>
      regions.until(regions.directory.execute({ kind: 'changePriorities', regions: names })),
    async readSerial(region) {
      const connection = await regions.until(signIn(endpoint(region)));
      const query = frame(7, sized(4, 'SELECT owner FROM ks.claims WHERE k = 1'), Buffer.of(0, 8, 0));
      const response = await regions.until(connection.request(query));
      return errorCodeOf(response) ?? response.subarray(-1).toString();
    },
  };
}

test('of simultaneous claims in all write regions one applies', async () => {
  const { regions, claiming, readSerial } = await open();
  const outcomes = await regions.until(Promise.all(regions.names.map((name) => claiming(name))));
  expect(outcomes).toEqual([[[true]], [[false, 1, 'A']], [[false, 1, 'A']]]);
  expect(await readSerial('C')).toBe('A');
});

test.each([' IF EXISTS', ''])(
  'remote transactions apply beside a stream of nearer updates%s',
  async (condition) => {
    const { regions, send, claim } = await open({ latencyMs: 40 });
    await claim('A');
    const update = (region, owner, suffix) =>
      send(region, `UPDATE claims SET owner = '${owner}' WHERE k = 1${suffix}`);
    let [isOver, nearCount] = [false, 0];
    const near = async () => {
      for (; !isOver; await sleep(regions.region('A').runtime, 5))
        await update('A', `A${nearCount++}`, condition);
    };
    const far = async (region) => {
      for (let count = 0; count < 3; count++)
        expect(await update(region, region, ' IF EXISTS')).toEqual([[true]]);
    };
    const writers = [near(), near()];
    await regions.until(Promise.all([far('B'), far('C')])).finally(() => {
      isOver = true;
    });
    await regions.until(Promise.all(writers));
    expect(nearCount).toBeGreaterThan(12);
  },
);

test('a new first region serves only once it has the transactions of the old one', async () => {
  const { regions, claim, order, readSerial } = await open();
  regions.isolate('B');
  expect(await claim('A')).toEqual([[true]]);
  await order('B', 'A', 'C');
  await expect(claim('B')).rejects.toThrow("moving to 'B', which waits for the writes of 'A'");
  expect(await readSerial('B')).toBe(UNAVAILABLE);
  await expect(claim('A', 2)).rejects.toThrow();
  regions.heal();
  expect(await claim('B')).toEqual([[false, 1, 'A']]);
  expect(await readSerial('B')).toBe('A');
});

test('a second handover also waits for the first predecessor, through a restart of the server', async () => {
  const { regions, send, claim, order } = await open();
  await claim('A');
  regions.isolate('A');
  await regions.until(send('A', "UPDATE claims SET owner = 'A' WHERE k = 2"));
  await order('B', 'A', 'C');
  await order('C', 'B', 'A');
  await regions.restartChanges();
  await expect(claim('C')).rejects.toThrow("waits for the writes of 'A'");
  regions.heal();
  expect(await claim('C')).toEqual([[false, 1, 'A']]);
});

test('after a handover, transactions need neither the old region nor a memory of it', async () => {
  const { regions, crash, claim, order } = await open();
  await claim('A');
  await order('B', 'A', 'C');
  await regions.run(1_000);
  crash('A');
  crash('B');
  await regions.until(regions.start('B'));
  expect(await claim('B')).toEqual([[false, 1, 'A']]);
});

test('a removal hands transactions over', async () => {
  const { regions, claim } = await open();
  await claim('A');
  const removal = regions.changes.remove('A', { isForced: false });
  await regions.run(1);
  expect(await claim('B')).toEqual([[false, 1, 'A']]);
  await regions.until(removal);
});

test('a region that becomes read-only hands transactions over', async () => {
  const { regions, claim } = await open();
  await claim('A');
  const demotion = regions.changes.changeRole('A', 'read');
  await regions.run(1);
  expect(await claim('B')).toEqual([[false, 1, 'A']]);
  await regions.until(demotion);
  await expect(claim('A', 2)).rejects.toThrow('not allowed');
});

test('a forced failover moves transactions, and they stay when the lost region returns', async () => {
  const { regions, crash, claim } = await open();
  regions.cut('A', 'B');
  await claim('A');
  await regions.run(200);
  crash('A');
  await expect(claim('C', 2)).rejects.toThrow("'A'");
  await regions.until(regions.changes.takeOffline('A'));
  // Only C got the claim from A.
  expect(await claim('B')).toEqual([[false, 1, 'A']]);
  expect(await claim('C', 2)).toEqual([[true]]);
  regions.heal();
  await regions.until(regions.changes.bringOnline('A'));
  await regions.run(2_000);
  expect(await claim('A', 2)).toEqual([[false, 2, 'C']]);
  expect(deciderOf(regions.directory.state, { region: 'A', isSerial: true }).region).toBe('B');
});
