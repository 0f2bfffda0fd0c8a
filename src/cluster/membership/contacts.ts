/**
 * A node's table of the other nodes. A record arrives either directly from its node, or in the list of a
 * *registrar*, the node that collects a region's records. Records carry a `stamp`, so an older one never
 * replaces a newer one of the same run.
 */
import type { Runtime } from '../../runtime/index.ts';
import type { Member } from './member.ts';

/** What a node knows of another. */
export interface Contact {
  member: Member;
  /**
   * `unheard`: only its address is known. `slow`: it counts as live, but is late with an answer, so it cannot
   * be the registrar. `lost`: this node's own call has failed.
   */
  state: 'unheard' | 'live' | 'slow' | 'lost';
  /** When the other node last reported directly, or else when it was discovered or lost. */
  atMs: number;
}

export interface ContactsOptions {
  readonly runtime: Pick<Runtime, 'monotonicMs'>;
  /** This node's address. */
  readonly address: string;
  /** False for a node whose release is too old for the account. */
  readonly admits: (member: Member) => boolean;
  /** Gets the nodes that have changed. `isUrgent`: requests may have to go elsewhere now. */
  readonly onChange: (addresses: readonly string[], isUrgent: boolean) => void;
}

export function isLive(contact: Contact | undefined): boolean {
  return contact?.state === 'live' || contact?.state === 'slow';
}

/** The table of the other nodes, which merges their direct reports with the registrars' lists. */
export class Contacts {
  readonly #options: ContactsOptions;
  readonly #contacts = new Map<string, Contact>();
  #changed: string[] = [];
  #isUrgent = false;
  #isBatching = false;

  constructor(options: ContactsOptions) {
    this.#options = options;
  }

  get(address: string): Contact | undefined {
    return this.#contacts.get(address);
  }

  values(): IterableIterator<Contact> {
    return this.#contacts.values();
  }

  /** Leaves a known node as it is. Undefined for this node itself. */
  add(member: Member): Contact | undefined {
    const { runtime, address } = this.#options;
    if (member.address === address) return undefined;
    const contact = this.get(member.address) ?? { member, state: 'unheard', atMs: runtime.monotonicMs() };
    this.#contacts.set(member.address, contact);
    return contact;
  }

  /**
   * Takes a record that came directly from its node. A node of too old a release is forgotten, so no request
   * goes to it.
   */
  hear(member: Member): void {
    const contact = this.#admit(member);
    if (contact === undefined) return;
    contact.atMs = this.#options.runtime.monotonicMs();
    this.#update(contact, member, 'live');
  }

  /**
   * Takes a record from a registrar's list. It overrides this node's own failed call only if that node has
   * restarted.
   */
  hearOf(member: Member): void {
    const contact = this.#admit(member);
    if (contact === undefined) return;
    const isNew = contact.state === 'unheard' || contact.member.stamp?.life !== member.stamp?.life;
    this.#update(contact, member, isNew ? 'live' : contact.state);
  }

  demote(contact: Contact, state: 'slow' | 'lost'): void {
    if (contact.state === 'lost' || (state === 'slow' && contact.state !== 'live')) return;
    if (state === 'lost') contact.atMs = this.#options.runtime.monotonicMs();
    this.#update(contact, contact.member, state);
  }

  forget(address: string): void {
    if (this.#contacts.delete(address)) this.#note(address, true);
  }

  /** Reports all changes of `work` in one call of `onChange`. */
  batch(work: () => void): void {
    this.#isBatching = true;
    try {
      work();
    } finally {
      this.#isBatching = false;
      this.#report();
    }
  }

  #admit(member: Member): Contact | undefined {
    if (this.#options.admits(member)) return this.add(member);
    this.forget(member.address);
    return undefined;
  }

  #update(contact: Contact, heard: Member, state: Contact['state']): void {
    const known = contact.member;
    const member = isOlder(heard, known) ? known : heard;
    if (state === contact.state && JSON.stringify(member) === JSON.stringify(known)) return;
    const isUrgent = state !== contact.state || routingOf(member) !== routingOf(known);
    Object.assign(contact, { member, state });
    this.#note(member.address, isUrgent);
  }

  #note(address: string, isUrgent: boolean): void {
    this.#changed.push(address);
    this.#isUrgent ||= isUrgent;
    if (!this.#isBatching) this.#report();
  }

  #report(): void {
    const [changed, isUrgent] = [this.#changed, this.#isUrgent];
    this.#changed = [];
    this.#isUrgent = false;
    if (changed.length > 0) this.#options.onChange(changed, isUrgent);
  }
}

function isOlder({ stamp }: Member, { stamp: other }: Member): boolean {
  return stamp !== undefined && stamp.life === other?.life && stamp.serial < other.serial;
}

function routingOf({ leads, registrar, coordinates, stamp }: Member): string {
  return JSON.stringify([leads, registrar, coordinates, stamp?.life]);
}
