import type { ContainerRecord } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import type { Model, Throughput } from '../../../resource/index.ts';
import type { HostedAccount } from '../hosted-account.ts';

/** A database or container of an account, by name. */
export interface Target {
  readonly hosted: HostedAccount;
  readonly database: string;
  /** Empty for a database. */
  readonly container: string;
}

/** A request to create or update a resource. */
export interface Definition extends Target {
  readonly resource: JsonObject;
  readonly throughput: Throughput | undefined;
  readonly timeMs: number;
}

/** How one API's databases and containers appear in the provider. */
export interface Family {
  /** The path segment of the API's databases; absent if the API keeps all containers in `fixedDatabase`. */
  readonly databases?: string;
  readonly fixedDatabase?: string;
  readonly containers: string;
  /** The `model.api` of the API's databases; absent for the NoSQL API. */
  readonly api?: Model['api'];
  createDatabase(definition: Definition): Promise<unknown>;
  createContainer(definition: Definition, databaseRid: string): Promise<unknown>;
  /** Changes what differs, except the throughput. Absent if a container has no other settings. */
  updateContainer?(definition: Definition, record: ContainerRecord): Promise<unknown>;
  /**
   * The parts of a definition that `describe` needs to show it as it was written. Absent if the API preserves
   * them itself.
   */
  spellingOf?(definition: Definition): JsonObject;
  /** The API's own members of a container's `resource`. */
  describe?(
    target: Target & Pick<Definition, 'timeMs'>,
    record: ContainerRecord,
    spelling?: JsonObject,
  ): JsonObject | Promise<JsonObject>;
}
