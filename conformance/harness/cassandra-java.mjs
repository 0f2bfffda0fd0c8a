// What the suites of Cassandra's Java clients share.

/** The settings of a server's global Cassandra port, and the name of its last region. */
export function cassandraVariables({ apis: { cassandra }, regions }) {
  const [host, port] = cassandra.contactPoint.split(':');
  return {
    CASSANDRA_HOST: host,
    CASSANDRA_PORT: port,
    CASSANDRA_DATA_CENTER: cassandra.localDataCenter,
    CASSANDRA_USER: cassandra.username,
    LAST_REGION: regions.at(-1).name,
  };
}
