/**
 * Checks transactions that read lists and append unique values to them for snapshot isolation. A list shows
 * the order of its writes, which gives Adya's dependencies between transactions. Snapshot isolation allows
 * only the cycles that have two anti-dependencies in a row.
 */

export type ListOperation =
  | { readonly kind: 'append'; readonly key: string; readonly value: number }
  | { readonly kind: 'read'; readonly key: string; readonly list: readonly number[] };

export interface ListTransaction {
  readonly name: string;
  readonly operations: readonly ListOperation[];
  readonly outcome: 'committed' | 'aborted' | 'unknown';
  /** It read outside the write region, where each transaction must be whole, but shards lag independently. */
  readonly isRemote?: boolean;
}

export interface Anomaly {
  readonly kind:
    | ('G0' | 'G1a' | 'G1b' | 'G1c' | 'G-single' | 'G-nonadjacent')
    | ('lost update' | 'fractured read' | 'internal' | 'duplicate' | 'unwritten value');
  readonly message: string;
}

/** The lists after all transactions have ended. */
type Lists = ReadonlyMap<string, readonly number[]>;

/** `to` overwrote (ww) or read (wr) what `from` wrote, or overwrote what `from` read (rw). */
interface Dependency {
  readonly from: ListTransaction;
  readonly to: ListTransaction;
  readonly kind: 'ww' | 'wr' | 'rw';
  readonly key: string;
}

const appendsOf = ({ operations }: ListTransaction) => operations.filter(({ kind }) => kind === 'append');
const isPrefix = (some, all) => some.every((value, at) => value === all[at]);

export function findAnomalies(history: readonly ListTransaction[], final: Lists): Anomaly[] {
  const anomalies: Anomaly[] = [];
  const report = (kind, message) => void anomalies.push({ kind, message });
  const writes = new Map(
    history.flatMap((writer) => appendsOf(writer).map(({ key, value }) => [value, { key, writer }])),
  );
  const snapshots = new Map(history.map((one) => [one, snapshotOf(one, report)]));
  for (const [reader, snapshot] of [...snapshots, [{ name: 'the final read' }, final]])
    checkSnapshot(reader.name, snapshot, writes, report);
  for (const [{ name }, snapshot] of snapshots)
    for (const [key, list] of snapshot)
      if (!isPrefix(list, final.get(key) ?? []))
        report('lost update', `${name} read ${key} = [${list}], which ended as [${final.get(key) ?? []}]`);
  for (const one of history.filter(({ outcome }) => outcome === 'committed'))
    for (const { key, value } of appendsOf(one))
      if (!final.get(key)?.includes(value)) report('lost update', `${key} lacks ${value} of ${one.name}`);
  const cycle = forbiddenCycle(dependenciesOf(snapshots, final, (value) => writes.get(value)?.writer));
  return cycle === undefined ? anomalies : [...anomalies, cycle];
}

/** What the transaction read of each list, without its own appends. */
function snapshotOf({ name, operations }: ListTransaction, report): Lists {
  const [snapshot, appended] = [new Map(), new Map()];
  for (const { kind, key, value, list } of operations) {
    const own = appended.get(key) ?? [];
    if (kind === 'append') {
      appended.set(key, [...own, value]);
      continue;
    }
    if (!snapshot.has(key))
      snapshot.set(
        key,
        list.filter((one) => !own.includes(one)),
      );
    const expected = [...snapshot.get(key), ...own];
    if (`${list}` !== `${expected}`) report('internal', `${name} read ${key} = [${list}], not [${expected}]`);
  }
  return snapshot;
}

/** Checks that a snapshot has only committed transactions, and each of them whole. */
function checkSnapshot(reader: string, snapshot: Lists, writes, report): void {
  const seen = new Map([...snapshot].map(([key, list]) => [key, new Set(list)]));
  const writers = new Set<ListTransaction>();
  for (const [key, list] of snapshot) {
    if (seen.get(key).size < list.length) report('duplicate', `${reader} read ${key} = [${list}]`);
    for (const value of list) {
      if (writes.get(value)?.key === key) writers.add(writes.get(value).writer);
      else report('unwritten value', `${reader} read ${value} in ${key}`);
    }
  }
  for (const writer of writers) {
    if (writer.outcome === 'aborted') report('G1a', `${reader} saw ${writer.name}, which was aborted`);
    const appends = appendsOf(writer);
    const missed = appends.find(({ key, value }) => seen.get(key)?.has(value) === false);
    if (missed === undefined) continue;
    const isIntermediate = appends.some(({ key, value }) => key === missed.key && seen.get(key).has(value));
    const message = `${reader} saw ${writer.name}, but not its ${missed.value} in ${missed.key}`;
    report(isIntermediate ? 'G1b' : 'fractured read', message);
  }
}

/** An aborted transaction counts as one that only read: its snapshot must be valid too. */
function dependenciesOf(snapshots: Map<ListTransaction, Lists>, final: Lists, writerOf): Dependency[] {
  const dependencies: Dependency[] = [];
  const add = (kind, key, from, to) =>
    from && to && from !== to && dependencies.push({ from, to, kind, key });
  for (const [key, list] of final)
    for (let at = 1; at < list.length; at++) add('ww', key, writerOf(list[at - 1]), writerOf(list[at]));
  for (const [reader, snapshot] of snapshots) {
    for (const [key, list] of reader.isRemote ? [] : snapshot) {
      const order = final.get(key) ?? [];
      if (!isPrefix(list, order)) continue;
      add('wr', key, writerOf(list.at(-1)), reader);
      add('rw', key, reader, writerOf(order[list.length]));
    }
  }
  return dependencies;
}

function forbiddenCycle(dependencies: readonly Dependency[]): Anomaly | undefined {
  for (const kinds of [['ww'], ['ww', 'wr'], ['ww', 'wr', 'rw']]) {
    const cycle = findCycle(dependencies.filter(({ kind }) => kinds.includes(kind)));
    if (cycle === undefined) continue;
    const antiCount = cycle.filter(({ kind }) => kind === 'rw').length;
    const kind = kinds.length === 1 ? 'G0' : (['G1c', 'G-single'][antiCount] ?? 'G-nonadjacent');
    const steps = cycle.map(({ kind, key, to }) => `-${kind}(${key})-> ${to.name}`);
    return { kind, message: `${cycle[0].from.name} ${steps.join(' ')}` };
  }
  return undefined;
}

/** A depth-first search over dependencies, in which no anti-dependency follows another. */
function findCycle(dependencies: readonly Dependency[]): Dependency[] | undefined {
  const leaving = new Map<ListTransaction, Dependency[]>();
  for (const one of dependencies) leaving.set(one.from, [...(leaving.get(one.from) ?? []), one]);
  const successors = ({ kind, to }) =>
    (leaving.get(to) ?? []).filter((next) => kind !== 'rw' || next.kind !== 'rw');
  const states = new Map<Dependency, 'open' | 'done'>();
  const [path, untried] = [[], [[...dependencies]]];
  while (untried.length > 0) {
    const next = untried.at(-1).pop();
    if (next === undefined) {
      untried.pop();
      states.set(path.pop(), 'done');
    } else if (states.get(next) === 'open') {
      return path.slice(path.indexOf(next));
    } else if (!states.has(next)) {
      states.set(next, 'open');
      path.push(next);
      untried.push(successors(next));
    }
  }
  return undefined;
}
