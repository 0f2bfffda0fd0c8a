/** Each node and each balancer has its own loopback address, so all use the same ports, as separate machines do. */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';

export const PORTS = { sql: 11_081, mongo: 11_082, cassandra: 11_083, gremlin: 11_084, table: 11_085 };
export const GLOBAL_CASSANDRA_PORT = 11_086;
export const MANAGEMENT_PORT = PORTS.sql + 9;
export const PEER_PORT = 11_071;

/** The ports of the first three further accounts: NoSQL, then the other APIs. */
export const TENANT_PORTS = [0, 1, 2].flatMap((slot) =>
  [0, 10, 11, 12, 13].map((offset) => PORTS.sql + 1_000 + 100 * slot + offset),
);

/** The first three bytes of 254 loopback addresses. A listener on the last one reserves them for this process. */
export async function freeNetwork(): Promise<string> {
  for (;;) {
    const network = `127.${randomInt(1, 255)}.${randomInt(256)}`;
    try {
      await once(createServer().listen(PEER_PORT, `${network}.254`).unref(), 'listening');
      return network;
    } catch (error) {
      if (error.code !== 'EADDRINUSE') throw error;
    }
  }
}
