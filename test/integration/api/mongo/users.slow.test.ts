import { expect, test } from 'vitest';
import { KEYS } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';

const { run, connect, regions, endpoint } = await openMongoRegions();
const create = (createUser) => ({ createUser, pwd: 'p', roles: [] });

test('concurrent changes from two regions all apply', async () => {
  const clients = [];
  for (const name of 'ABAB') clients.push(await connect(name));
  await regions.until(Promise.all(clients.map(({ start }, n) => start(create(`u${n}`)))));
  expect((await run({ usersInfo: 1 })).users).toHaveLength(4);
});

test('a read-only key neither creates a user nor sees a hash', async () => {
  await run({ ...create('ann'), $db: 'd' });
  const reader = await regions.until(connectMongo(endpoint('A'), KEYS.primaryReadOnly));
  for (const command of [create('bob'), { usersInfo: 1, showCredentials: true, $db: 'd' }])
    await expect(regions.until(reader.run(command))).rejects.toMatchObject({ code: 13 });
});

test.each([1, 'c'])('an edited resume token shows no other database to a stream on %s', async (aggregate) => {
  const watch = ($db, $changeStream) => run({ aggregate, pipeline: [{ $changeStream }], cursor: {}, $db });
  const hex = (text) => Buffer.from(text).toString('hex').toUpperCase();
  await run({ create: 'c', $db: 'other' });
  const { _data } = (await watch('other', {})).cursor.postBatchResumeToken;
  await run({ insert: 'c', documents: [{ _id: 'secret' }], $db: 'other' });
  const resumeAfter = { _data: _data.replace(hex('other'), hex('mongo')) };
  await expect(watch('mongo', { resumeAfter })).rejects.toMatchObject({ code: 260 });
});
