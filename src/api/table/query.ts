/** One page of a query, in key order. A page starts at a key, so paging survives splits and failovers. */

import { WorkBudget } from '../../base/index.ts';
import type { Engine, IdRange, ScanRequest } from '../../engine/index.ts';
import type { RunningFacts } from '../../monitor/index.ts';
import type { Bound, Filter } from '../../resource/index.ts';
import { CooperativeScheduler } from '../../runtime/index.ts';
import { type ApiContext, scanPages } from '../protocol/index.ts';
import { Entity, type EntityKey, idOf, propertyExtractor } from './entity.ts';
import { TableError } from './errors.ts';
import { type Condition, comparisonsIn, conditionShape, matches, namesIn } from './filter.ts';
import { indexFilter } from './index-filter.ts';
import { pathOf } from './tables.ts';

/** A rendered entity. */
type Sized = { readonly length: number };

export interface Query<Row extends Sized = Sized> {
  readonly table: string;
  readonly condition: Condition;
  readonly top: number;
  /** The open transaction whose snapshot an export reads. */
  readonly transaction?: string | undefined;
  /** The first key to consider. */
  readonly from: EntityKey | undefined;
  readonly render: (item: Buffer, key: EntityKey) => Row;
}

export interface Page<Row> {
  readonly rows: Row[];
  next: EntityKey | undefined;
  charge: number;
  /** The items that the engine loaded. */
  examined: number;
}

type Scan = Pick<ScanRequest, 'partitionKey' | 'filter' | 'order'>;

/** A page also ends at these limits, and may then be short or empty. */
const PAGE_LENGTH_MAX = 8 << 20;
const EXAMINED_MAX = 20_000;
const SCAN_SIZE_MAX = 1001;
const WORK = { comparison: 64, byte: 4 };
const KEY_ORDER = [{ path: ['$pk'] }, { path: ['id'] }];

export function queryPage<Row extends Sized>(
  context: Pick<ApiContext, 'engine' | 'runtime' | 'slowLog'>,
  query: Query<Row>,
): Promise<Page<Row>> {
  const describe = (): RunningFacts => ({
    api: 'table',
    ...pathOf(query.table),
    operation: 'query',
    shape: conditionShape(query.condition),
  });
  const page = readPage(context, query);
  return context.slowLog?.running.page(context.runtime.monotonicMs(), describe, page) ?? page;
}

async function readPage<Row extends Sized>(
  { engine, runtime }: Pick<ApiContext, 'engine' | 'runtime'>,
  query: Query<Row>,
): Promise<Page<Row>> {
  const page: Page<Row> = { rows: [], next: undefined, charge: 0, examined: 0 };
  const { rows } = page;
  let examined = 0;
  let length = 0;
  const budget = new WorkBudget(new CooperativeScheduler(runtime));
  const testWork = WORK.comparison * comparisonsIn(query.condition);
  const tested = propertyExtractor(namesIn(query.condition));
  // One more than fits shows whether a next page exists. Scans grow as the condition rejects entities.
  const scanSize = () => Math.min(SCAN_SIZE_MAX, query.top - rows.length + 1 + (examined - rows.length));
  for await (const { rows: items, charge, examinedCount } of scanAll(engine, query, scanSize)) {
    page.charge += charge;
    page.examined += examinedCount;
    tested.expect(items);
    for (const item of items) {
      budget.add(testWork + WORK.byte * item.length);
      if (budget.isDue) await budget.turn();
      const entity = new Entity(item, tested);
      // The SQL API can write items without a PartitionKey.
      if (typeof entity.partitionKey !== 'string') continue;
      if (++examined > EXAMINED_MAX) return { ...page, next: entity };
      if (!matches(query.condition, entity)) continue;
      if (rows.length === query.top || length > PAGE_LENGTH_MAX) return { ...page, next: entity };
      const text = query.render(item, entity);
      length += text.length;
      rows.push(text);
    }
  }
  return page;
}

async function* scanAll(engine: Engine, query: Query, scanSize: () => number) {
  const path = pathOf(query.table);
  for (const scan of planScans(query)) {
    const request = { ...scan, path, itemCountMax: scanSize(), transaction: query.transaction };
    for await (const result of scanPages(engine.items, request, { nextSize: scanSize })) {
      if (!result.isOrdered)
        throw new TableError(
          'InvalidInput',
          'This query needs the composite index on /"$pk" and /id, which the table lacks.',
        );
      yield result;
    }
  }
}

/** A later page reads the rest of its first partition, then the partitions after it. */
function planScans({ condition, from }: Query): Scan[] {
  const filter = indexFilter(condition);
  const terms = filter.kind === 'and' ? filter.terms : [filter];
  const sole = terms.filter((term) => isOn('$pk', term)).find((term) => term.kind === 'equals');
  if (from === undefined)
    return [sole === undefined ? indexScan(terms) : partitionScan(String(sole.value), terms)];
  const rest: Filter = { kind: 'range', path: ['id'], from: { value: idOf(from.rowKey), isInclusive: true } };
  const later: Filter = {
    kind: 'range',
    path: ['$pk'],
    from: { value: from.partitionKey, isInclusive: false },
  };
  const first = partitionScan(from.partitionKey, [...terms, rest]);
  return sole === undefined ? [first, indexScan([...terms, later])] : [first];
}

function isOn(name: string, term: Filter): boolean {
  return 'path' in term && term.path[0] === name;
}

function indexScan(terms: readonly Filter[]): Scan {
  return { filter: { kind: 'and', terms }, order: KEY_ORDER };
}

/** A range of keys is read from the store directly; other conditions go through the index. */
function partitionScan(value: string, terms: readonly Filter[]): Scan {
  const ids = terms.filter((term) => isOn('id', term));
  const isPoint = ids.some((term) => term.kind === 'equals');
  if (isPoint || terms.every((term) => isOn('id', term) || isOn('$pk', term)))
    return { partitionKey: [value], order: ids.reduce(narrow, {}) };
  return { partitionKey: [value], ...indexScan([{ kind: 'equals', path: ['$pk'], value }, ...terms]) };
}

/** All bounds on ids are inclusive. */
function narrow(range: IdRange, term: Filter): IdRange {
  const point = term.kind === 'equals' ? { value: term.value, isInclusive: true } : undefined;
  const { from = point, to = point } = term.kind === 'range' ? term : {};
  return { from: tighter(range.from, from, 1), to: tighter(range.to, to, -1) };
}

function tighter(
  known: Bound<string> | undefined,
  bound: Bound | undefined,
  direction: 1 | -1,
): Bound<string> | undefined {
  if (bound === undefined) return known;
  const value = String(bound.value);
  const isTighter = known === undefined || Buffer.from(value).compare(Buffer.from(known.value)) === direction;
  return isTighter ? { value, isInclusive: true } : known;
}
