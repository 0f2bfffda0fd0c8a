import { type StartOptions, WELL_KNOWN_KEY } from '../config/index.ts';
import type { RunningServer } from '../server/index.ts';

/** Each region's data center and Cassandra port, if there is a choice. */
function cassandraRegions({ regions, apis: { cassandra } }: RunningServer): string | undefined {
  const ports = regions.flatMap(({ name, apis }) =>
    apis.cassandra ? [`${name} :${apis.cassandra.contactPoint.split(':').at(-1)}`] : [],
  );
  return ports.length > 1
    ? `${ports.join(', ')}; as data centers for user ${cassandra?.username}+regions`
    : undefined;
}

/** The block below the ready line: how to connect, and where things are. */
export function welcomeLines(server: RunningServer, options: StartOptions): string[] {
  const key = options.key === WELL_KNOWN_KEY ? options.key : '<key>';
  const { mongo, cassandra, gremlin, table } = server.apis;
  const sql = `AccountEndpoint=${server.endpoint};AccountKey=${key};`;
  const rows = {
    Console: options.publicUrl ?? server.management,
    NoSQL: sql,
    '.NET string': `${sql}DisableServerCertificateValidation=True;`,
    MongoDB: mongo,
    Cassandra:
      cassandra &&
      `${cassandra.contactPoint}, data center "${cassandra.localDataCenter}", ` +
        `user ${cassandra.username}, the account key as password${cassandra.tls ? ', over TLS' : ''}`,
    'CQL regions': cassandraRegions(server),
    Gremlin: gremlin && `${gremlin}, user /dbs/DATABASE/colls/GRAPH, the account key as password`,
    Table: table,
    Regions: server.regions.map(({ name, endpoint }) => `${name} :${new URL(endpoint).port}`).join(', '),
    Data: `${server.dataPath}${options.data === undefined ? ' (deleted at exit)' : ''}`,
    Certificate: server.certificatePath,
    HTTPS: "the console's Connect page shows how each language trusts it",
  };
  return Object.entries(rows).flatMap(([label, text]) => (text ? [`  ${label.padEnd(12)} ${text}`] : []));
}
