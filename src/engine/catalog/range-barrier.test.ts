import { afterEach, beforeEach, expect, test } from 'vitest';
import { EngineDeployment } from '../../../test/kit/engine-deployment.ts';
import { RangeBarrier } from './range-barrier.ts';

const PATH = { database: 'd', container: 'c' };

let deployment: EngineDeployment;

beforeEach(async () => {
  deployment = await EngineDeployment.open();
  await deployment.makeContainer();
});

afterEach(() => deployment.close());

const newsWithin = (timeoutMs: number) => new RangeBarrier({ ...deployment, timeoutMs });
const asked = (sessionToken: string) => ({ path: PATH, sessionToken });

test('a request does not wait if all ranges in its token are known', () => {
  const news = newsWithin(60_000);
  expect(news.awaited({ path: PATH })).toBeUndefined();
  for (const token of ['', '0:1#5#1=2', '0:-1#12#1=77', 'nonsense', '5'])
    expect(news.awaited(asked(token))).toBeUndefined();
  expect(news.awaited({ ...asked('7:1#5'), path: { ...PATH, container: 'other' } })).toBeUndefined();
});

test('a request waits for a range in its token that the account does not list yet', async () => {
  const waiting = newsWithin(60_000).awaited(asked('0:1#5#1=2,1:1#7#1=3,2:1#9#1=4'));
  expect(waiting).toBeInstanceOf(Promise);
  const [record] = Object.values(deployment.directory.state.containers);
  const split = { containerRid: record?.rid ?? '', rangeId: '0' };
  await deployment.directory.execute({ kind: 'beginSplit', ...split });
  await deployment.directory.execute({ kind: 'finishSplit', ...split });
  await waiting;
  expect(newsWithin(60_000).awaited(asked('2:1#9#1=4'))).toBeUndefined();
});

test('a request waits for its range even when a later split finished first', async () => {
  await deployment
    .region(0)
    .engine.resources.createContainer(
      'd',
      { id: 'two', partitionKey: { paths: ['/pk'], kind: 'Hash' } },
      { kind: 'manual', throughput: 12_000 },
    );
  const containerRid = deployment.directory.findContainer('d', 'two')?.rid ?? '';
  for (const rangeId of ['0', '1'])
    await deployment.directory.execute({ kind: 'beginSplit', containerRid, rangeId });
  await deployment.directory.execute({ kind: 'finishSplit', containerRid, rangeId: '1' });
  const path = { ...PATH, container: 'two' };
  const news = newsWithin(60_000);
  expect(news.awaited({ path, sessionToken: '1:1#5#1=2,5:1#9#1=4' })).toBeUndefined();
  const waiting = news.awaited({ path, sessionToken: '5:1#9#1=4,3:1#9#1=4' });
  expect(waiting).toBeInstanceOf(Promise);
  await deployment.directory.execute({ kind: 'finishSplit', containerRid, rangeId: '0' });
  await waiting;
});

test('the wait for a range that never appears times out', async () => {
  await newsWithin(5).awaited(asked('41:1#9#1=4'));
});
