// Readers keep copies of a collection from a change stream's events alone, while regions write to the same
// documents, execute the same retried writes, are cut off, crash and fail over, and the readers restart.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { applyEvent } from '../../kit/change-events.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { operatorUpdate, START_DOCUMENT } from '../../kit/mongo-updates.ts';
import { seeds } from '../../kit/properties.ts';

const IDS = [1, 2, 3, 4, 5, 6];
const TIMEOUT_MS = 4_000;
const PAD = 'x'.repeat(200);

async function writesOf(seed: number, random) {
  const updates = await fc.sample(operatorUpdate, { seed, numRuns: 200 });
  const whole = (_id) => ({ ...START_DOCUMENT, _id, pad: PAD });
  const update = (_id, u, more = {}) => ({ update: 'c', updates: [{ q: { _id }, u, ...more }] });
  const byOperators = (_id) => {
    const { update: u, ...options } = random.pick(updates);
    return [update(_id, u, options)];
  };
  const kinds = [
    ...[byOperators, byOperators, byOperators, byOperators],
    (_id, n) => [update(_id, [{ $set: { step: n, tags: { $slice: [['a', 'B', n], 1 + (n % 3)] } } }])],
    (_id, n) => [update(_id, { ...whole(_id), n }, { upsert: true })],
    (_id) => [update(_id, { $inc: { count: 1 } }, { upsert: true })],
    (_id, n) => [update(_id, { $set: { name: n % 4 } })],
    (_id) => [{ insert: 'c', documents: [whole(_id)] }],
    (_id) => [{ delete: 'c', deletes: [{ q: { _id }, limit: 1 }] }],
    (_id, n) => {
      const session = { lsid: { id: n }, txnNumber: 1, autocommit: false };
      const first = { ...update(_id, { $inc: { count: 1 } }), startTransaction: true };
      const commands = [first, ...byOperators(random.pick(IDS)), { commitTransaction: 1 }];
      return commands.map((command) => ({ ...command, ...session }));
    },
  ];
  let serial = 0;
  return () => random.pick(kinds)(random.pick(IDS), ++serial);
}

async function injectFaults({ regions, crash }, isMulti: boolean): Promise<void> {
  const random = regions.random.split('faults');
  const wait = () => regions.run(300 + 1_000 * random.next());
  let writer = 'A';
  for (const kind of random.shuffled(['cut', 'cut', 'crash', 'crash', 'planned', 'forced'])) {
    const name = random.pick(regions.names);
    if (kind === 'planned') {
      writer = random.pick(regions.names.filter((one) => one !== writer));
      if (!isMulti) await regions.until(regions.changes.failOver(writer));
      await wait();
      continue;
    }
    const victim = kind === 'forced' ? writer : name;
    regions.isolate(victim);
    await wait();
    if (kind !== 'cut') crash(victim);
    if (kind === 'forced') await regions.until(regions.changes.takeOffline(victim));
    await wait();
    regions.heal();
    if (kind !== 'cut') await regions.start(victim);
    if (kind === 'forced') await regions.until(regions.changes.bringOnline(victim));
    if (kind === 'forced' && !isMulti) await regions.until(regions.changes.failOver(writer));
    await wait();
  }
}

async function play(seed: number, isMulti: boolean): Promise<void> {
  const options = { seed, link: { jitterMs: 15 }, multipleWriteRegions: isMulti };
  const deployment = await openApiDeployment('mongo', { merge: true, ...options });
  const { regions, endpoint } = deployment;
  const random = regions.random.split('clients');
  const pause = (ms: number) => regions.runtime.sleep(ms * (0.5 + random.next()), 'think time');
  const clients = new Map();
  /** Undefined after an error or a timeout. */
  const send = async (actor: string, name: string, command: object) => {
    if (!regions.isUp(name)) return undefined;
    const key = `${actor} ${name}`;
    if (clients.get(key)?.region !== regions.region(name))
      clients.set(key, { region: regions.region(name), ready: connectMongo(endpoint(name)) });
    const sent = clients
      .get(key)
      .ready.then(({ run }) => run({ ...command, $readPreference: { mode: 'nearest' } }));
    const timeout = regions.runtime.sleep(TIMEOUT_MS, 'timeout').then(() => Promise.reject({}));
    return Promise.race([sent, timeout]).catch(({ code }) => {
      if (code === undefined) clients.delete(key);
      if (!actor.startsWith('writer') && code !== undefined) codes.add(code);
    });
  };
  const codes = new Set();
  const watch = (options) => ({
    aggregate: 'c',
    pipeline: [{ $changeStream: options }],
    cursor: { batchSize: 3 },
  });
  const indexes = [{ key: { name: 1 }, name: 'name', unique: true, sparse: true }];
  await regions.until(send('admin', 'A', { createIndexes: 'c', indexes }));
  await regions.run(2_000);
  const start = (await regions.until(send('admin', 'A', watch({})))).cursor.postBatchResumeToken;
  const seen = { insert: 0, update: 0, replace: 0, delete: 0 };
  let [isWriting, isReading] = [true, true];
  const nextWrite = await writesOf(seed, random);
  let sessionCount = 0;
  /** Sends the command to a second region too, as a driver does that gets no reply. */
  const retried = (name: string, command: object) => {
    const attempt = { ...command, lsid: { id: `retried ${++sessionCount}` }, txnNumber: 1 };
    void send(`writer from ${name}`, random.pick(regions.names.filter((one) => one !== name)), attempt);
    return attempt;
  };
  const write = async (name: string) => {
    for (; isWriting; await pause(60))
      for (const command of nextWrite()) {
        const isRetried = !('lsid' in command) && random.next() < 0.2;
        if (!(await send('writer', name, isRetried ? retried(name, command) : command))) break;
      }
  };
  /** Stores its token with each event. It restarts now and then, in any of its regions. */
  const read = async (names: readonly string[]) => {
    const copy = new Map();
    for (let token = start; isReading; await pause(100)) {
      const name = random.pick(names);
      let reply = await send(`${names}`, name, watch({ resumeAfter: token }));
      while (reply !== undefined && isReading) {
        const { id, firstBatch, nextBatch = firstBatch, postBatchResumeToken } = reply.cursor;
        const taken = random.next() < 0.15 ? Math.floor(random.next() * nextBatch.length) : undefined;
        for (const event of nextBatch.slice(0, taken)) {
          applyEvent(copy, event);
          seen[event.operationType]++;
          token = event._id;
        }
        if (taken !== undefined) break;
        token = postBatchResumeToken;
        const getMore = { $numberLong: `${id.$numberLong ?? id}` };
        reply = await send(`${names}`, name, { getMore, collection: 'c', maxTimeMS: 300, batchSize: 20 });
      }
    }
    return [`${names}`, [...copy.values()].sort((a, b) => a._id - b._id)];
  };
  const writers = Promise.all(regions.names.map(write));
  const readers = Promise.all([...regions.names.map((name) => [name]), regions.names].map(read));
  await injectFaults(deployment, isMulti);
  isWriting = false;
  await regions.until(writers);
  await regions.run(15_000);
  isReading = false;
  const copies = await regions.until(readers);
  const finds = regions.names.map((name) => send('admin', name, { find: 'c', sort: { _id: 1 } }));
  const stored = (await regions.until(Promise.all(finds))).map(({ cursor }) => cursor.firstBatch);
  await regions.close();
  expect(regions.failures).toEqual([]);
  // A driver resumes a stream only after these errors.
  expect([6, 43, 91, 10107]).toEqual(expect.arrayContaining([...codes]));
  for (const documents of stored) expect(documents).toEqual(stored[0]);
  for (const [names, copy] of copies) expect.soft(copy, `the reader in ${names}`).toEqual(stored[0]);
  expect(Math.min(...Object.values(seen))).toBeGreaterThan(10);
}

test.each(seeds(4))(
  'with three write regions, every copy from events equals the collection, seed %i',
  (seed) => play(seed, true),
  120_000,
);

test.each(seeds(4))(
  'with one write region, every copy from events equals the collection, seed %i',
  (seed) => play(seed, false),
  120_000,
);
