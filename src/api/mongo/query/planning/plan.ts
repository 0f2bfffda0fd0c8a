/** Chooses how to find the documents of a filter: by key, through indexes, or by a full scan. */
import type { Filter, KeyInterval, PartitionKey } from '../../../../resource/index.ts';
import {
  type Doc,
  firstName,
  isDoc,
  itemIdOf,
  type MaybeValue,
  MongoError,
  Regex,
  type Value,
} from '../../bson/index.ts';
import type { Collection, DocumentKey } from '../../catalog/collection.ts';
import { type FieldPaths, fieldPaths } from '../../catalog/field-paths.ts';
import { covers, findIndex, ID_INDEX, type Index } from '../../catalog/index-definition.ts';
import { type SearchView, searchViewsOf } from '../../catalog/search-definition.ts';
import { type SortedView, sortedViewsOf } from '../../catalog/sorted-definition.ts';
import type { Context } from '../../expression/index.ts';
import { conjunctionOf, withImplied } from './conditions.ts';
import { type KeyLimits, rangeOfLimits } from './hinted-range.ts';
import type { AccessRequest } from './index-access.ts';
import { allOf, anyOf, conjunctsOf, lowerField, type Operator, scalarOf } from './lowering.ts';
import { withSearchKeys } from './search-bounds.ts';
import { circleOf, lowerCircle, lowerText, RADIUS_METERS_MAX } from './search-lowering.ts';

interface Lowered {
  readonly filter: Filter | undefined;
  readonly used: Index[];
}

export class Plan {
  /** The indexes that the plan may use. */
  readonly usable: readonly Index[];
  /** The usable indexes that are sorted indexes; `openIndexScan` chooses among them. */
  readonly sortedViews: SortedView[] = [];
  /** Those among them that hold the terms or cells of a text or geospatial index. */
  readonly searchViews: readonly SearchView[];
  /** The other usable indexes. `filter` reads them through the engine's inverted index. */
  readonly pathIndexes: Index[] = [];
  readonly hinted: SortedView | undefined;
  /** The entries of the hinted index between `min` and `max`. */
  readonly within: KeyInterval | undefined;
  /** Set if the query sees only the documents that its hinted index has. */
  readonly confinesTo: SortedView | undefined;
  /** Set if the filter confines the query to one logical partition of a sharded collection. */
  readonly partitionKey: PartitionKey | undefined;
  /** Set if the filter names one document. */
  readonly key: DocumentKey | undefined;
  readonly #used: Index[] = [];
  #lowered: Lowered | undefined;
  readonly #isCollated: boolean;
  readonly #conjuncts: Map<string, Operator[]>;
  readonly #implied: Doc;
  readonly #collationName: string;

  constructor(collection: Collection, options: QueryOptions) {
    const { filter, context, hint } = options;
    this.#isCollated = context.collation !== undefined;
    this.#collationName = context.collation?.name ?? '';
    this.usable = usableIndexes(collection, hint);
    const views = sortedViewsOf(collection);
    for (const index of this.usable) {
      const view = views.get(index);
      if (view?.isStored) this.sortedViews.push(view);
      else this.pathIndexes.push(index);
    }
    this.searchViews = searchViewsOf(collection).filter(
      ({ index, isStored }) => isStored && this.usable.some(({ name }) => name === index.name),
    );
    this.sortedViews.push(...this.searchViews);
    const hinted = isHint(hint) ? views.get(this.usable[0] as Index) : undefined;
    this.hinted = hinted;
    this.within = rangeOfLimits(options, hinted);
    if (this.within || hinted?.index.isSparse || hinted?.index.partialFilter) this.confinesTo = hinted;
    this.#implied = withImplied(filter, context);
    const conjuncts = conjunctsOf(this.#implied);
    this.#conjuncts = conjuncts;
    if (conjuncts.has('$text') && collection.textIndex?.isHidden)
      throw noPlan('TEXT ', 'need exactly one text index for $text query');
    const { shardKey } = collection;
    const shardValue = shardKey === undefined ? undefined : this.#equalValue(conjuncts.get(shardKey));
    if (shardValue !== undefined) this.partitionKey = collection.partitionKeyFor(shardValue);
    const partitionKey = shardKey === undefined ? [undefined] : this.partitionKey;
    const id = this.#equalValue(conjuncts.get('_id'));
    if (id !== undefined && partitionKey !== undefined && this.usable.length > 0) {
      this.key = { partitionKey, id: itemIdOf(id) };
      this.#used.push(ID_INDEX);
    }
    // Lowering refuses a `$near` without an index. A plain text search seldom needs `filter`.
    if (!conjuncts.has('$text') || conjuncts.size > 1) this.#lowerOnce();
  }

  /** The conditions that the path indexes can test. */
  get filter(): Filter | undefined {
    return this.#lowerOnce().filter;
  }

  /** The path indexes that it uses. */
  get used(): Index[] {
    return this.#lowerOnce().used;
  }

  #lowerOnce(): Lowered {
    this.#lowered ??= { filter: this.key ? undefined : this.#lower(this.#conjuncts), used: this.#used };
    return this.#lowered;
  }

  /** Whether `filter` searches the engine's full-text or spatial index. */
  get isSearch(): boolean {
    return this.used.some(({ weights, geoFields }) => weights !== undefined || geoFields.length > 0);
  }

  /** The query's conditions, in the form that the planner of sorted indexes takes. */
  get request(): Omit<AccessRequest, 'sort'> {
    return {
      conjunction: conjunctionOf(withSearchKeys(this.#implied, this.searchViews)),
      collationName: this.#collationName,
      isHinted: this.hinted !== undefined,
      within: this.within,
    };
  }

  /**
   * A narrower `filter` for when no match has an array on the path of `field`. It lets the engine seek to the
   * bounds.
   */
  filterWithoutArrays(field: string, paths: FieldPaths): Filter | undefined {
    const others = new Map(this.#conjuncts);
    const bounds = lowerField({ ...paths, inArrays: [] }, others.get(field) ?? [], this.#isCollated);
    if (bounds === undefined) return this.filter;
    others.delete(field);
    return allOf([bounds, this.#lower(others)].filter((term) => term !== undefined));
  }

  #equalValue(operators: Operator[] | undefined): MaybeValue {
    const value = operators?.find(([name]) => name === '$eq')?.[1] ?? undefined;
    if (value === undefined || value instanceof Regex) return undefined;
    return this.#isCollated && scalarOf(value, true) === undefined ? undefined : value;
  }

  #lower(conjuncts: Map<string, Operator[]>): Filter | undefined {
    // Prefer the index with the most filtered fields, so that `explain` names one index where one suffices.
    const fit = ({ fields }: Index) =>
      fields.reduce((sum, field) => sum + (conjuncts.has(field) ? 100 : -1), 0);
    const indexes = this.pathIndexes.toSorted((a, b) => fit(b) - fit(a));
    const terms: (Filter | undefined)[] = [];
    for (const [field, operators] of conjuncts) {
      if (field === '$or') terms.push(...operators.map(([, branches]) => this.#lowerOr(branches)));
      else if (field === '$text') {
        const index = indexes.find(({ weights }) => weights !== undefined);
        terms.push(index && this.#use(index, lowerText(index, operators)));
      } else if (!field.startsWith('$')) {
        terms.push(this.#lowerValues(indexes, field, operators));
        for (const operator of operators) terms.push(this.#lowerNested(indexes, field, operator));
      }
    }
    const lowered = terms.filter((term) => term !== undefined);
    return lowered.length === 0 ? undefined : allOf(lowered);
  }

  #lowerOr(branches: Value): Filter | undefined {
    if (!Array.isArray(branches)) return undefined;
    const usedCount = this.#used.length;
    const terms: Filter[] = [];
    for (const branch of branches) {
      const term = isDoc(branch) ? this.#lower(conjunctsOf(branch)) : undefined;
      if (term === undefined) break;
      terms.push(term);
    }
    if (terms.length === branches.length) return anyOf(terms);
    this.#used.length = usedCount;
    return undefined;
  }

  #lowerValues(indexes: Index[], field: string, operators: Operator[]): Filter | undefined {
    const index = indexes.find((one) => covers(one, field));
    const paths = index && fieldPaths(field);
    return index && paths && this.#use(index, lowerField(paths, operators, this.#isCollated));
  }

  /** Lowers the operators whose operand is a document: `$elemMatch` and the geospatial ones. */
  #lowerNested(indexes: Index[], field: string, operator: Operator): Filter | undefined {
    const [name, operand] = operator;
    if (name === '$elemMatch' && isDoc(operand)) {
      if (firstName(operand)?.startsWith('$')) return this.#lowerValues(indexes, field, [...operand]);
      const inner = [...conjunctsOf(operand)].filter(([child]) => !child.startsWith('$'));
      return this.#lower(new Map(inner.map(([child, operators]) => [`${field}.${child}`, operators])));
    }
    const index = indexes.find(({ geoFields }) => geoFields.includes(field));
    const isNear = name === '$near' || name === '$nearSphere';
    if (index === undefined && isNear)
      // Parse Server reads the field's name from this message, and creates the index.
      throw noPlan(`GEONEAR field=${field} `, 'unable to find index for $geoNear query');
    const circle = index && circleOf(operator);
    const paths = circle && fieldPaths(field);
    if (!index || !circle || !paths) return undefined;
    return circle.meters <= RADIUS_METERS_MAX ? this.#use(index, lowerCircle(paths, circle)) : undefined;
  }

  #use<T>(index: Index, access: T): T {
    if (access !== undefined && !this.#used.includes(index)) this.#used.push(index);
    return access;
  }
}

function noPlan(tree: string, reason: string): MongoError {
  return new MongoError(
    'NoQueryExecutionPlans',
    `error processing query: ${tree}planner returned error :: caused by :: ${reason}`,
  );
}

function isHint(hint: MaybeValue): hint is Value {
  return hint !== undefined && !(isDoc(hint) && hint.size === 0);
}

function usableIndexes({ indexes }: Collection, hint: MaybeValue): readonly Index[] {
  const visible = indexes.filter(({ isHidden }) => !isHidden);
  if (!isHint(hint)) return visible;
  if (isDoc(hint) && hint.has('$natural')) return [];
  const index = findIndex(visible, hint);
  if (index !== undefined) return [index];
  throw new MongoError('BadValue', 'hint provided does not correspond to an existing index');
}

export interface QueryOptions extends KeyLimits {
  readonly filter: Doc;
  /** The filter is that of a command, and not of a stage. */
  readonly isOfCommand?: true;
  readonly context: Context;
  readonly hint?: MaybeValue;
  /** The dotted paths that the filter and the caller need; all by default. */
  readonly fields?: ReadonlySet<string> | undefined;
  /** The caller passes the results to a cursor unread, and each carries its item; see sent-items.ts. */
  readonly isOnlySent?: boolean | undefined;
}
