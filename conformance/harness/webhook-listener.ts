import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished } from 'vitest';
import { provide } from './provider.ts';

/** Receives alerts on loopback until the test ends. Answers the first `failures` requests with 503. */
export async function listenForAlerts(failures = 0) {
  const received = [];
  let attempts = 0;
  const server = createServer(async (request, response) => {
    const { essentials } = (await json(request)).data;
    if (attempts++ < failures) response.statusCode = 503;
    else received.push(`${essentials.alertRule} ${essentials.monitorCondition}`);
    response.end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { url: `http://127.0.0.1:${server.address().port}/`, received };
}

/** Creates an Azure Monitor alert for a metric above `threshold`, which notifies a new listener. */
export async function createAlert(server, accountId, metricName, threshold) {
  const { url, received } = await listenForAlerts();
  const insights = '/resourceGroups/orrery/providers/Microsoft.Insights';
  const group = await provide(server, 'PUT', `${insights}/actionGroups/operators`, {
    properties: { webhookReceivers: [{ name: 'listener', serviceUri: url }] },
  });
  const path = `${insights}/metricAlerts/${metricName}`;
  const criteria = { allOf: [{ metricName, operator: 'GreaterThan', threshold }] };
  const properties = { scopes: [accountId], criteria, actions: [{ actionGroupId: group.id }] };
  expect(await provide(server, 'PUT', path, { properties })).toMatchObject({ status: 200 });
  return { path, received };
}
