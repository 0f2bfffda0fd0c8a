import type { ScriptResourceKind } from '../resource/index.ts';
import type { AccountChange } from './directory/account-change.ts';
import type { AccountState, ContainerRecord, DatabaseRecord, OfferRecord, ScriptRecord } from './state.ts';

/** Looks up the records of one state. A reference is a name or, if no such name exists, a rid. */
export interface AccountLookups {
  findDatabase(reference: string): DatabaseRecord | undefined;
  findContainer(databaseReference: string, containerReference: string): ContainerRecord | undefined;
  /** In order of creation. */
  containersOf(databaseRid: string): readonly ContainerRecord[];
  /** The offer of a database or container; undefined when it has none of its own. */
  offerFor(resourceRid: string): OfferRecord | undefined;
  findScript(containerRid: string, kind: ScriptResourceKind, reference: string): ScriptRecord | undefined;
  /** In order of creation. */
  scriptsOf(containerRid: string, kind: ScriptResourceKind): readonly ScriptRecord[];
}

export type ChangeListener = (state: AccountState, previous: AccountState, change: AccountChange) => void;

/**
 * An account state with indexes by name, which each change updates incrementally. A lookup takes one or two
 * hash probes. Listeners are called after a change has been applied.
 */
export class AccountView implements AccountLookups {
  readonly #databases = new Map<string, DatabaseRecord>();
  /** By database rid, then by container name. */
  readonly #containers = new Map<string, Map<string, ContainerRecord>>();
  readonly #offers = new Map<string, OfferRecord>();
  /** By container rid, then by kind and name. */
  readonly #scripts = new Map<string, Map<string, ScriptRecord>>();
  readonly #listeners = new Set<ChangeListener>();
  #state: AccountState;

  constructor(state: AccountState) {
    this.#state = state;
    for (const database of Object.values(state.databases)) this.#databases.set(database.id, database);
    for (const container of Object.values(state.containers)) this.#putContainer(container);
    for (const offer of Object.values(state.offers)) this.#offers.set(offer.resourceRid, offer);
    for (const script of Object.values(state.scripts)) this.#putScript(script);
  }

  get state(): AccountState {
    return this.#state;
  }

  findDatabase(reference: string): DatabaseRecord | undefined {
    return this.#databases.get(reference) ?? own(this.#state.databases, reference);
  }

  findContainer(databaseReference: string, containerReference: string): ContainerRecord | undefined {
    const database = this.findDatabase(databaseReference);
    if (database === undefined) return undefined;
    const named = this.#containers.get(database.rid)?.get(containerReference);
    if (named !== undefined) return named;
    const container = own(this.#state.containers, containerReference);
    return container?.databaseRid === database.rid ? container : undefined;
  }

  containersOf(databaseRid: string): readonly ContainerRecord[] {
    return [...(this.#containers.get(databaseRid)?.values() ?? [])];
  }

  offerFor(resourceRid: string): OfferRecord | undefined {
    return this.#offers.get(resourceRid);
  }

  findScript(containerRid: string, kind: ScriptResourceKind, reference: string): ScriptRecord | undefined {
    const named = this.#scripts.get(containerRid)?.get(scriptName(kind, reference));
    if (named !== undefined) return named;
    const script = own(this.#state.scripts, reference);
    return script?.containerRid === containerRid && script.definition.kind === kind ? script : undefined;
  }

  scriptsOf(containerRid: string, kind: ScriptResourceKind): readonly ScriptRecord[] {
    const all = [...(this.#scripts.get(containerRid)?.values() ?? [])];
    return all.filter(({ definition }) => definition.kind === kind);
  }

  /** Returns a function that unsubscribes. */
  onChange(listener: ChangeListener): () => void {
    // Wrap the listener, so that a function that subscribes twice can also be unsubscribed twice.
    const entry: ChangeListener = (state, previous, change) => listener(state, previous, change);
    this.#listeners.add(entry);
    return () => this.#listeners.delete(entry);
  }

  /** Advances to `state`, the result of applying `change` to the current state, and calls the listeners. */
  moveTo(state: AccountState, change: AccountChange): void {
    const before = this.#state;
    for (const rid of change.containers?.removed ?? []) {
      const container = own(before.containers, rid);
      if (container !== undefined)
        this.#containers.get(container.databaseRid)?.delete(container.definition.id);
    }
    for (const rid of change.databases?.removed ?? []) {
      const database = own(before.databases, rid);
      if (database !== undefined) this.#databases.delete(database.id);
      this.#containers.delete(rid);
    }
    for (const rid of change.scripts?.removed ?? []) {
      const script = own(before.scripts, rid);
      if (script !== undefined) this.#scripts.get(script.containerRid)?.delete(nameOf(script));
    }
    for (const rid of change.containers?.removed ?? []) {
      this.#scripts.delete(rid);
      this.#offers.delete(rid);
    }
    for (const rid of change.offers?.removed ?? []) {
      const offer = own(before.offers, rid);
      if (offer !== undefined) this.#offers.delete(offer.resourceRid);
    }
    for (const database of change.databases?.put ?? []) this.#databases.set(database.id, database);
    for (const container of change.containers?.put ?? []) {
      const old = own(before.containers, container.rid) ?? container;
      const isMoved = old.databaseRid !== container.databaseRid;
      const siblings = this.#containers.get(old.databaseRid);
      // Another container of this change may have taken the name already.
      if (isMoved && siblings?.get(old.definition.id)?.rid === old.rid) siblings.delete(old.definition.id);
      if (!isMoved && old.definition.id !== container.definition.id) this.#rename(container);
      else this.#putContainer(container);
    }
    for (const offer of change.offers?.put ?? []) this.#offers.set(offer.resourceRid, offer);
    for (const script of change.scripts?.put ?? []) this.#putScript(script);
    this.#state = state;
    for (const listener of [...this.#listeners]) listener(state, before, change);
  }

  /** Keeps the container's place in the order of creation. */
  #rename(renamed: ContainerRecord): void {
    const siblings = this.containersOf(renamed.databaseRid);
    this.#containers.delete(renamed.databaseRid);
    for (const sibling of siblings) this.#putContainer(sibling.rid === renamed.rid ? renamed : sibling);
  }

  #putContainer(container: ContainerRecord): void {
    let siblings = this.#containers.get(container.databaseRid);
    if (siblings === undefined) {
      siblings = new Map();
      this.#containers.set(container.databaseRid, siblings);
    }
    siblings.set(container.definition.id, container);
  }

  #putScript(script: ScriptRecord): void {
    let siblings = this.#scripts.get(script.containerRid);
    if (siblings === undefined) {
      siblings = new Map();
      this.#scripts.set(script.containerRid, siblings);
    }
    siblings.set(nameOf(script), script);
  }
}

function scriptName(kind: ScriptResourceKind, id: string): string {
  return `${kind}/${id}`;
}

function nameOf({ definition }: ScriptRecord): string {
  return scriptName(definition.kind, definition.id);
}

/** Looks up an own property only: references come from clients, which may ask for `constructor`. */
export function own<T>(records: Readonly<Record<string, T>>, rid: string): T | undefined {
  return Object.hasOwn(records, rid) ? records[rid] : undefined;
}
