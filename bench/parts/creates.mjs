// Durable creates against the bare server's POSTs, in turns. The speed of a shared machine drifts by a third
// within a minute, so two throughputs that were measured one after the other give no ratio to rely on.
import { runLoad } from '../lib/load.mjs';
import { startBare, startOrrery } from '../lib/servers.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const TURN_MS = 500;

/** Operations for each second in which the server ran. */
export async function measureCreates({ seconds }) {
  const bare = await startBare();
  const orrery = await startOrrery();
  await makeDatabase(orrery.port);
  const containerLink = await makeContainer(orrery.port, 'creates');
  const end = takeTurns(bare.child, orrery.child);
  const length = { warmupSeconds: 10, seconds: 4 * seconds };
  const [posts, creates] = await Promise.all([
    runLoad({ ...length, port: bare.port, scenario: 'post' }),
    runLoad({ ...length, port: orrery.port, scenario: 'create', containerLink }),
  ]).finally(end);
  await Promise.all([bare.dispose(), orrery.dispose()]);
  const ranSeconds = length.seconds / 2;
  return { barePerSecond: posts.operations / ranSeconds, perSecond: creates.operations / ranSeconds };
}

/** One process runs while the other is stopped: what it does in the background takes its own time too. */
function takeTurns(...pair) {
  const timer = setInterval(() => {
    pair.reverse();
    pair[0].kill('SIGSTOP');
    pair[1].kill('SIGCONT');
  }, TURN_MS);
  return () => {
    clearInterval(timer);
    pair[0].kill('SIGCONT');
  };
}
