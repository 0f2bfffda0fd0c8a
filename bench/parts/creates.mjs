// Durable creates against the bare server's POSTs.
import { runInTurns } from '../lib/in-turns.mjs';
import { startBare, startOrrery } from '../lib/servers.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

export async function measureCreates({ seconds }) {
  const bare = await startBare();
  const orrery = await startOrrery();
  await makeDatabase(orrery.port);
  const containerLink = await makeContainer(orrery.port, 'creates');
  const jobs = [
    { port: bare.port, serverPid: bare.pid, scenario: 'post' },
    { port: orrery.port, serverPid: orrery.pid, scenario: 'create', containerLink },
  ];
  const [posts, creates] = await runInTurns(jobs, 2 * seconds);
  await Promise.all([bare.dispose(), orrery.dispose()]);
  return { barePerSecond: posts.perSecond, perSecond: creates.perSecond };
}
