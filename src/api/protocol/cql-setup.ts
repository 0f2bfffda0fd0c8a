/**
 * How long a Cassandra driver gets to set up its control connection before the server closes it. After a
 * timed reconnection, `cassandra-driver` 4.10 for Node.js registers for events, reads the topology again and
 * registers again. If the connection closes in between, the driver throws from its timer, which ends the
 * application.
 */
export const CQL_SETUP_MS = 3_000;
