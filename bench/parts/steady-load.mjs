// Four connections send bulk requests of new items without a pause. No request may come near the timeout.
import { number, printTable } from '../lib/report.mjs';
import { keyOf, variedText } from '../lib/requests.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { percentile } from '../lib/statistics.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const [CONNECTIONS, BULK_ITEMS] = [4, 100];
const HEADERS = {
  'content-type': 'application/json',
  prefer: 'return=minimal',
  'x-ms-cosmos-is-batch-request': 'True',
  'x-ms-cosmos-batch-atomic': 'False',
  'x-ms-cosmos-batch-continue-on-error': 'True',
  'x-ms-documentdb-partitionkeyrangeid': '0',
};

/** @param {import('../parts.mjs').Settings} settings */
export async function measureSteadyLoad({ minutes = 10, checkout }) {
  const server = await startOrrery({ regions: 3, checkout });
  try {
    await makeDatabase(server.port);
    const client = new SqlClient(server.port, await makeContainer(server.port, 'steady'));
    const latencies = [];
    let [sent, failed] = [0, 0];
    const operationOf = (n) =>
      `{"operationType":"Create","partitionKey":"[\\"${keyOf(n)}\\"]","resourceBody":${variedText(n, 1_000)}}`;
    const endMs = performance.now() + minutes * 60_000;
    const load = async () => {
      while (performance.now() < endMs) {
        const body = `[${Array.from({ length: BULK_ITEMS }, () => operationOf(sent++))}]`;
        const startMs = performance.now();
        // A bulk request in which an operation has failed gets 207.
        const status = await client.send({ ...client.writeRequest(0, body), headers: HEADERS }, [408, 429]);
        latencies.push(performance.now() - startMs);
        if (status !== 200) failed++;
      }
    };
    await Promise.all(Array.from({ length: CONNECTIONS }, load));
    const shares = [0.5, 0.99, 1].map((share) => number(percentile(latencies, share), 0));
    printTable(
      `Bulk requests of ${BULK_ITEMS} new items to three regions, for ${minutes} minutes`,
      ['Items', 'P50 ms', 'P99 ms', 'Longest ms', 'Failed requests'],
      [[number(sent, 0), ...shares, failed]],
    );
    if (failed > 0) process.exitCode = 1;
  } finally {
    await server.dispose();
  }
}
