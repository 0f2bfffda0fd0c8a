import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { ArrayTable, Deployment } from '../../test/kit/replication-deployment.ts';
import { undemanding } from '../../test/kit/undemanding-levels.ts';
import { type Origin, VersionVector } from '../causality/index.ts';
import { createLocalNetwork } from '../runtime/index.ts';
import { CommitTracker } from './consistency/commit-tracker.ts';
import { startReplication } from './replication.ts';

const ABC = ['A', 'B', 'C'];
const has = (deployment: Deployment, name: string, origin: Origin, n: number) => (): boolean =>
  deployment.partition(name).vector.get(origin) >= n;

// --- requirements ----------------------------------------------------------------------------------------

describe('streams', () => {
  test('a new entry reaches all in one network delay, and the origin learns so in another', async () => {
    const deployment = await Deployment.start({ names: ABC, latencyMs: 100, diskMs: 1 });
    await deployment.run(5_000);
    deployment.write('A');
    await deployment.until(has(deployment, 'A', 1, 1));
    const arrivedMs = await deployment.until(
      () => has(deployment, 'B', 1, 1)() && has(deployment, 'C', 1, 1)(),
    );
    expect(arrivedMs).toBeLessThan(103);
    const isKnown = (origin: Origin): boolean =>
      (deployment.replication('A').reports(1).get(origin)?.get(1) ?? 0) >= 1;
    expect(await deployment.until(() => isKnown(2) && isKnown(3))).toBeLessThan(103);
    await deployment.until(() => deployment.isConverged(), 1_000);
  });

  test('a busy region sends batches, an idle one sends next to nothing', async () => {
    const deployment = await Deployment.start({ names: ABC, latencyMs: 10 });
    await deployment.run(3_000);
    deployment.frames = 0;
    for (let n = 0; n < 2_000; n++) deployment.write('A');
    await deployment.until(() => deployment.isConverged());
    // Two pullers, 2,000 entries each: frames for entries and for reports together.
    expect(deployment.frames).toBeLessThan(400);
    deployment.frames = 0;
    await deployment.run(10_000);
    // Six sessions with two questions and answers a second.
    expect(deployment.frames).toBeLessThan(300);
  });

  test('writes that follow each other closely share frames, and none waits long for that', async () => {
    const deployment = await Deployment.start({ names: ABC, latencyMs: 5, diskMs: 0.1 });
    await deployment.run(3_000);
    deployment.frames = 0;
    for (let n = 0; n < 1_000; n++) {
      deployment.write('A');
      await deployment.run(0.2);
    }
    // Two pullers, 200 ms: a frame of entries and two reports for each 5 ms, or many times as many.
    expect(deployment.frames).toBeLessThan(350);
    await deployment.until(has(deployment, 'B', 1, 1_000), 11);
  });

  test('the batching delay is shorter when writes wait for other regions', async () => {
    const secondArrivesAfterMs = async () => {
      const deployment = await Deployment.start({ names: ABC, latencyMs: 5, diskMs: 0.1 });
      await deployment.run(3_000);
      deployment.write('A');
      await deployment.run(0.5);
      deployment.write('A');
      return deployment.until(has(deployment, 'B', 1, 2));
    };
    const usualMs = await secondArrivesAfterMs();
    const committed = vi
      .spyOn(CommitTracker.prototype, 'committedVector')
      .mockReturnValue(new VersionVector());
    onTestFinished(() => committed.mockRestore());
    expect(usualMs - (await secondArrivesAfterMs())).toBeCloseTo(3, 0);
  });

  test('resuming after a cut sends only what is missing', async () => {
    const deployment = await Deployment.start({ names: ['A', 'B'] });
    for (let n = 0; n < 3_000; n++) deployment.write('A');
    await deployment.until(() => deployment.isConverged());
    const cut = deployment.links.add({ kind: 'cut', from: 'A', to: 'B', direction: 'both' });
    await deployment.run(10_000);
    expect(deployment.replication('B').status().peers[0]?.isConnected).toBe(false);
    for (let n = 0; n < 10; n++) deployment.write('A');
    await deployment.run(1_000);
    deployment.links.remove(cut);
    await deployment.until(() => deployment.isConverged(), 3_000);
    expect(deployment.replication('A').status().peers[0]?.entriesSent).toBe(10);
  });

  test('partitions that appear later are streamed, dropped ones forgotten', async () => {
    const deployment = await Deployment.start({ names: ['A', 'B'] });
    await deployment.run(1_000);
    deployment.region('A').table.open(7);
    deployment.write('A', 7);
    await deployment.run(200);
    deployment.region('B').table.open(7);
    deployment.region('B').table.open(8);
    deployment.write('B', 8);
    await deployment.run(200);
    deployment.region('A').table.open(8);
    expect(await deployment.until(() => deployment.isConverged())).toBeLessThan(600);
    expect(deployment.partition('B', 7).tail()).toBe(1);
    deployment.write('A', 7, 1_000);
    deployment.region('B').table.drop(7);
    deployment.region('A').table.drop(7);
    await deployment.until(() => deployment.isConverged());
    expect(deployment.replication('A').reports(7).size).toBe(0);
    expect(deployment.failures).toEqual([]);
  });

  test('a log that was trimmed past a puller says so instead of leaving a gap', async () => {
    const deployment = new Deployment({ names: ['A', 'B'], partitions: 2 });
    await deployment.startRegion(deployment.region('A'));
    for (let n = 0; n < 40; n++) deployment.write('A');
    deployment.write('A', 2);
    await deployment.run(1_000);
    deployment.partition('A').head = 33;
    await deployment.startRegion(deployment.region('B'));
    await deployment.until(() => deployment.partition('B', 2).tail() === 1);
    await deployment.run(1_000);
    expect(deployment.replication('B').status().peers[0]?.unavailable).toEqual([1]);
    expect(deployment.partition('B').tail()).toBe(0);
  });

  test('a log that cannot be read is reported, and streams go on when it can', async () => {
    const deployment = await Deployment.start({ names: ['A', 'B'] });
    await deployment.run(500);
    const partition = deployment.partition('A');
    const { read } = partition;
    partition.read = () => Promise.reject(new TypeError('disk on fire'));
    deployment.write('A');
    await deployment.run(3_000);
    expect(deployment.failures.length).toBeGreaterThan(0);
    expect(deployment.partition('B').tail()).toBe(0);
    partition.read = read;
    await deployment.until(() => deployment.isConverged());
    expect(deployment.partition('B').tail()).toBe(1);
  });
});

describe('relaying', () => {
  test('with A and C cut apart, B relays their writes in causal order', async () => {
    const deployment = await Deployment.start({ names: ABC, latencyMs: 10 });
    await deployment.run(1_000);
    deployment.links.add({ kind: 'cut', from: 'A', to: 'C', direction: 'both' });
    deployment.write('A');
    await deployment.until(has(deployment, 'B', 1, 1));
    deployment.write('B'); // depends on A's write, which C cannot have from A
    await deployment.until(() => has(deployment, 'C', 2, 1)() && has(deployment, 'C', 1, 1)(), 4_000);
    await deployment.run(4_000);
    // Once the cut is known, the way round costs two network delays and no more.
    deployment.write('A');
    await deployment.until(has(deployment, 'A', 1, 2));
    expect(await deployment.until(has(deployment, 'C', 1, 2))).toBeLessThan(25);
  });

  test('a chain of five regions converges, and each end learns the vector of the other', async () => {
    const names = ['A', 'B', 'C', 'D', 'E'];
    const deployment = await Deployment.start({ names, latencyMs: 10, partitions: 3 });
    const chain = [
      ['A', 'B'],
      ['B', 'C'],
      ['C', 'D'],
      ['D', 'E'],
    ] as const;
    deployment.connectOnly(chain);
    for (let round = 0; round < 50; round++) {
      for (const name of names) deployment.write(name, deployment.random.integer(1, 3));
      await deployment.run(37);
    }
    await deployment.until(() => deployment.isConverged());
    const knows = (name: string, origin: Origin): boolean =>
      deployment.replication(name).reports(1).get(origin)?.equals(deployment.partition(name).vector) === true;
    await deployment.until(() => knows('A', 5) && knows('E', 1) && knows('C', 1), 20_000);
  });

  test('writes are relayed around a one-way cut', async () => {
    const deployment = await Deployment.start({ names: ABC, latencyMs: 10 });
    deployment.links.add({ kind: 'cut', from: 'A', to: 'B', direction: 'one' });
    for (const name of ABC) deployment.write(name);
    await deployment.until(() => deployment.isEqual(), 10_000);
    expect(deployment.replication('B').status().peers[0]).toMatchObject({ region: 'A', isConnected: false });
  });

  test('a link that predates a wipe does not make the new disk look like an old copy', async () => {
    const deployment = await Deployment.start({ names: ['A', 'B'] });
    deployment.write('A');
    await deployment.run(2_000);
    const notified = vi.spyOn(deployment.replication('B'), 'membersChanged').mockReturnValue();
    deployment.crash('A');
    await deployment.restart('A', { wiped: true });
    await deployment.run(10_000);
    expect(deployment.failures).toEqual([]);
    notified.mockRestore();
    deployment.replication('B').membersChanged();
    await deployment.until(has(deployment, 'A', 1, 1));
  });

  test('the writes of a wiped region survive in the regions that had them', async () => {
    const deployment = await Deployment.start({ names: ABC });
    deployment.links.add({ kind: 'cut', from: 'A', to: 'C', direction: 'both' });
    deployment.links.add({ kind: 'cut', from: 'B', to: 'C', direction: 'both' });
    await deployment.run(5_000);
    deployment.write('A');
    await deployment.until(has(deployment, 'B', 1, 1));
    deployment.crash('A');
    deployment.links.clear();
    await deployment.restart('A', { wiped: true });
    deployment.write('A');
    await deployment.until(() => deployment.isConverged());
    expect(deployment.partition('C').vector.toString()).toBe('1:1 101:1');
    expect(deployment.partition('A').vector.toString()).toBe('1:1 101:1');
  });
});

test('a region reports in a new epoch only after entries of the old one are durable', async () => {
  const deployment = await Deployment.start({ names: ['A', 'B', 'C'] });
  await deployment.run(500);
  deployment.links.add({ kind: 'cut', from: 'A', to: 'B', direction: 'both' });
  deployment.region('C').table.disk.delayMs = 800;
  for (let n = 0; n < 5; n++) {
    deployment.write('A');
    await deployment.run(5);
  }
  expect(deployment.partition('C').isReceiving).toBe(true);
  deployment.crash('A');
  await deployment.restart('A', { wiped: true });
  const told = () => deployment.replication('B').reports(1).get(deployment.region('C').origin);
  await deployment.until(() => told() !== undefined);
  expect(told()?.get(1), "what is lost of A's is known from here on").toBe(5);
  await deployment.until(() => deployment.isEqual());
});

describe('bounds', () => {
  test('a throttled link is fed at its own pace, with little queued before it', async () => {
    const deployment = await Deployment.start({ names: ['A', 'B'] });
    await deployment.run(1_000);
    deployment.links.add({ kind: 'throttle', from: 'A', to: 'B', entriesPerSecond: 10 });
    for (let n = 0; n < 2_000; n++) deployment.write('A', 1, 1_000);
    let queuedBytesMax = 0;
    for (let second = 0; second < 40; second++) {
      await deployment.run(1_000);
      const peer = deployment.replication('A').status().peers[0];
      queuedBytesMax = Math.max(queuedBytesMax, peer?.unacknowledgedBytes ?? 0);
      expect(peer?.isPulling).toBe(true);
    }
    const arrived = deployment.partition('B').tail();
    expect(arrived).toBeGreaterThan(380);
    expect(arrived).toBeLessThan(440);
    expect(queuedBytesMax).toBeLessThan(64 * 1024);
    expect(deployment.replication('B').lag(1).get('A')?.operations).toBeGreaterThan(1_000);
    deployment.links.clear();
    await deployment.until(() => deployment.isConverged(), 5_000);
    expect(deployment.replication('B').lag(1).get('A')).toEqual({ operations: 0, ms: 0 });
  });

  test.each([500_000, 50_000])(
    'items of 2 MB cross a network of %i bytes a second',
    async (bytesPerSecond) => {
      const deployment = await Deployment.start({ names: ABC, latencyMs: 20, bytesPerSecond });
      await deployment.run(1_000);
      for (let n = 0; n < 2; n++) deployment.write('A', 1, 2_000_000);
      await deployment.until(() => deployment.isEqual(), (4_000_000 / bytesPerSecond) * 1_000 + 1_000);
    },
  );

  test('items of 2 MB pass a throttle that delays each beyond the session timeout', async () => {
    const deployment = await Deployment.start({ names: ['A', 'B'] });
    deployment.links.add({ kind: 'throttle', from: 'A', to: 'B', entriesPerSecond: 0.05 });
    for (let n = 0; n < 3; n++) deployment.write('A', 1, 2_000_000);
    await deployment.until(() => deployment.isEqual(), 43_000);
  });

  test('a region that cannot keep up holds no more than a window in memory', async () => {
    const deployment = await Deployment.start({ names: ['A', 'B'] });
    for (let n = 0; n < 1_000; n++) deployment.write('A', 1, 1_000);
    await deployment.until(() => deployment.isConverged());
    for (let n = 0; n < 20_000; n++) deployment.write('A', 1, 1_000);
    deployment.region('B').table.disk.delayMs = 700;
    let heldBytesMax = 0;
    for (let step = 0; step < 20; step++) {
      await deployment.run(200);
      const { peers, waitingBytes } = deployment.replication('B').status();
      heldBytesMax = Math.max(heldBytesMax, (peers[0]?.unreleasedBytes ?? 0) + waitingBytes);
    }
    expect(heldBytesMax).toBeGreaterThan(100_000);
    expect(heldBytesMax).toBeLessThan(4.5 * 1024 * 1024);
    deployment.region('B').table.disk.delayMs = 1;
    await deployment.until(() => deployment.isConverged());
  });

  test('entries that await dependencies are bounded by the windows, and are applied in the end', async () => {
    const deployment = await Deployment.start({ names: ABC, latencyMs: 5, partitions: 4 });
    await deployment.run(1_000);
    // C hears A at a trickle, while B, which hears everything, writes on top of it.
    deployment.links.add({ kind: 'throttle', from: 'A', to: 'C', entriesPerSecond: 1 });
    deployment.links.add({ kind: 'throttle', from: 'B', to: 'C', entriesPerSecond: 2_000 });
    let waitingBytesMax = 0;
    for (let round = 0; round < 300; round++) {
      for (let number = 1; number <= 4; number++) {
        for (let n = 0; n < 3; n++) deployment.write('A', number, 2_000);
        for (let n = 0; n < 3; n++) deployment.write('B', number, 2_000);
      }
      await deployment.run(10);
      waitingBytesMax = Math.max(waitingBytesMax, deployment.replication('C').status().waitingBytes);
    }
    expect(waitingBytesMax).toBeGreaterThan(0);
    expect(waitingBytesMax).toBeLessThan(16 * 1024 * 1024);
    await deployment.until(() => deployment.isConverged(), 60_000);
  });

  test('a full window still admits the dependencies of its entries', async () => {
    const deployment = await Deployment.start({ names: ABC, latencyMs: 5 });
    await deployment.run(3_000);
    // The link from A to C lives, but hardly an entry passes; B has all of A's and builds on them.
    deployment.links.add({ kind: 'throttle', from: 'A', to: 'C', entriesPerSecond: 0.01 });
    for (let n = 0; n < 50; n++) deployment.write('A', 1, 2_000);
    await deployment.until(has(deployment, 'B', 1, 50));
    for (let n = 0; n < 500; n++) deployment.write('B', 1, 2_000);
    await deployment.until(has(deployment, 'B', 2, 500));
    expect(await deployment.until(() => deployment.isEqual())).toBeLessThan(1_600);
  });

  test('thousands of idle partitions cost no traffic', async () => {
    const deployment = await Deployment.start({ names: ABC, partitions: 3_000 });
    await deployment.run(3_000);
    deployment.frameBytes = 0;
    await deployment.run(10_000);
    expect(deployment.frameBytes).toBeLessThan(8_000);
    deployment.write('B', 2_999);
    expect(await deployment.until(() => deployment.partition('C', 2_999).tail() === 1)).toBeLessThan(10);
  });
});

describe('faults', () => {
  test('a paused region neither sends nor receives, and catches up when it resumes', async () => {
    const deployment = await Deployment.start({ names: ABC });
    await deployment.run(1_000);
    deployment.replication('B').pause();
    deployment.write('A');
    deployment.write('B');
    await deployment.run(20_000);
    expect(deployment.partition('B').vector.get(1)).toBe(0);
    expect(deployment.partition('A').vector.get(2)).toBe(0);
    expect(deployment.replication('A').status().peers[0]).toMatchObject({
      region: 'B',
      isConnected: false,
      isPulling: false,
    });
    deployment.replication('B').resume();
    await deployment.until(() => deployment.isConverged(), 5_000);
  });

  test('an isolated region converges soon after it is reconnected', async () => {
    const deployment = await Deployment.start({ names: ABC, latencyMs: 20 });
    const isolation = deployment.links.add({ kind: 'isolate', region: 'C' });
    for (let n = 0; n < 100; n++) for (const name of ABC) deployment.write(name);
    await deployment.run(60_000);
    expect(deployment.partition('C').vector.toString()).toBe('3:100');
    deployment.links.remove(isolation);
    expect(await deployment.until(() => deployment.isConverged())).toBeLessThan(3_000);
  });

  test('a reconnecting puller replaces its old session, even if the source missed the close', async () => {
    const deployment = await Deployment.start({ names: ['A', 'B'] });
    for (let n = 0; n < 100; n++) deployment.write('A');
    await deployment.until(() => deployment.isConverged());
    const cut = deployment.links.add({ kind: 'cut', from: 'B', to: 'A', direction: 'one' });
    deployment.crash('B');
    deployment.links.remove(cut);
    await deployment.restart('B');
    await deployment.until(() => deployment.replication('B').status().peers[0]?.isConnected === true, 500);
    expect(deployment.replication('A').status().peers[0]).toMatchObject({ isPulling: true, entriesSent: 0 });
  });

  test('a removed region gets no more entries', async () => {
    const deployment = await Deployment.start({ names: ABC });
    await deployment.run(1_000);
    deployment.removed.add('C');
    for (const name of ['A', 'B']) deployment.replication(name).membersChanged();
    deployment.write('A');
    await deployment.run(5_000);
    expect(deployment.partition('B').tail()).toBe(1);
    expect(deployment.partition('C').tail()).toBe(0);
    expect(deployment.replication('A').reports(1).has(3)).toBe(false);
    deployment.removed.delete('C');
    for (const name of ['A', 'B']) deployment.replication(name).membersChanged();
    await deployment.until(() => deployment.isConverged(), 3_000);
  });

  test('a refused puller gets the reason, also over a slow link', async () => {
    const deployment = await Deployment.start({ names: ['A', 'B'], latencyMs: 40 });
    deployment.removed.add('B');
    deployment.replication('A').membersChanged();
    await deployment.run(5_000);
    expect(deployment.replication('B').status().peers[0]?.lastError).toMatch(/is not a member/);
  });

  test('regions of different accounts and strangers are refused', async () => {
    const deployment = await Deployment.start({ names: ['A', 'B'] });
    const stranger = deployment.runtime.forRegion('X');
    const table = new ArrayTable(9, { machine: stranger, delayMs: 1 }, new Map([[1, []]]));
    const replication = await startReplication({
      runtime: stranger,
      network: deployment.links.network('X', createLocalNetwork(stranger), (address) => address),
      account: 'other',
      epoch: () => 1,
      self: { region: 'X', origin: 9 },
      listenAddress: 'X',
      members: () => deployment.members(),
      retired: () => [],
      table,
      levels: undemanding(stranger, table, 9),
      onFailure: (error) => deployment.failures.push(error),
    });
    deployment.write('A');
    await deployment.run(5_000);
    expect(replication.status().peers.every((peer) => !peer.isConnected)).toBe(true);
    await replication.close();
  });
});

test('a region keeps up with two writers whose large entries depend on each other in many partitions', async () => {
  const deployment = await Deployment.start({ names: ABC, partitions: 5, latencyMs: 2, diskMs: 60 });
  await deployment.run(1_000);
  for (let round = 0; round < 60; round++) {
    for (let number = 1; number <= 5; number++) {
      deployment.write('A', number, 12_000);
      deployment.write('B', 6 - number, 12_000);
    }
    await deployment.run(round === 10 ? 0 : 40);
    if (round === 10) deployment.replication('C').pause();
    if (round === 50) deployment.replication('C').resume();
  }
  expect(await deployment.until(() => deployment.isEqual())).toBeLessThan(1_500);
});
