// What a small update of a large MongoDB document costs in three regions.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient } from '../../conformance/harness/mongo-servers.mjs';
import { cpuMeter } from '../../conformance/harness/process-figures.mjs';
import { number, printTable } from '../lib/report.mjs';
import { disposeAll, startBuilds } from '../lib/servers.mjs';
import { manage } from './merging.mjs';

const FLUSH_MS = 11_000;
const elementOf = (n) => ({
  n,
  name: `element ${n}`,
  text: createHash('sha384').update(`${n}`).digest('base64'),
});
const writtenBytes = ({ pid }) =>
  Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))[1]);

/** @param {import('../parts.mjs').Settings} settings */
export async function measureLargeItems({ sized, wants }) {
  const list = Array.from({ length: 10_000 }, (_, n) => elementOf(n));
  const writes = {
    $inc: (collection) => collection.updateOne({ _id: 1 }, { $inc: { n: 1 } }),
    $push: (collection, n) => collection.updateOne({ _id: 1 }, { $push: { list: elementOf(-n) } }),
    replaceOne: (collection, n) => collection.replaceOne({ _id: 1 }, { n, list }),
  };
  const [servers, count, rows] = [await startBuilds({ regions: 3 }), sized(30, 1), []];
  try {
    for (const [name, write] of Object.entries(writes).filter(([one]) => wants(one)))
      for (const server of servers) {
        const client = new MongoClient(server.regions[0].apis.mongo);
        const collection = client.db('large').collection(`c${rows.length}`);
        const settle = () => manage({ server }, 'faults/quiesce', {}).then(() => sleep(FLUSH_MS));
        await collection.insertOne({ _id: 1, n: 0, list }).then(settle);
        const [cpuUs, before] = [cpuMeter(server.pid), writtenBytes(server)];
        cpuUs();
        for (let n = 1; n <= count; n++) await write(collection, n);
        await client.close().then(settle);
        rows.push([
          `${name}, ${server.name}`,
          ...[cpuUs(), writtenBytes(server) - before].map((sum) => number(sum / count / 1000, 0)),
        ]);
      }
    printTable('An update of a document of 1 MB, in all three regions', ['', 'CPU ms', 'KB written'], rows);
  } finally {
    await disposeAll(servers);
  }
}
