import { MongoClient, type MongoClientOptions } from 'mongodb';
import { afterAll } from 'vitest';

/** A factory of clients that close after the tests. Call it after `TestedServer.during`. */
export function mongoClients() {
  const clients: MongoClient[] = [];
  const closeAll = () => Promise.all(clients.splice(0).map((client) => client.close()));
  afterAll(closeAll);
  const connect = (uri: string, options: MongoClientOptions = {}) => {
    const client = new MongoClient(uri, options);
    clients.push(client);
    return client;
  };
  return Object.assign(connect, { closeAll });
}

/** The same endpoint as the seed of a replica set. */
export function replicaSetUri(uri: string): string {
  return uri.replace(/\?.*/, '?replicaSet=globaldb');
}

/** The error code with which an operation fails; undefined if it succeeds. */
export function codeOf(operation: Promise<unknown>): Promise<unknown> {
  return operation.then(
    () => undefined,
    (error) => error.code ?? error,
  );
}
