/**
 * A node's copies of the lists of live nodes. In each region one node, the *registrar*, keeps such a list,
 * and calls regularly with the changes since the version that this node has.
 *
 * A copy whose registrar stops calling becomes *overdue*, and is dropped after a grace period. Without a copy
 * from its own region, the node falls back to calling all other nodes itself.
 */
import type { Cancel, Runtime } from '../../runtime/index.ts';
import type { Contacts } from './contacts.ts';
import type { Member } from './member.ts';
import type { ListCall } from './member-list.ts';

export interface ListCopiesOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly contacts: Contacts;
  /** This node's region. */
  readonly region: string;
  /** The time between two calls of a registrar in this region. */
  readonly pauseMs: (region: string) => number;
  readonly onOverdue: (registrar: string) => void;
  readonly onRemoved: (address: string) => void;
  /** Called when a copy was added or dropped, or its list has changed. */
  readonly onChange: () => void;
}

interface Copy {
  readonly registrar: string;
  /** Undefined while the node awaits its first list. */
  readonly id: string | undefined;
  readonly listed: Set<string>;
  version: number;
  isOverdue: boolean;
  cancelTimer: Cancel;
}

/** A copy is overdue after this many pauses without a call. */
const OVERDUE_PAUSES = 1.5;
/**
 * An overdue copy stays in use for this long, so that the node need not call all others until the next list
 * comes.
 */
const GRACE_MS = 2_000;
const FIRST_LIST_MS = 1_000;

/** The lists that a node follows: at most one from each region's registrar. */
export class ListCopies {
  readonly #options: ListCopiesOptions;
  /** By the registrar's region. */
  readonly #copies = new Map<string, Copy>();

  constructor(options: ListCopiesOptions) {
    this.#options = options;
  }

  has(region: string): boolean {
    return this.#copies.has(region);
  }

  isOverdue(region: string): boolean {
    return this.#copies.get(region)?.isOverdue === true;
  }

  isListed(address: string): boolean {
    for (const { listed } of this.#copies.values()) if (listed.has(address)) return true;
    return false;
  }

  isFrom({ region, address }: Member): boolean {
    return this.#copies.get(region)?.registrar === address;
  }

  /** Whether the node has started, and this registrar has yet to send its list. */
  awaits(member: Member): boolean {
    return this.isFrom(member) && this.#copies.get(member.region)?.id === undefined;
  }

  /** Keeps an empty list for a moment, in place of the one that the registrar is expected to send. */
  expect({ region, address }: Member): void {
    const copy = this.#begin(region, address, undefined);
    copy.cancelTimer = this.#options.runtime.after(FIRST_LIST_MS, () => this.drop(region));
  }

  /**
   * Applies a registrar's call, and returns the version for the reply. Of two registrars in this region, the
   * lower address wins. In another region the last caller wins, because this node would be slow to notice
   * that the other hangs.
   */
  take({ registrar, id, changes }: ListCall): number | undefined {
    const { contacts, onRemoved, onChange } = this.#options;
    const { region, address } = registrar;
    const held = this.#copies.get(region);
    const isLocal = region === this.#options.region;
    if (isLocal && held !== undefined && held.registrar < address && this.#isCurrent(held)) return undefined;
    const version = held?.id === id ? held.version : 0;
    if (changes === undefined || changes.since > version || changes.version < version) return version;
    const copy = held?.id === id && changes.since > 0 ? held : this.#begin(region, address, id);
    copy.version = changes.version;
    this.#renew(region, copy);
    if (changes.put.length + changes.removed.length === 0) return copy.version;
    for (const member of changes.put) copy.listed.add(member.address);
    const removed = changes.removed.filter((one) => copy.listed.delete(one));
    contacts.batch(() => {
      for (const member of changes.put) contacts.hearOf(member);
    });
    for (const one of removed) onRemoved(one);
    onChange();
    return copy.version;
  }

  drop(region: string): void {
    this.#copies.get(region)?.cancelTimer();
    if (this.#copies.delete(region)) this.#options.onChange();
  }

  stop(): void {
    for (const { cancelTimer } of this.#copies.values()) cancelTimer();
  }

  #isCurrent({ registrar, id, isOverdue }: Copy): boolean {
    const contact = this.#options.contacts.get(registrar);
    const isActing = contact?.state === 'live' && contact.member.registrar === 'acting';
    return isActing && id !== undefined && !isOverdue;
  }

  #begin(region: string, registrar: string, id: string | undefined): Copy {
    this.#copies.get(region)?.cancelTimer();
    const copy = { registrar, id, listed: new Set<string>(), version: 0, isOverdue: false, cancelTimer() {} };
    this.#copies.set(region, copy);
    return copy;
  }

  #renew(region: string, copy: Copy): void {
    const { runtime, pauseMs, onOverdue } = this.#options;
    copy.cancelTimer();
    copy.isOverdue = false;
    copy.cancelTimer = runtime.after(OVERDUE_PAUSES * pauseMs(region), () => {
      copy.isOverdue = true;
      copy.cancelTimer = runtime.after(GRACE_MS, () => this.drop(region));
      onOverdue(copy.registrar);
    });
  }
}
