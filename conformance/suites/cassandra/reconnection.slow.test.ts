import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { processLayouts } from '../../harness/deployment.ts';
import { FaultClient } from '../../harness/fault-client.ts';
import { trapReconnectingDriver } from '../../harness/reconnect-trap.ts';
import { changeRegion, startOnFixedPorts } from '../../harness/restartable-server.ts';

// Once a newer driver survives this, the server no longer needs to linger.
test('the driver ends its process if anybody closes the connection that it is setting up', async () => {
  const { server } = await startOnFixedPorts(['--regions', 'A']);
  const driver = await trapReconnectingDriver(server.apis.cassandra);
  driver.client.end();
  expect(await driver.outcome()).toContain("Cannot read properties of null (reading 'endpoint')");
});

// With a process for each region, `kill` is a real SIGKILL.
test.each(
  processLayouts(
    { isolation: 'none', events: ['failover', 'restart', 'kill'] },
    { isolation: 'process', events: ['failover', 'restart'] },
  ),
)('with isolation $isolation, a reconnecting driver survives $events', async ({ isolation, events }) => {
  const running = await startOnFixedPorts([
    '--regions',
    'A,B',
    '--write',
    'single',
    '--isolation',
    isolation,
  ]);
  const causes = {
    failover: () => changeRegion(running.server, 'failover', 'B'),
    restart: () => running.restart(),
    kill: () => new FaultClient(running.server.management).kill('B'),
  };
  for (const event of events) {
    const driver = await trapReconnectingDriver(running.server.apis.cassandra);
    await Promise.all([causes[event](), sleep(600).then(driver.release)]);
    expect.soft(await driver.outcome(), event).toBe('works');
  }
});
