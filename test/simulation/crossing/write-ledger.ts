/**
 * Checks that every write is visible, overwritten by a later one, or reported as lost by its dot.
 *
 * Each write stores a *mark*, a string that no other write has. The first durable log entry with that mark
 * gives the write its dot. The ledger knows no merge rule: a client states what its write overwrites, and
 * what it may lose to. A write without an answer is judged like any other if it reached the log.
 */
import type { Dot, VersionVector } from '../../../src/causality/index.ts';
import { decodeEntry, type Loss } from '../../../src/partition/index.ts';

/** Timestamps have whole milliseconds, so they may order two writes this close either way. */
export const TIE_MS = 2;
/** A write without an answer by then was sent to a region that has crashed. */
const ANSWER_MS_MAX = 10_000;

export interface Claim {
  /** The id of the item. */
  readonly item?: string;
  /** A place in the item that holds one value. A later write of that place overwrites this one. */
  readonly slot?: string;
  /** Overwrites all writes of the item that its region had. */
  readonly isWhole?: boolean;
  /** The mark that this write takes away. */
  readonly removes?: string;
  /** Set if the write stores no mark: the kind of operation on `item` by which the log shows it. */
  readonly unmarked?: 'put' | 'delete';
  /** How often the mark is stored; once by default. */
  readonly copies?: number;
  /** The causes for which a region may report this write as lost. */
  readonly losesTo?: readonly string[];
  /** The mark may vanish by a rule that the feature checks itself, such as a time to live. */
  readonly isTransient?: boolean;
  /** For the feature's own check. */
  readonly value?: unknown;
}

export interface Write extends Claim {
  readonly mark: string;
  readonly feature: string;
  readonly step: string;
  readonly region: string;
  /** When it was logged, or else sent. */
  atMs: number;
  outcome: 'unknown' | 'acknowledged' | 'refused';
  entry?: { readonly key: string; readonly dot: Dot; readonly context: VersionVector };
}

export const marksIn = (value: unknown): string[] => JSON.stringify(value)?.match(/mark\d+x/g) ?? [];
export const numberOf = (mark: string): number => Number(mark.slice(4, -1));
export const tookEffect = ({ entry, outcome }: Write) => entry !== undefined || outcome === 'acknowledged';

export class WriteLedger {
  readonly #writes: Write[] = [];
  /** By region and feature: the unmarked write that is under way. */
  readonly #unmarked = new Map<string, Write>();
  /** The reported causes, by item and dot. No two features share the id of an item. */
  readonly #losses = new Map<string, Set<string>>();
  readonly #isPassedOn: boolean;

  /** `isPassedOn`: another region than the client's may log a write. */
  constructor({ isPassedOn = false } = {}) {
    this.#isPassedOn = isPassedOn;
  }

  /** `send` resolves to false if the server refused, and rejects if the outcome is unknown. */
  async record(sent: Omit<Write, 'mark' | 'outcome'>, send: (mark: string) => Promise<unknown>) {
    if (this.#isPassedOn && sent.unmarked) this.#demandAlone(sent);
    const write: Write = { ...sent, mark: `mark${this.#writes.length}x`, outcome: 'unknown' };
    const client = `${write.region} ${write.feature}`;
    this.#writes.push(write);
    if (write.unmarked && write.item) this.#unmarked.set(client, write);
    try {
      write.outcome = (await send(write.mark)) === false ? 'refused' : 'acknowledged';
    } finally {
      if (this.#unmarked.get(client) === write) this.#unmarked.delete(client);
    }
    return write.outcome === 'acknowledged';
  }

  /** The log could not tell two unmarked writes of one item apart, so the second is not sent. */
  #demandAlone({ item, atMs }: Pick<Write, 'item' | 'atMs'>): void {
    for (const [client, other] of this.#unmarked) {
      if (other.item !== item) continue;
      if (atMs - other.atMs < ANSWER_MS_MAX) throw new Error(`Another client is writing ${item}.`);
      this.#unmarked.delete(client);
    }
  }

  /** Call it for each durable entry of the region's own. */
  noteEntry(region: string, bytes: Uint8Array, atMs: number): void {
    for (const { itemKey: key, operation } of decodeEntry(bytes).changes) {
      const { kind, dot, context, body = '' } = operation;
      const marked = marksIn(Buffer.from(body).toString()).map((mark) => this.#writes[numberOf(mark)]);
      const unmarked = [...this.#unmarked.values()].filter(
        (write) =>
          (this.#isPassedOn ? marked.every(({ entry }) => entry) : write.region === region) &&
          write.unmarked === kind &&
          key.endsWith(write.item),
      );
      for (const write of [...marked, ...unmarked])
        if (write.entry === undefined) Object.assign(write, { atMs, entry: { key, dot, context } });
    }
  }

  noteLoss(loss: Loss): void {
    if (loss.dot !== undefined)
      this.#losses.set(idOf(loss), new Set(this.#losses.get(idOf(loss))).add(loss.cause));
  }

  writesOf(feature: string): Write[] {
    return this.#writes.filter((write) => write.feature === feature);
  }

  /** The violations in a feature's rows. With `untilMs`, they are the rows of a restore to that moment. */
  judge(feature: string, rows: unknown, untilMs = Infinity): string[] {
    const writes = this.writesOf(feature);
    const applied = writes.filter((write) => tookEffect(write) && write.atMs <= untilMs + TIE_MS);
    const counts = new Map<string, number>();
    for (const mark of marksIn(rows)) counts.set(mark, (counts.get(mark) ?? 0) + 1);
    // A takeover cancels it, but a retry or a restore from before the takeover may show it.
    const isCancelled = (write: Write) =>
      write.outcome === 'unknown' && this.#causesOf(write).includes('failover');
    const verdictOn = (write: Write): string | undefined => {
      const { mark, copies = 1, outcome, entry, losesTo = [] } = write;
      const count = counts.get(mark) ?? 0;
      if (outcome === 'refused' && entry !== undefined) return 'refused, but logged';
      if (!applied.includes(write)) return count > 0 ? 'invented' : undefined;
      if (count > 0 && count !== copies) return count > copies ? 'applied twice' : 'applied in part';
      if (write.atMs >= untilMs - TIE_MS || isCancelled(write)) return undefined;
      const isEnded = (later: Write) =>
        later.isWhole && !isCancelled(later) && later.atMs < untilMs - TIE_MS && overwrites(later, write);
      if (count > 0 && applied.some(isEnded)) return 'revived';
      // A restore merges fewer writes than the regions did, and reports no losses.
      if (losesTo.some((cause) => untilMs < Infinity || this.#causesOf(write).includes(cause)))
        return undefined;
      if (counts.has(write.removes)) return 'removal undone';
      if (count > 0 || write.unmarked || write.isTransient) return undefined;
      // The log cannot tell whether an unanswered removal without an item took effect.
      const mayRemove = (one: Write) => one.removes === mark && one.outcome === 'unknown' && !one.item;
      if (this.#isPassedOn && writes.some(mayRemove)) return undefined;
      return applied.some((later) => overwrites(later, write)) ? undefined : 'lost';
    };
    return writes.flatMap((write) => {
      const verdict = verdictOn(write);
      return verdict === undefined ? [] : `${verdict}: ${this.describe(write)}`;
    });
  }

  describe(write: Write): string {
    const { step, mark, item, region, atMs, outcome, entry } = write;
    const seen = [...(entry?.context.entries() ?? [])].map((dot) => dot.join('.'));
    const stamp = entry && `dot ${entry.dot.origin}.${entry.dot.n} after ${seen}`;
    const reports = this.#causesOf(write).map((cause) => `reported as ${cause}`);
    const facts = [item, `in ${region} at ${Math.round(atMs)} ms`, outcome, stamp, ...reports];
    return `${step} ${mark} (${facts.filter(Boolean).join(', ')})`;
  }

  #causesOf({ entry }: Write): string[] {
    return [...((entry && this.#losses.get(idOf(entry))) ?? [])];
  }
}

const idOf = ({ key, dot }) => `${key} ${dot.origin}.${dot.n}`;

function overwrites(later: Write, write: Write): boolean {
  if (later.removes === write.mark) return true;
  if (later === write || later.item !== write.item) return false;
  if (later.isWhole)
    return write.entry !== undefined && later.entry?.context.covers(write.entry.dot) === true;
  return write.slot !== undefined && later.slot === write.slot && later.atMs > write.atMs - TIE_MS;
}
