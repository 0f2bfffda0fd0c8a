import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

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
