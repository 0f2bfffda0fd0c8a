/** Sets that only grow: what became of each element in the end, and who missed it on the way there. */

export interface Addition {
  readonly element: string;
  /** False when it was refused for certain; undefined when nobody knows. */
  readonly isAcknowledged: boolean | undefined;
}

export interface SetVerdict {
  /** Acknowledged and not there. */
  readonly lost: readonly string[];
  /** There, though nobody added it, or it was refused. */
  readonly unexpected: readonly string[];
  /** There more than once. */
  readonly duplicated: readonly string[];
  /** There, though nobody knew. */
  readonly recovered: readonly string[];
}

/** `final`: all elements, read after everything has settled. */
export function checkSet(additions: readonly Addition[], final: readonly string[]): SetVerdict {
  const byElement = new Map(additions.map((addition) => [addition.element, addition.isAcknowledged]));
  const acknowledged = [...byElement].filter(([, isAcknowledged]) => isAcknowledged === true);
  const { lost, duplicated } = checkSetReads(
    acknowledged.map(([element]) => ({ element, session: 'before', atMs: 0 })),
    [{ session: 'last', startMs: 1, endMs: 1, elements: final }],
  );
  const elements = [...new Set(final)];
  return {
    lost,
    unexpected: elements.filter((name) => !byElement.has(name) || byElement.get(name) === false),
    duplicated,
    recovered: elements.filter((name) => byElement.has(name) && byElement.get(name) === undefined),
  };
}

export interface Acknowledgement {
  readonly element: string;
  /** Who added it. Each session does one thing after the other. */
  readonly session: string;
  readonly atMs: number;
}

export interface SetRead {
  readonly session: string;
  readonly startMs: number;
  readonly endMs: number;
  readonly elements: readonly string[];
}

/** The verdicts of Jepsen's set-full. An element is known once it was acknowledged, or shown to anybody. */
export interface SetReadsVerdict {
  /** Known before the last read began, and not in it. */
  readonly lost: readonly string[];
  /** Missed for a while: how long after it was known the last read without it began, in milliseconds. */
  readonly staleMs: ReadonlyMap<string, number>;
  /** Missed by a session that had added it, or had been shown it. */
  readonly vanished: readonly string[];
  /** Shown by no read, and none began after it was known: nothing is proved of it. */
  readonly neverRead: readonly string[];
  /** More than once in one read. */
  readonly duplicated: readonly string[];
}

/** Of one set, with all times from one clock. Takes reads times elements. */
export function checkSetReads(added: readonly Acknowledgement[], all: readonly SetRead[]): SetReadsVerdict {
  const reads = all.toSorted((a, b) => a.startMs - b.startMs);
  const knownAtMs = new Map<string, number>();
  const bySession = new Map<string, Map<string, number>>();
  const learn = (session: string, element: string, atMs: number) => {
    const own = bySession.get(session) ?? new Map<string, number>();
    bySession.set(session, own);
    for (const known of [knownAtMs, own]) known.set(element, Math.min(atMs, known.get(element) ?? atMs));
  };
  for (const { session, element, atMs } of added) learn(session, element, atMs);
  for (const { session, elements, endMs } of reads) for (const one of elements) learn(session, one, endMs);

  const [vanished, duplicated] = [new Set<string>(), new Set<string>()];
  const neverRead = new Set(knownAtMs.keys());
  const staleMs = new Map<string, number>();
  let lost: string[] = [];
  for (const { session, startMs, elements } of reads) {
    const shown = new Set<string>();
    for (const element of elements) (shown.has(element) ? duplicated : shown).add(element);
    lost = [];
    for (const [element, atMs] of knownAtMs) {
      if (shown.has(element) || atMs < startMs) neverRead.delete(element);
      if (shown.has(element) || atMs >= startMs) continue;
      lost.push(element);
      staleMs.set(element, startMs - atMs);
      if ((bySession.get(session)?.get(element) ?? startMs) < startMs) vanished.add(element);
    }
  }
  for (const element of lost) staleMs.delete(element);
  return { lost, staleMs, vanished: [...vanished], neverRead: [...neverRead], duplicated: [...duplicated] };
}
