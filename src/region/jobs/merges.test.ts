import { afterEach, expect, test } from 'vitest';
import { PATH, RegionDeployment } from '../../../test/kit/region-deployment.ts';
import { type ContainerRecord, rangesOf } from '../../account/index.ts';

let deployment: RegionDeployment;

afterEach(async () => {
  const { failures } = deployment;
  await deployment.close();
  expect(failures).toEqual([]);
});

const container = () => Object.values(deployment.directory.state.containers)[0] as ContainerRecord;
const rangeIds = () => rangesOf(container()).map(({ id }) => id);

function begin(kind: 'beginSplit' | 'beginMerge', rangeId: string): Promise<unknown> {
  return deployment.until(deployment.directory.execute({ kind, containerRid: container().rid, rangeId }));
}

/** With the ranges 1 and 2. */
async function open(options: Parameters<typeof RegionDeployment.open>[0] = { multipleWriteRegions: true }) {
  deployment = await RegionDeployment.open(options);
  await begin('beginSplit', '0');
  await deployment.run(2_000);
}

test('a merge waits until every region has the writes that old tokens name; all keep serving', async () => {
  await open();
  deployment.isolate('C');
  const { sessionToken } = await deployment.until(deployment.write('C', 'x', 'before'));
  await begin('beginMerge', '1');
  await deployment.until(deployment.write('A', 'y', 'meanwhile'));
  await deployment.run(20_000);
  expect(rangeIds()).toEqual(['1', '2']);
  deployment.heal();
  while (rangeIds().length > 1) await deployment.run(10);
  // A client without a token of the new range sends this. It names no partition.
  const folded = sessionToken.replace(/^\d+/, '3');
  expect(await deployment.until(deployment.read('B', 'x', { sessionToken: folded }))).toBe('before');
});

test('a merge waits for a region that is down, and proceeds once that region is wiped', async () => {
  await open();
  deployment.isolate('C');
  await deployment.until(deployment.write('C', 'x', 'lost'));
  await begin('beginMerge', '1');
  await deployment.run(3_000);
  deployment.crash('C');
  deployment.heal();
  await deployment.run(20_000);
  expect(rangeIds()).toEqual(['1', '2']);
  await deployment.until(deployment.replaceDisk('C'));
  await deployment.run(3_000);
  expect(rangeIds()).toEqual(['3']);
});

test('a single region merges at once, and more throughput splits the range again', async () => {
  await open({ regions: ['A'] });
  await begin('beginMerge', '1');
  await deployment.run(100);
  expect(rangeIds()).toEqual(['3']);
  const [rid = ''] = Object.keys(deployment.directory.state.offers);
  const throughput = { kind: 'manual', throughput: 30_000 } as const;
  await deployment.until(deployment.directory.execute({ kind: 'replaceOffer', rid, throughput, timeMs: 0 }));
  await deployment.run(5_000);
  expect(rangeIds()).toHaveLength(3);
  expect(container().partitions).toHaveLength(3);
});

test('a folded token that names a lost write is refused', async () => {
  await open();
  deployment.isolate('C');
  const { sessionToken } = await deployment.until(deployment.write('C', 'x', 'lost'));
  deployment.crash('C');
  deployment.heal();
  await deployment.until(deployment.replaceDisk('C'));
  await begin('beginMerge', '1');
  await deployment.run(5_000);
  const read = deployment.read('B', 'x', { sessionToken: sessionToken.replace(/^\d+/, '3') });
  expect(await deployment.refusal(read)).toBe('ReadSessionNotAvailable');
});

test.each([
  ['an LSN', 'A'],
  ['a long ETag', 'B'],
])('%s of one former range resumes the whole merged range, and loses nothing', async (_form, writer) => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  const items = deployment.items(writer);
  const path = { database: PATH.database, container: 'wide' };
  const definition = { ...container().definition, id: path.container };
  const { databaseRid } = container();
  const throughput = { kind: 'manual', throughput: 12_000 } as const;
  const { directory } = deployment;
  const execute = (command) => deployment.until(directory.execute({ ...command, timeMs: 0 }));
  const { rid } = await execute({ kind: 'createContainer', databaseRid, definition, throughput });
  await deployment.run(1_000);
  const write = (id) =>
    deployment.until(
      items.upsert({ path, partitionKey: [id], body: Buffer.from(`{"id":"${id}","pk":"${id}"}`) }),
    );
  const read = (rangeId, start) => deployment.until(items.changes({ path, mode: 'latest', rangeId, start }));
  for (const id of 'abcdefgh') await write(id);
  const { etag, rows: before } = await read('0', { kind: 'beginning' });
  const offer = Object.keys(directory.state.offers).at(-1);
  await execute({ kind: 'replaceOffer', rid: offer, throughput: { ...throughput, throughput: 1_000 } });
  await execute({ kind: 'beginMerge', containerRid: rid, rangeId: '0' });
  await deployment.run(5_000);
  for (const id of 'ijkl') await write(id);
  const { rows } = await read('2', { kind: 'etag', etag });
  expect(new Set([...before, ...rows].map((row) => JSON.parse(`${row}`).id)).size).toBe(12);
});
