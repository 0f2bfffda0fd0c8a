import { expect, test } from 'vitest';
import { EngineDeployment } from '../../kit/engine-deployment.ts';

test('deleting a container while its writes are being flushed fails nothing else', async () => {
  const deployment = await EngineDeployment.open({ syncMs: 5 });
  const a = deployment.region(0);
  await a.engine.resources.createDatabase({ id: 'd' }, undefined);
  const body = (id: string) => ({ id, partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 } });
  const write = (container: string, id: string) =>
    a.items.create({
      path: { database: 'd', container },
      partitionKey: ['p'],
      body: Buffer.from(JSON.stringify({ id, pk: 'p' })),
    });
  await a.engine.resources.createContainer('d', body('stay'), undefined);
  for (let round = 0; round < 20; round++) {
    await a.engine.resources.createContainer('d', body('gone'), undefined);
    const writes = Array.from({ length: 300 }, (_, n) => write('gone', `${n}`).catch(() => undefined));
    // The first rounds meet the writes before their sync, and the others in their flush.
    await deployment.sleep(round);
    const flushing = a.host.drain();
    await a.engine.resources.deleteContainer({ database: 'd', container: 'gone' });
    await Promise.all([...writes, flushing]);
  }
  expect(a.failures).toEqual([]);
  await write('stay', 'i');
  await a.host.drain();
  expect(a.host.memory().dirtyBytes).toBe(0);
  await deployment.close();
});
