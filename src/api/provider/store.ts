/**
 * The provider's durable state. Whatever an account's regions need is kept in that account's own directory
 * instead.
 */
import { isJsonObject, type Json, type JsonObject, SerialQueue } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { DEFAULT_GROUP } from '../protocol/index.ts';
import type { ProviderOptions, TenantPlan } from './hosted-account.ts';

export interface AccountRecord {
  readonly name: string;
  readonly group: string;
  readonly location: string;
  readonly kind: string;
  /** Absent for the default account. */
  readonly plan?: TenantPlan;
  /** Set while the account's creation or deletion is incomplete. */
  phase?: 'Creating' | 'Deleting' | undefined;
  tags: JsonObject;
  capabilities: string[];
  /** Absent for the default account, and in format 1. */
  readonly createdAt?: string;
  /** `settings`, `identity` and `zoneRedundantRegions` are stored and shown, but have no effect. */
  settings?: JsonObject;
  identity?: JsonObject;
  zoneRedundantRegions?: string[];
  /**
   * By container rid: parts of a definition as they were written, where the container's API does not preserve
   * that.
   */
  spellings?: Record<string, JsonObject>;
}

export interface LockRecord {
  /** The id of what is locked. */
  readonly scope: string;
  readonly name: string;
  readonly level: 'CanNotDelete' | 'ReadOnly';
  readonly notes: string;
}

/** A stored deployment. It holds no secure parameter and no key. */
export interface DeploymentRecord {
  readonly id: string;
  /** Only a deployment to the subscription has one. */
  readonly location?: string | undefined;
  readonly tags: JsonObject;
  /** As the API shows them. */
  readonly properties: JsonObject;
  readonly operations: JsonObject[];
}

export interface OperationRecord {
  readonly id: string;
  readonly account: string;
  status: 'Dequeued' | 'Succeeded' | 'Failed';
  error?: JsonObject;
}

export interface ProviderState {
  readonly format: number;
  groups: { readonly name: string; readonly location: string; tags: JsonObject }[];
  accounts: AccountRecord[];
  /** Policy assignments, as the API shows them. */
  policies: JsonObject[];
  operations: OperationRecord[];
  /** Resources of other namespaces, by lower-case id. They are deleted with their resource group. */
  extensions: Record<string, JsonObject>;
  locks: LockRecord[];
  /** Oldest first. */
  deployments: DeploymentRecord[];
}

/** Format 2 adds locks, deployments and the recorded settings of accounts. */
const FORMAT = 2;

export class ProviderStore {
  readonly #document: ProviderOptions['document'];
  #state: ProviderState;
  readonly #turns = new SerialQueue();

  private constructor(document: ProviderOptions['document'], state: ProviderState) {
    this.#document = document;
    this.#state = state;
  }

  static async open(options: ProviderOptions): Promise<ProviderStore> {
    const stored = await options.document.read();
    if (stored === undefined) return new ProviderStore(options.document, initialState(options));
    if (!isJsonObject(stored) || (stored.format !== 1 && stored.format !== FORMAT))
      throw new DatabaseError('ServiceUnavailable', `The provider's state is not of format 1 or ${FORMAT}.`);
    const state = { locks: [], deployments: [], ...stored, format: FORMAT };
    return new ProviderStore(options.document, state as unknown as ProviderState);
  }

  get state(): Readonly<ProviderState> {
    return this.#state;
  }

  /**
   * Applies `edit` to a copy of the state, which replaces the state once it is durable. Edits run one at a
   * time. If one throws, nothing changes.
   */
  update<T>(edit: (draft: ProviderState) => T): Promise<T> {
    return this.#turns.take(async () => {
      const draft = structuredClone(this.#state);
      const result = edit(draft);
      await this.#document.write(draft as unknown as Json);
      this.#state = draft;
      return result;
    });
  }
}

function initialState({ defaultAccount, tenants }: ProviderOptions): ProviderState {
  const { id: name, foundingRegions, geoFences = [] } = defaultAccount.directory.state;
  const [location = ''] = foundingRegions;
  const common = { group: DEFAULT_GROUP, kind: 'GlobalDocumentDB' };
  return {
    format: FORMAT,
    groups: [{ name: DEFAULT_GROUP, location, tags: {} }],
    accounts: [
      { ...common, name, location, tags: {}, capabilities: [] },
      ...(tenants?.plans?.() ?? []).map((plan) => ({
        ...common,
        name: plan.name,
        location: plan.regions[0] ?? '',
        plan,
        tags: {},
        capabilities: [],
      })),
    ],
    // A restored account keeps its policy assignments. They move to the default resource group, as the
    // account does.
    policies: geoFences.flatMap(({ assignment }) => (assignment ? [inDefaultGroup(assignment)] : [])),
    operations: [],
    extensions: {},
    locks: [],
    deployments: [],
  };
}

function inDefaultGroup(assignment: JsonObject): JsonObject {
  return JSON.parse(JSON.stringify(assignment).replaceAll(/(?<=\/resourceGroups\/)[^/"\\]+/g, DEFAULT_GROUP));
}
