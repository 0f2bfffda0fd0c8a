// A social feed with the MongoDB driver: likes and comments from three regions all count, also behind a cut.
import assert from 'node:assert/strict';
import { MongoClient } from 'mongodb';
import { start } from 'orrery';

const db = await start({ regions: ['West US', 'North Europe', 'Japan East'] });
const clients = db.regions.map(({ apis }) => new MongoClient(apis.mongo));
const posts = clients.map((client) => client.db('social').collection('posts'));
await posts[0].insertOne({ _id: 'launch', likes: 0, comments: [] });
await db.quiesce();

for (const { name } of db.regions) await db.fault({ kind: 'isolate', region: name });
for (const [n, comment] of ['Congratulations', 'Grattis', 'Omedetou'].entries()) {
  await posts[n].updateOne({ _id: 'launch' }, { $inc: { likes: 10 }, $push: { comments: comment } });
  console.log(`Cut off, ${db.regions[n].name} shows`, await posts[n].findOne());
}

await db.quiesce(); // heals the cuts, and waits for replication
const [post, ...others] = await Promise.all(posts.map((region) => region.findOne()));
console.log('Healed, every region shows', post);
assert.deepEqual(others, [post, post]);
assert.equal(post.likes, 30);
assert.deepEqual(post.comments.toSorted(), ['Congratulations', 'Grattis', 'Omedetou']);

for (const client of clients) await client.close();
await db.stop();
