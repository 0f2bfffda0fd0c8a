import { afterEach, describe, expect, test } from 'vitest';
import { PATH, RegionDeployment, type RegionDeploymentOptions } from '../../kit/region-deployment.ts';

const bounds = { stalenessOperations: 100_000, stalenessSeconds: 300 };
const STRONG = { level: 'Strong', ...bounds } as const;

let deployment: RegionDeployment;

async function open(options: RegionDeploymentOptions): Promise<RegionDeployment> {
  deployment = await RegionDeployment.open(options);
  return deployment;
}

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

describe('Strong', () => {
  test('a write is answered when every region has it, and every region shows it then', async () => {
    await open({ consistency: STRONG, link: { delayMs: 50 } });
    const startMs = deployment.runtime.elapsedMs;
    await deployment.until(deployment.write('A', 'x', 1));
    expect(deployment.runtime.elapsedMs - startMs).toBeGreaterThanOrEqual(100);
    for (const name of deployment.names) expect(await deployment.until(deployment.read(name, 'x'))).toBe(1);
  });

  test('a starting region takes no forwarded reads before it tracks the commit point', async () => {
    await open({ consistency: STRONG });
    deployment.crash('A');
    const listens: string[] = [];
    await deployment.start('A', { onListen: (address) => listens.push(address) });
    const { replication, forwarding } = deployment.region('A').addresses;
    expect(listens).toEqual([replication, forwarding]);
  });

  test('an uncommitted write is revealed neither by a read nor by a Conflict', async () => {
    await open({ consistency: STRONG });
    deployment.cut('A', 'C');
    const writing = deployment.write('A', 'x', 1);
    await deployment.run(500);
    const seen: unknown[] = [];
    const read = (name: string) => void deployment.read(name, 'x').then((value) => seen.push(value));
    for (const name of ['A', 'B']) read(name);
    const creating = deployment.refusal(
      deployment
        .items('A')
        .create({ path: PATH, partitionKey: ['p'], body: Buffer.from('{"id":"x","pk":"p"}') }),
    );
    await deployment.run(200);
    expect(seen).toEqual([]);
    // C lacks the write but holds a lease, so it may still show the old state.
    expect(await deployment.until(deployment.read('C', 'x'))).toBeUndefined();
    await deployment.until(writing);
    expect(await creating).toBe('Conflict');
    await deployment.run(500);
    expect(seen).toEqual([1, 1]);
  });

  test('the session token of a response names no write that could still be lost', async () => {
    await open({ consistency: STRONG });
    await deployment.until(deployment.write('A', 'x', 1));
    const target = { path: PATH, partitionKey: ['p'], id: 'x' };
    const token = async (context: object) =>
      (await deployment.until((async () => deployment.items('A').read({ ...target, ...context }))()))
        .sessionToken;
    const before = await token({});
    deployment.cut('A', 'C');
    const writing = deployment.write('A', 'y', 1);
    await deployment.run(100);
    expect(await token({})).toBe(before);
    const shown = await token({ consistency: 'Session' });
    expect(shown).not.toBe(before);
    // A session that has seen the write at a weaker level does not go back.
    expect(await token({ sessionToken: shown })).toBe(shown);
    await deployment.until(writing);
    expect(await token({})).toBe(shown);
  });

  test('writes wait for a silent region until its lease expires, and it stops reading by then', async () => {
    await open({ consistency: STRONG });
    await deployment.until(deployment.write('A', 'x', 1));
    deployment.isolate('C');
    const startMs = deployment.runtime.elapsedMs;
    await deployment.until(deployment.write('A', 'x', 2));
    expect(deployment.runtime.elapsedMs - startMs).toBeGreaterThan(1_500);
    expect(deployment.runtime.elapsedMs - startMs).toBeLessThan(4_000);
    expect(deployment.directory.state.quorum.origins).toEqual([1, 2]);
    expect(await deployment.refusal(deployment.read('C', 'x'))).toBe('ServiceUnavailable');
    expect(deployment.region('C').status().partitions[0]?.lease.held).toBe(false);
    deployment.heal();
    await deployment.run(6_000);
    expect(deployment.directory.state.quorum.origins).toEqual([1, 2, 3]);
    expect(await deployment.until(deployment.read('C', 'x'))).toBe(2);
    expect(deployment.region('C').status().partitions[0]?.lease.held).toBe(true);
  });

  test('a region that is cut off only from the write region reads through another region', async () => {
    await open({ consistency: STRONG });
    await deployment.until(deployment.write('A', 'x', 1));
    deployment.cut('A', 'C');
    await deployment.until(deployment.write('A', 'x', 2));
    expect(deployment.region('C').status().partitions[0]?.lease.held).toBe(false);
    const startMs = deployment.runtime.elapsedMs;
    expect(await deployment.until(deployment.read('C', 'x'))).toBe(2);
    expect(deployment.runtime.elapsedMs - startMs).toBeLessThan(500);
  });

  test('with one of two regions cut off, a write times out and may still take effect', async () => {
    await open({ consistency: STRONG, regions: ['A', 'B'] });
    deployment.isolate('B');
    expect(await deployment.refusal(deployment.write('A', 'x', 1))).toBe('RequestTimeout');
    expect(await deployment.refusal(deployment.read('A', 'x'))).toBe('RequestTimeout');
    deployment.heal();
    await deployment.run(5_000);
    expect(await deployment.until(deployment.read('B', 'x'))).toBe(1);
  });

  test('a single region commits without waiting', async () => {
    await open({ consistency: STRONG, regions: ['A'] });
    await deployment.until(deployment.write('A', 'x', 1));
    expect(await deployment.until(deployment.read('A', 'x'))).toBe(1);
  });

  test('a restarted write region shows no write that the others may lack', async () => {
    await open({ consistency: STRONG });
    deployment.cut('A', 'C');
    const writing = deployment.refusal(deployment.write('A', 'x', 1));
    await deployment.run(100);
    deployment.crash('A');
    void writing;
    await deployment.start('A');
    const reading = deployment.read('A', 'x');
    let answered: unknown = 'nothing';
    void reading.then((value) => {
      answered = value;
    });
    await deployment.run(1_000);
    expect(answered).toBe('nothing');
    deployment.heal();
    await deployment.run(4_000);
    expect(answered).toBe(1);
  });

  test('reads cost double, weaker ones do not; a weaker one is answered without a lease', async () => {
    await open({ consistency: STRONG });
    await deployment.until(deployment.write('A', 'x', 1));
    const target = { path: PATH, partitionKey: ['p'], id: 'x' };
    const charge = async (context: object) =>
      (await deployment.until((async () => deployment.items('B').read({ ...target, ...context }))())).charge;
    expect(await charge({})).toBe(2);
    expect(await charge({ consistency: 'BoundedStaleness' })).toBe(2);
    expect(await charge({ consistency: 'Session' })).toBe(1);
    deployment.isolate('B');
    await deployment.run(5_000);
    expect(await deployment.until(deployment.read('B', 'x', { consistency: 'Eventual' }))).toBe(1);
    const query = { path: PATH, spec: { query: 'SELECT * FROM c', parameters: [] } };
    expect(await deployment.refusal(deployment.items('B').query(query))).toBe('ServiceUnavailable');
    deployment.heal();
    await deployment.run(5_000);
    const page = await deployment.until(deployment.items('B').query(query));
    expect(page.rows).toHaveLength(1);
  });

  test('the level can be changed while requests come', async () => {
    await open({ consistency: { level: 'Session', ...bounds }, link: { delayMs: 50 } });
    await deployment.until(deployment.write('A', 'x', 1));
    const change = (level: 'Strong' | 'Eventual') =>
      deployment.until(
        deployment.directory.execute({ kind: 'changeConsistency', consistency: { level, ...bounds } }),
      );
    await change('Strong');
    await deployment.run(2_000);
    await deployment.until(deployment.write('A', 'x', 2));
    for (const name of deployment.names) expect(await deployment.until(deployment.read(name, 'x'))).toBe(2);
    deployment.isolate('C');
    const writing = deployment.write('A', 'x', 3);
    await deployment.run(100);
    await change('Eventual');
    await deployment.until(writing);
    expect(await deployment.until(deployment.read('C', 'x'))).toBe(2);
  });

  test('a write region that lost its disk grants no lease until it has its old writes back', async () => {
    await open({ consistency: STRONG });
    deployment.isolate('C');
    await deployment.until(deployment.write('A', 'x', 1));
    expect(deployment.directory.state.quorum.origins).toEqual([1, 2]);
    deployment.crash('A');
    await deployment.wipe('A');
    deployment.heal();
    deployment.cut('A', 'B');
    await deployment.start('A', { awaitsAdmission: true });
    await deployment.run(10_000);
    // C is in step with the empty A, but must not join the quorum set while it lacks writes.
    expect(deployment.directory.state.quorum.origins).toEqual([4, 2]);
    for (const name of ['B', 'C'])
      expect(await deployment.refusal(deployment.read(name, 'x'))).toBe('ServiceUnavailable');
    deployment.heal();
    await deployment.run(3_000);
    deployment.region('A').admit();
    await deployment.run(5_000);
    for (const name of deployment.names) expect(await deployment.until(deployment.read(name, 'x'))).toBe(1);
    expect(deployment.directory.state.quorum.origins).toEqual([4, 2, 3]);
  });

  test('is refused with several write regions', async () => {
    await expect(RegionDeployment.open({ consistency: STRONG, multipleWriteRegions: true })).rejects.toThrow(
      /several write regions/,
    );
    await open({ multipleWriteRegions: true });
    const command = { kind: 'changeConsistency', consistency: STRONG } as const;
    expect(await deployment.refusal(deployment.directory.execute(command))).toBe('BadRequest');
  });
});

describe('BoundedStaleness', () => {
  const bounded = (operations: number, seconds: number) =>
    ({ level: 'BoundedStaleness', stalenessOperations: operations, stalenessSeconds: seconds }) as const;

  test('the origin refuses what would leave a region more than K operations behind', async () => {
    await open({ consistency: bounded(5, 300) });
    deployment.isolate('C');
    for (let value = 1; value <= 5; value++) await deployment.until(deployment.write('A', 'x', value));
    expect(await deployment.refusal(deployment.write('A', 'x', 6))).toBe('StalenessBoundReached');
    deployment.heal();
    await deployment.run(5_000);
    await deployment.until(deployment.write('A', 'x', 6));
  });

  describe('a deletion of a partition key', () => {
    const scope = { path: PATH, partitionKey: ['p'] };
    const left = async () => (await deployment.until(deployment.items('A').list(scope))).rows.length;

    async function fill(delayMs: number): Promise<void> {
      await open({ consistency: bounded(5, 300), link: { delayMs } });
      for (let n = 0; n < 60; n++) {
        await deployment.until(deployment.write('A', `i${n}`, n));
        await deployment.run(100 + delayMs);
      }
      await deployment.run(2_000);
    }

    test('waits for the other regions to catch up', async () => {
      await fill(20);
      await deployment.until(deployment.items('A').deletePartitionKey(scope));
      expect(await left()).toBe(0);
    });

    test('is refused when its time is up, and deletes no more', async () => {
      await fill(20);
      deployment.isolate('C');
      expect(await deployment.refusal(deployment.items('A').deletePartitionKey(scope))).toBe(
        'StalenessBoundReached',
      );
      deployment.heal();
      await deployment.run(10_000);
      expect(await left()).toBe(55);
    });
  });

  test('the lag of a down region still counts after the writer restarts and a region joins', async () => {
    await open({ consistency: bounded(5, 300) });
    for (let value = 1; value <= 9; value++) {
      await deployment.until(deployment.write('A', 'x', value));
      await deployment.run(100);
    }
    // Regions relay the positions of third regions once a second.
    await deployment.run(1_500);
    deployment.crash('C');
    await deployment.until(deployment.write('A', 'x', 10));
    deployment.crash('A');
    await deployment.start('A');
    await deployment.run(3_000);
    await deployment.until(deployment.write('A', 'x', 11));
    await deployment.until(deployment.directory.execute({ kind: 'addRegion', region: 'D' }));
    for (let value = 12; value <= 14; value++) await deployment.until(deployment.write('A', 'x', value));
    expect(await deployment.refusal(deployment.write('A', 'x', 15))).toBe('StalenessBoundReached');
  });

  test('of two regions one may be down while the other one restarts', async () => {
    await open({ consistency: bounded(5, 300), regions: ['A', 'B'] });
    for (let value = 1; value <= 9; value++) {
      await deployment.until(deployment.write('A', 'x', value));
      await deployment.run(1_000);
    }
    deployment.crash('B');
    await deployment.until(deployment.write('A', 'x', 10));
    await deployment.run(4_000);
    deployment.crash('A');
    await deployment.start('A');
    for (let value = 11; value <= 14; value++) await deployment.until(deployment.write('A', 'x', value));
    expect(await deployment.refusal(deployment.write('A', 'x', 15))).toBe('StalenessBoundReached');
  });

  test('after a lag of T seconds, writes are refused and the lagging region stops reading', async () => {
    await open({ consistency: bounded(100_000, 10) });
    await deployment.until(deployment.write('A', 'x', 1));
    await deployment.run(1_000);
    deployment.isolate('C');
    const cutAtMs = deployment.runtime.elapsedMs;
    await deployment.until(deployment.write('A', 'x', 2));
    const ages: number[] = [];
    for (let second = 0; second < 12; second++) {
      const refused = await deployment.refusal(deployment.read('C', 'x'));
      if (refused === undefined) ages.push(deployment.runtime.elapsedMs - cutAtMs);
      await deployment.run(1_000);
    }
    expect(Math.max(...ages)).toBeGreaterThan(3_000);
    expect(Math.max(...ages)).toBeLessThan(10_000);
    expect(await deployment.refusal(deployment.write('A', 'x', 3))).toBe('StalenessBoundReached');
    deployment.heal();
    await deployment.run(5_000);
    await deployment.until(deployment.write('A', 'x', 3));
    await deployment.run(200);
    expect(await deployment.until(deployment.read('C', 'x'))).toBe(3);
  });

  test('with several write regions each is held back by the slowest of the others', async () => {
    await open({ consistency: bounded(6, 300), multipleWriteRegions: true });
    deployment.isolate('C');
    for (const name of deployment.names) {
      for (let value = 1; value <= 3; value++)
        await deployment.until(deployment.write(name, `${name}${value}`, value));
      expect(await deployment.refusal(deployment.write(name, 'more', 4))).toBe('StalenessBoundReached');
    }
    // The write regions share K: C reads on without three writes of A and three of B.
    for (const id of ['A1', 'B1']) expect(await deployment.until(deployment.read('C', id))).toBeUndefined();
    deployment.heal();
    await deployment.run(5_000);
    for (const name of deployment.names) await deployment.until(deployment.write(name, 'more', 4));
  });

  test('a region without a lease forwards reads to a region that has one', async () => {
    await open({ consistency: bounded(100_000, 4) });
    deployment.cut('A', 'C');
    await deployment.until(deployment.write('A', 'x', 1));
    await deployment.run(6_000);
    // B relays the data, but only A can give the lease; and B may still ask A.
    expect(await deployment.until(deployment.read('C', 'x'))).toBe(1);
    expect(deployment.region('C').status().partitions[0]?.lease.held).toBe(false);
  });

  test('a snapshot is read only in its own region, which needs a lease to open it', async () => {
    await open({ consistency: bounded(100_000, 4) });
    await deployment.run(2_000);
    const items = deployment.items('C');
    const begin = (transaction) => items.beginTransaction({ path: PATH, transaction, lifetimeMs: 60_000 });
    await deployment.until(begin('first'));
    deployment.cut('A', 'C');
    await deployment.until(deployment.write('A', 'x', 1));
    await deployment.run(6_000);
    expect((await deployment.until(items.scan({ path: PATH, transaction: 'first' }))).rows).toEqual([]);
    expect(await deployment.refusal(begin('second'))).toBe('ServiceUnavailable');
  });
});

test('an operation that cannot finish times out on time', async () => {
  await open({ consistency: STRONG, regions: ['A', 'B'], operationTimeoutMs: 700 });
  deployment.isolate('B');
  const startMs = deployment.runtime.elapsedMs;
  expect(await deployment.refusal(deployment.write('A', 'x', 1))).toBe('RequestTimeout');
  expect(deployment.runtime.elapsedMs - startMs).toBeLessThan(900);
});

describe('session tokens', () => {
  test('of writes that were lost with their region are refused at once, for ever', async () => {
    await open({ multipleWriteRegions: true });
    await deployment.until(deployment.write('A', 'x', 'kept'));
    await deployment.run(1_000);
    deployment.isolate('A');
    const { sessionToken } = await deployment.until(deployment.write('A', 'x', 'lost'));
    deployment.crash('A');
    const read = (name: string) => deployment.refusal(deployment.read(name, 'x', { sessionToken }));
    const patientMs = deployment.runtime.elapsedMs;
    // While A may still return, a read waits for it and forwards to it.
    expect(await read('B')).toBe('ReadSessionNotAvailable');
    expect(deployment.runtime.elapsedMs - patientMs).toBeGreaterThan(900);
    await deployment.wipe('A');
    deployment.heal();
    await deployment.start('A');
    await deployment.run(3_000);
    for (const name of deployment.names) {
      const startMs = deployment.runtime.elapsedMs;
      expect(await read(name)).toBe('ReadSessionNotAvailable');
      expect(deployment.runtime.elapsedMs - startMs).toBeLessThan(100);
      // The new origin has written more than the lost one, which must not make an old token valid.
      for (let value = 0; value < 3; value++) await deployment.until(deployment.write('A', 'y', value));
    }
    const fresh = await deployment.until(deployment.write('A', 'x', 'new'));
    expect(fresh.sessionToken.split('#')).toContain('1=1');
    expect(await deployment.until(deployment.read('B', 'x', { sessionToken: fresh.sessionToken }))).toBe(
      'new',
    );
  });

  test('are ignored by writes of an account with one write region', async () => {
    await open({ multipleWriteRegions: false });
    const body = Buffer.from('{"id":"x","pk":"p","value":1}');
    const write = { path: PATH, partitionKey: ['p'], body, sessionToken: '0:1#900#1=900' };
    expect((await deployment.until(deployment.items('A').upsert(write))).status).toBe(201);
  });
});
