import { type StartOptions, WELL_KNOWN_KEY } from '../config/index.ts';
import type { RunningServer } from '../server/index.ts';

/** How each language's client trusts the certificate, as in docs/start/clients.md. */
function setUpByLanguage({ certificatePath, endpoint }: RunningServer, sql: string): Record<string, string> {
  const file = /^[\w@%+=:,./\\-]+$/.test(certificatePath) ? certificatePath : `"${certificatePath}"`;
  const address = new URL(endpoint);
  address.protocol = 'https:';
  // With preferred regions, the Java client refuses an IP address.
  if (address.hostname === '127.0.0.1') address.hostname = 'localhost';
  return {
    JavaScript: `for HTTPS: NODE_EXTRA_CA_CERTS=${file}`,
    '.NET': `trust it (Linux: SSL_CERT_FILE=${file}), or connect with the next line`,
    '.NET string': `${sql}DisableServerCertificateValidation=True;`,
    Java: `keytool -importcert -cacerts -alias orrery -file ${file}, then connect to ${address.href}`,
    Python: `for HTTPS: REQUESTS_CA_BUNDLE=${file} (asynchronous client: SSL_CERT_FILE)`,
    Go: `for HTTPS (Linux): SSL_CERT_FILE=${file}`,
    Rust: `for HTTPS (Linux): SSL_CERT_FILE=${file}`,
  };
}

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
export function welcomeLines(server: RunningServer, options: StartOptions, isScreen = false): string[] {
  const key = options.key === WELL_KNOWN_KEY ? options.key : '<key>';
  const { mongo, cassandra, gremlin, table } = server.apis;
  const sql = `AccountEndpoint=${server.endpoint};AccountKey=${key};`;
  const languages = setUpByLanguage(server, sql);
  const brief = {
    '.NET string': languages['.NET string'],
    HTTPS: "the console's Connect page shows how each language trusts it",
  };
  const rows = {
    Console: options.publicUrl ?? server.management,
    NoSQL: sql,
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
    ...(isScreen ? brief : languages),
  };
  return Object.entries(rows).flatMap(([label, text]) => (text ? [`  ${label.padEnd(12)} ${text}`] : []));
}
