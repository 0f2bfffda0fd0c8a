import { expect, onTestFinished, test } from 'vitest';
import { CONSISTENCY_LEVELS } from '../../../../src/api/cassandra/request.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows, errorCodeOf, frame, signIn, sized } from '../../../kit/cql-client.ts';

const [UNAVAILABLE, WRITE_TIMEOUT, READ_TIMEOUT] = [0x1000, 0x1100, 0x1200];
const ONE_WAY_MS = 100;
const SELECT = 'SELECT v FROM ks.t WHERE k = 1';
const update = (v, rest = '') => `UPDATE ks.t SET v = '${v}' WHERE k = 1 ${rest}`;

async function open(options = {}) {
  const link = { delayMs: ONE_WAY_MS, jitterMs: 0 };
  const { regions, endpoint } = await openApiDeployment('cassandra', { link, ...options });
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  for (const text of [CREATE_KEYSPACE, 'CREATE TABLE t (k int PRIMARY KEY, v text)', update('0')])
    await regions.until(cqlRows(endpoint('A'), text));
  await regions.run(2_000);
  /** The error's code, or else the last character of the result. */
  const sending = async (region, level, text) => {
    const connection = await signIn(endpoint(region));
    const options = Buffer.of(0, CONSISTENCY_LEVELS.indexOf(level), 0);
    const response = await connection.request(frame(7, sized(4, text), options));
    return errorCodeOf(response) ?? response.subarray(-1).toString();
  };
  const send = (region, level, text) => regions.until(sending(region, level, text));
  const roundTrips = async (region, level, text) => {
    const startMs = endpoint(region).runtime.monotonicMs();
    expect(await send(region, level, text)).toBeTypeOf('string');
    return Math.round((endpoint(region).runtime.monotonicMs() - startMs) / (2 * ONE_WAY_MS));
  };
  return { regions, sending, send, roundTrips };
}

test.each([
  ['QUORUM', 'QUORUM', SELECT],
  ['TWO', 'TWO', 'SELECT v FROM ks.t'],
  ['ONE', 'ALL', SELECT],
  ['ONE', 'THREE', 'SELECT max(v) FROM ks.t'],
  ['EACH_QUORUM', 'ONE', SELECT],
])('a write at %s shows in a read at %s', async (writeLevel, readLevel, select) => {
  const { send } = await open();
  for (const v of '12345') {
    await send('A', writeLevel, update(v));
    expect(await send('C', readLevel, select)).toBe(v);
  }
});

test.each([
  ['ABC', 'A'],
  ['ABC', 'C'],
  ['ABCDE', 'A'],
  ['ABCDE', 'B'],
])('among %s, a SERIAL read in %s shows a write at QUORUM that the decider lacks', async (names, reader) => {
  const { regions, send } = await open({ regions: [...names] });
  const writer = names.at(names.length === 3 ? 1 : -1);
  const slow = { delayMs: 8 * ONE_WAY_MS, jitterMs: 0, loss: 0, duplicate: 0, reorder: 0 };
  for (const to of 'AB') regions.network.setLink(writer, to, slow);
  for (const v of '123') {
    await send(writer, 'QUORUM', update(v));
    expect(await send(reader, 'SERIAL', SELECT)).toBe(v);
  }
});

test('QUORUM takes one round trip, also while other rows change, and LOCAL_QUORUM none without a condition', async () => {
  const { regions, sending, send, roundTrips } = await open();
  await send('A', 'QUORUM', SELECT);
  let isOver = false;
  const load = regions.names.map(async (name) => {
    for (let n = 0; !isOver; n++) {
      await sending(name, 'ONE', `UPDATE ks.t SET v = '${n}' WHERE k = 2`);
      await regions.runtime.sleep(20, 'think time');
    }
  });
  for (const text of [update('1'), SELECT, update('2', 'IF EXISTS')]) {
    expect(await roundTrips('A', 'QUORUM', text)).toBe(1);
    expect(await roundTrips('A', 'LOCAL_QUORUM', text)).toBe(text.includes(' IF ') ? 1 : 0);
  }
  isOver = true;
  await regions.until(Promise.all(load));
});

test('a read at QUORUM returns no write that only its own region has', async () => {
  const { regions, sending, send } = await open();
  await send('A', 'QUORUM', SELECT);
  await send('B', 'ONE', "UPDATE ks.t SET v = 'x' WHERE k = 2");
  const reading = sending('A', 'QUORUM', SELECT);
  await regions.run(1.5 * ONE_WAY_MS);
  await send('A', 'ONE', update('1'));
  expect(await regions.until(reading)).toBe('1');
  expect(await send('B', 'ONE', SELECT)).toBe('1');
});

test('behind a cut, requests time out, and then are unavailable and write nothing', async () => {
  const { regions, sending, send } = await open();
  await send('A', 'ALL', SELECT);
  await send('B', 'ALL', SELECT);
  regions.isolate('A');
  const early = [sending('A', 'QUORUM', update('1')), sending('A', 'QUORUM', SELECT)];
  expect(await regions.until(Promise.all(early))).toEqual([WRITE_TIMEOUT, READ_TIMEOUT]);
  for (const text of [
    SELECT,
    update('2'),
    update('2', 'IF EXISTS'),
    `BEGIN BATCH ${update('2')} APPLY BATCH`,
  ])
    expect(await send('A', 'QUORUM', text)).toBe(UNAVAILABLE);
  expect(await send('A', 'LOCAL_QUORUM', SELECT)).toBe('1');
  expect(await send('A', 'QUORUM', 'SELECT rack FROM system.local')).toBe('1');
  expect(await send('B', 'QUORUM', SELECT)).toBe('0');
  for (const level of ['ALL', 'THREE', 'EACH_QUORUM'])
    expect(await send('B', level, SELECT)).toBe(UNAVAILABLE);
  regions.heal();
  await regions.run(5_000);
  expect(await send('B', 'ALL', SELECT)).toBe('1');
});

test('THREE is unavailable in two regions, and one region answers every level', async () => {
  expect(await (await open({ regions: ['A', 'B'] })).send('A', 'THREE', update('1'))).toBe(UNAVAILABLE);
  const { roundTrips } = await open({ regions: ['A'] });
  for (const level of ['THREE', 'QUORUM', 'ALL']) expect(await roundTrips('A', level, update('1'))).toBe(0);
});

test('under --strict no level counts regions', async () => {
  const { regions, roundTrips, send } = await open({ settings: { strict: true } });
  regions.isolate('A');
  expect(await roundTrips('A', 'ALL', update('1'))).toBe(0);
  expect(await send('A', 'QUORUM', SELECT)).toBe(0x2200);
});

test('levels hold during a rolling upgrade from cluster version 3', async () => {
  const { regions, send } = await open();
  await regions.until(regions.directory.execute({ kind: 'enableFeatures', features: ['version3'] }));
  expect(regions.directory.state.features).toEqual(['version3']);
  for (const [v, select] of [SELECT, 'SELECT v FROM ks.t'].entries()) {
    await send('A', 'QUORUM', update(v + 1));
    expect(await send('C', 'QUORUM', select)).toBe(String(v + 1));
  }
});
