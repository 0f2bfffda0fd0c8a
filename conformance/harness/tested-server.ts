import type { Container, CosmosClient } from '@azure/cosmos';
import { afterAll, beforeAll, inject } from 'vitest';
import { FaultClient } from './fault-client.ts';
import type { Apis, NamedEndpoint, StartRequest } from './running-server.ts';
import { type ClientRequest, connect, type Sdk } from './sdks.ts';
import { borrowServer } from './server-pool.ts';
import { ServerProcess } from './server-process.ts';
import { sendTo } from './wire.ts';

/** The server of a file or group of tests: it runs from before the first of them until after the last. */
export class TestedServer {
  #process: ServerProcess | undefined;
  #faults: FaultClient | undefined;

  private constructor(open: () => Promise<ServerProcess>) {
    beforeAll(async () => {
      this.#process = await open();
      this.#faults = new FaultClient(this.#process.management, this.#process.signIn);
    });
    afterAll(() => this.#process?.dispose());
  }

  /** Call it where tests are declared, before other hooks that need the server. */
  static during(request: StartRequest = {}): TestedServer {
    return new TestedServer(() => ServerProcess.start(request));
  }

  /**
   * Like `during`, with an empty server that other files use before and after. Its tests may write data and cut
   * links, but must leave the account's settings, regions and process alone.
   */
  static shared(...flags: string[]): TestedServer {
    return new TestedServer(() => borrowServer(inject('serverPool'), flags));
  }

  get process(): ServerProcess {
    if (this.#process === undefined) throw new Error('the server runs during tests and their hooks only');
    return this.#process;
  }

  get faults(): FaultClient {
    if (this.#faults === undefined) throw new Error('the server runs during tests and their hooks only');
    return this.#faults;
  }

  get endpoint(): string {
    return this.process.endpoint;
  }

  get apis(): Apis {
    return this.process.apis;
  }

  get management(): string {
    return this.process.management;
  }

  get regions(): readonly NamedEndpoint[] {
    return this.process.regions;
  }

  get regionNames(): readonly string[] {
    return this.regions.map(({ name }) => name);
  }

  /** Endpoint of the region at `index` of the failover order. */
  region(index: number): NamedEndpoint {
    return this.regions[index];
  }

  /** Keeps every write of the present databases local, so that conditions and unique values can race. */
  async mergeAll(): Promise<void> {
    for (const { id } of (await sendTo(this.endpoint, 'GET /dbs')).json.Databases)
      await this.faults.merge(id);
  }

  /** Cuts every link between the regions. */
  async cutAll(): Promise<void> {
    for (const [index, from] of this.regionNames.entries()) {
      for (const to of this.regionNames.slice(index + 1))
        await this.faults.add({ kind: 'cut', from, to, direction: 'both' });
    }
  }

  /** A client for each region that stays with it; session tokens are sent by those of level `Session`. */
  pinned(sdk: Sdk, consistencyLevel?: ClientRequest['consistencyLevel']): CosmosClient[] {
    const more = consistencyLevel === undefined ? {} : { consistencyLevel };
    return this.regions.map(({ endpoint }) => connect(sdk, { endpoint, isPinned: true, ...more }));
  }

  /** Heals everything; then the container as each region shows it to its own client. */
  async viewsOf(
    sdk: Sdk,
    made: Container,
    consistencyLevel?: ClientRequest['consistencyLevel'],
  ): Promise<Container[]> {
    await this.faults.quiesce();
    const clients = this.pinned(sdk, consistencyLevel);
    return clients.map((client) => client.database(made.database.id).container(made.id));
  }
}
