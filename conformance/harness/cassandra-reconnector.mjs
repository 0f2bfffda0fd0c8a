/** A program with a default Cassandra client, which prints a line for each successful query. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from 'cassandra-driver';

const { contactPoint, localDataCenter, username, password } = JSON.parse(process.argv[2]);
const client = new Client({
  contactPoints: [contactPoint],
  localDataCenter,
  credentials: { username, password },
});
await client.connect();
for (;;) {
  await client.execute('SELECT key FROM system.local').then(
    () => process.stdout.write('works\n'),
    () => undefined,
  );
  await sleep(100);
}
