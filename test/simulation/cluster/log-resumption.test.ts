/** A leader settles a group of unknown outcome, and keeps its term. */
import { randomBytes, randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { remoteHome } from '../../../src/cluster/index.ts';
import { Keyring } from '../../../src/log/index.ts';
import { SeededRandom } from '../environment/seeded-random.ts';
import { SimulatedRuntime } from '../environment/simulated-runtime.ts';
import { Trace } from '../environment/trace.ts';
import { SimulatedEngine } from './simulated-engine.ts';

const entry = (text: string) => [Buffer.from(text)];

async function play(story, encryption?) {
  const random = new SeededRandom(1);
  const runtime = new SimulatedRuntime({ random: random.split('runtime'), trace: new Trace() });
  const server = new SimulatedEngine(runtime, random.split('engine'));
  const sleep = (ms: number) => runtime.sleep(ms, 'story');
  const homeOf = (owner: string) => {
    const machine = runtime.forRegion(owner);
    const engine = server.connect(machine, 's');
    return remoteHome({ runtime: machine, engine, owner, leaseMs: 2_000, encryption });
  };
  const run = async () => {
    const { log } = await homeOf('a').poll();
    log.resumeWithin(20_000);
    await story({ log, server, sleep, rival: homeOf('b'), stream: () => server.streams.get('s') });
  };
  let isDone = false;
  const playing = run().finally(() => {
    isDone = true;
  });
  playing.catch(() => undefined);
  await runtime.run({ untilMs: 100_000, isDone: () => isDone });
  expect(isDone).toBe(true);
  await playing;
}

test.each([true, false])('a group is stored once (undone: %s)', (undoes) =>
  play(async ({ log, server, sleep, stream }) => {
    const switching = server.switchOver(3_000, { undoes });
    const appending = log.append(1, 0, entry('x'));
    await switching;
    expect([log.holdsLease(), log.isResuming]).toEqual([false, true]);
    expect(await appending).toBe(1);
    // A candidate may have seen this head before the outage, so only a later one renews the lease.
    expect(log.holdsLease()).toBe(false);
    await sleep(100);
    expect([log.holdsLease(), stream().head.term, stream().batches.length]).toEqual([true, 1, 1]);
  }),
);

test('a group without a quorum is neither acknowledged nor shown to a standby', () =>
  play(async ({ log, server, sleep, rival }) => {
    const standby = rival.follow();
    server.loseQuorum();
    let isAcknowledged = false;
    const appending = log.append(1, 0, entry('x')).then(() => {
      isAcknowledged = true;
    });
    for (let count = 0; count < 60; count++) await sleep(200).then(() => standby.refresh());
    expect([isAcknowledged, log.holdsLease(), standby.tail(1)]).toEqual([false, false, 0]);
    expect(server.counts.unknown).toBeGreaterThan(1);
    server.regainQuorum({ byFailover: true });
    await appending;
  }));

test('a leader does not resume after a claim', () =>
  play(async ({ log, server, sleep, rival, stream }) => {
    server.cut.add('a');
    const outcome = log.append(1, 0, entry('x')).catch(({ code }) => code);
    let won = await rival.poll();
    while (won === undefined) won = await sleep(100).then(() => rival.poll());
    expect(won.takenFrom).toBe('a');
    server.cut.clear();
    expect([await outcome, stream().batches]).toEqual(['RequestTimeout', []]);
  }));

test('a leader does not resume in a log that has lost its commits', () =>
  play(async ({ log, server }) => {
    const old = server.copy();
    await log.append(1, 0, entry('x'));
    const switching = server.switchOver(1_000, { undoes: false });
    const outcome = log.append(1, 1, entry('y')).catch(({ code }) => code);
    await switching;
    server.streams = old;
    expect(await outcome).toBe('RequestTimeout');
  }));

test('a leader gives up at its limit', () =>
  play(async ({ log, server }) => {
    server.isRefusing = true;
    await expect(log.append(1, 0, entry('x'))).rejects.toMatchObject({ code: 'RequestTimeout' });
  }));

test('a read of old entries waits for the log', () =>
  play(async ({ log, server, sleep }) => {
    log.limitRecent(() => 0);
    for (const tail of [0, 1, 2]) await log.append(1, tail, entry(`${tail}`));
    const switching = server.switchOver(1_000, { undoes: false });
    await sleep(200);
    expect(`${await log.read(1, 1, 100)}`).toBe('0,1,2');
    expect(server.isRefusing).toBe(false);
    await switching;
  }));

test('an encrypted log resumes, unless its keys may have changed', () => {
  const [oldKey, newKey] = [randomBytes(32), randomBytes(32)];
  let keyring = new Keyring({ uuid: randomUUID }, [oldKey]);
  const encryption = { fileKeys: () => keyring, agreedKey: () => keyring.ids[0] };
  return play(async ({ log, server, sleep, rival }) => {
    const switching = server.switchOver(1_000, {});
    expect(await log.append(1, 0, entry('x'))).toBe(1);
    await switching;
    await sleep(100);
    keyring = new Keyring({ uuid: randomUUID }, [newKey, oldKey]);
    void server.switchOver(1_000, {});
    await expect(log.append(1, 1, entry('y'))).rejects.toMatchObject({ code: 'RequestTimeout' });
    await sleep(1_000);
    let won = await rival.poll();
    while (won === undefined) won = await sleep(100).then(() => rival.poll());
    expect(`${await won.log.read(1, 1, 100)}`).toBe('x,y');
  }, encryption);
});
