/** Tells which events of a replay the writer of a step had seen. */
import type { Origin } from '../../../causality/index.ts';
import { firstWhere } from '../first-where.ts';

/** An event of a replay, made by the writes `first` to `last` of one origin. Only a run has several. */
export interface ReplayEvent {
  readonly origin: Origin;
  readonly first: number;
  readonly last: number;
  /** Numbers the events in their order, from 1. */
  readonly at: number;
}

/** How many writes of an origin a writer had seen. */
export type SeenCount = (origin: Origin) => number;

export class Timeline<T extends ReplayEvent> {
  /** `highest` is the origin's highest write so far: a run may end after the step that follows it. */
  readonly #byOrigin = new Map<Origin, { readonly event: T; readonly highest: number }[]>();

  /** Returns a function that removes the event again. */
  add(event: T): () => void {
    const own = this.#byOrigin.get(event.origin) ?? [];
    this.#byOrigin.set(event.origin, own);
    own.push({ event, highest: Math.max(event.last, own.at(-1)?.highest ?? 0) });
    return () => own.pop();
  }

  /** The first event that the writer had not seen whole, and whether it had seen anything from there on. */
  firstUnseen(seenCount: SeenCount): { readonly event: T; readonly hasSeenLater: boolean } | undefined {
    let first: T | undefined;
    let lastSeenAt = 0;
    for (const [origin, own] of this.#byOrigin) {
      const count = seenCount(origin);
      const place = firstWhere(own, ({ highest }) => highest > count);
      const unseen = own[place]?.event;
      if (unseen !== undefined && (first === undefined || unseen.at < first.at)) first = unseen;
      const seen = unseen !== undefined && unseen.first <= count ? unseen : own[place - 1]?.event;
      lastSeenAt = Math.max(lastSeenAt, seen?.at ?? 0);
    }
    return first && { event: first, hasSeenLater: lastSeenAt >= first.at };
  }
}
