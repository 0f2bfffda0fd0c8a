/** What the resource provider needs from the server that hosts the accounts. */
import type { AccountKeySet, AccountState, Directory, KeyKind } from '../../account/index.ts';
import type { Json, JsonObject, Logger, Settings } from '../../base/index.ts';
import type { Monitor } from '../../monitor/index.ts';
import type { HttpHandler, Runtime } from '../../runtime/index.ts';
import type { RestoreOrders } from '../protocol/index.ts';

/** A running account. */
export interface HostedAccount {
  readonly directory: Pick<Directory, 'state' | 'execute'>;
  readonly changes: {
    add(region: string): Promise<unknown>;
    remove(region: string, how: { readonly isForced: boolean }): Promise<unknown>;
    failOver(to: string): Promise<void>;
    takeOffline(region: string): Promise<void>;
    bringOnline(region: string): Promise<void>;
    changeWriteMode(isMultiple: boolean): Promise<void>;
  };
  /** The account's management API, without sign-in. */
  readonly manage: HttpHandler;
  readonly monitor: Monitor;
  readonly restores: RestoreOrders;
  /** The global endpoint of the NoSQL API. It adds the provider's credential to each request. */
  readonly sql: HttpHandler;
  /** Whether a failure has stopped the account's regions. It must still be closed. */
  hasFailed(): boolean;
  keys(): AccountKeySet;
  regenerateKey(kind: KeyKind): Promise<void>;
  /** `host` is the server's name as the caller reaches it. */
  endpoints(host: string): AccountEndpoints;
  /** Connection strings of the other APIs, by API name. */
  connectionStrings(host: string, key: string): Readonly<Record<string, string>>;
  close(): Promise<void>;
}

/** Addresses as `host:port`. */
export interface AccountEndpoints {
  /** Such as `https:`; by default that of the caller's request. */
  readonly protocol?: string | undefined;
  readonly global: string;
  readonly regions: ReadonlyMap<string, string>;
  readonly apis: Readonly<Record<string, string>>;
}

/**
 * The initial settings of a tenant account. Once it exists, its own directory holds the current regions and
 * policy.
 */
export interface TenantPlan {
  readonly name: string;
  /** Names the account's folder, and is an input to the derivation of its keys. */
  readonly instanceId: string;
  /** Selects the account's block of ports. */
  readonly slot: number;
  readonly regions: readonly string[];
  readonly multipleWriteRegions: boolean;
  readonly consistency: AccountState['consistency'];
}

export interface TenantHost {
  /** The tenants that exist, for a provider whose own state was lost. */
  plans?(): readonly TenantPlan[];
  /** Creates the account if `isNew`. Otherwise it rejects if the account's data is gone. */
  open(plan: TenantPlan, isNew: boolean): Promise<HostedAccount>;
  /** Deletes the data of a closed account. */
  destroy(plan: TenantPlan): Promise<void>;
}

export interface ProviderOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly settings?: Settings | undefined;
  /** The origin of `--public-url`. */
  readonly publicUrl?: string | undefined;
  /** The account that the server was started with. */
  readonly defaultAccount: HostedAccount;
  /** Absent if the server hosts only its default account. */
  readonly tenants?: TenantHost | undefined;
  /** Throws to refuse a region in which no account can run. */
  readonly demandRoom?: (region: string) => void;
  /** The provider's durable state. `write` replaces it atomically. */
  readonly document: { read(): Promise<Json | undefined>; write(value: Json): Promise<void> };
  /** Appends to the audit log; never rejects. */
  readonly audit: (entry: JsonObject) => Promise<void>;
  /**
   * One page of the audit log before the position `before`. Its `value` has the entries, newest first, and
   * its `before` is the position for the next page.
   */
  readonly auditPage: (before: number) => Promise<JsonObject>;
}
