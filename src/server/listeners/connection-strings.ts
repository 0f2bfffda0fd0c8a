import type { ApiPorts } from '../../deployment/index.ts';

/** For each API that listens, the settings with which an unmodified client connects. */
export type ApiConnections = {
  mongo?: string;
  cassandra?: {
    contactPoint: string;
    localDataCenter: string;
    username: string;
    password: string;
    tls?: true;
  };
  gremlin?: string;
  table?: string;
};

export interface ConnectionFacts {
  /** As in a URL. */
  readonly host: string;
  readonly ports: ApiPorts;
  readonly account: string;
  /** Undefined for a secret key: `<key>` stands in its place. */
  readonly key: string | undefined;
  /** For global ports, the account's first founding region: it names their Cassandra data center. */
  readonly region: string;
  readonly isGlobal: boolean;
  readonly requiresTls?: boolean | undefined;
}

export function apiConnections(facts: ConnectionFacts): ApiConnections {
  const { host, ports, account, key = '<key>', region } = facts;
  const [http, ws, tls] = facts.requiresTls ? ['https', 'wss', '&tls=true'] : ['http', 'ws', ''];
  const connections: ApiConnections = {};
  if (ports.mongo !== undefined) {
    const password = facts.key === undefined ? key : encodeURIComponent(key);
    const appName = facts.isGlobal ? '' : `&appName=${encodeURIComponent(`@${account}@${region}`)}`;
    const authority = `${account}:${password}@${host}:${ports.mongo}`;
    // mongostat and mongotop refuse to start without `authSource`.
    connections.mongo = `mongodb://${authority}/?directConnection=true&authSource=admin${tls}${appName}`;
  }
  if (ports.cassandra !== undefined) {
    const contactPoint = `${host}:${ports.cassandra}`;
    connections.cassandra = { contactPoint, localDataCenter: region, username: account, password: key };
    if (facts.requiresTls) connections.cassandra.tls = true;
  }
  if (ports.gremlin !== undefined) connections.gremlin = `${ws}://${host}:${ports.gremlin}/gremlin`;
  if (ports.table !== undefined) {
    connections.table =
      `DefaultEndpointsProtocol=${http};AccountName=${account};AccountKey=${key};` +
      `TableEndpoint=${http}://${host}:${ports.table}/${account};`;
  }
  return connections;
}
