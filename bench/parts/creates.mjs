// Durable creates against the bare server's POSTs, and against those of one that does nothing but sync them.
import { runInTurns } from '../lib/in-turns.mjs';
import { startBare, startBareDurable, startOrrery } from '../lib/servers.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

export async function measureCreates({ seconds }) {
  const bare = await startBare();
  const durable = await startBareDurable();
  const orrery = await startOrrery();
  await makeDatabase(orrery.port);
  const containerLink = await makeContainer(orrery.port, 'creates');
  const jobs = [
    { port: bare.port, serverPid: bare.pid, scenario: 'post' },
    { port: durable.port, serverPid: durable.pid, scenario: 'post' },
    { port: orrery.port, serverPid: orrery.pid, scenario: 'create', containerLink },
  ];
  const [posts, synced, creates] = await runInTurns(jobs, 2 * seconds);
  await Promise.all([bare.dispose(), durable.dispose(), orrery.dispose()]);
  return { barePerSecond: posts.perSecond, syncedPerSecond: synced.perSecond, perSecond: creates.perSecond };
}
