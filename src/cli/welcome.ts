import { type StartOptions, WELL_KNOWN_KEY } from '../config/index.ts';
import type { RunningServer } from '../server/index.ts';

/** The block below the ready line: how to connect, and where things are. */
export function welcomeLines(server: RunningServer, options: StartOptions): string[] {
  const key = options.key === WELL_KNOWN_KEY ? options.key : '<key>';
  const { mongo, cassandra, gremlin, table } = server.apis;
  const rows = {
    Console: options.publicUrl ?? server.management,
    SQL: `AccountEndpoint=${server.endpoint};AccountKey=${key};`,
    MongoDB: mongo,
    Cassandra:
      cassandra &&
      `${cassandra.contactPoint}, data center "${cassandra.localDataCenter}", ` +
        `user ${cassandra.username}, the account key as password${cassandra.tls ? ', over TLS' : ''}`,
    Gremlin: gremlin && `${gremlin}, user /dbs/DATABASE/colls/GRAPH, the account key as password`,
    Table: table,
    Regions: server.regions.map(({ name, endpoint }) => `${name} :${new URL(endpoint).port}`).join(', '),
    Data: `${server.dataPath}${options.data === undefined ? ' (deleted at exit)' : ''}`,
    Certificate: server.certificatePath,
    '.NET':
      `trust it (Linux: SSL_CERT_FILE=${server.certificatePath}), ` +
      'or append DisableServerCertificateValidation=True; to the SQL line',
  };
  return Object.entries(rows).flatMap(([label, text]) => (text ? [`  ${label.padEnd(12)} ${text}`] : []));
}
