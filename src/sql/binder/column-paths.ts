import { isInheritedName } from '../../scan/index.ts';
import { findFunction } from '../functions/function-table.ts';
import { type Expression, expressionsOf, partsOf, type Query } from '../syntax/syntax.ts';
import { type DocumentPath, isSamePath, pathOf } from './document-path.ts';
import { isLiteral } from './literal.ts';

/** The item properties that a query reads, if it needs nothing else from the item. */
export interface ColumnPaths {
  readonly all: readonly DocumentPath[];
  /** The properties that are read outside WHERE. */
  readonly ofRows: readonly DocumentPath[];
  /** The properties that the given expressions of the query read. */
  readonly pathsIn: (expressions: readonly Expression[]) => readonly DocumentPath[];
}

/** With more paths than this, reading their indexes costs more than reading the items. */
const PATHS_MAX = 8;
/** With more nodes than this, evaluating the expressions costs more than reading the item. */
const PARTS_MAX = 4_096;

/** The only function that distinguishes 0 from -0. JSON may hold either, but indexes store both as 0. */
const TELLS_ZEROES = 'ATN2';

/**
 * The properties for an index-only scan, in which their indexes replace the items. Undefined if the query
 * needs more than properties that an index could hold.
 */
export function columnPaths(query: Query, itemNames: ReadonlySet<string>): ColumnPaths | undefined {
  const { from = [], selection } = query;
  const [source] = from;
  if (source === undefined || from.length > 1 || selection.kind === 'star') return undefined;
  if (source.collection.kind !== 'path' || source.collection.path.length > 0 || source.iterates)
    return undefined;
  const paths = new ItemPaths(itemNames, PATHS_MAX);
  if (!expressionsOf({ ...query, where: undefined }).every((one) => paths.addFrom(one))) return undefined;
  const ofRows = paths.list;
  if (query.where !== undefined && !paths.addFrom(query.where)) return undefined;
  const all = paths.list;
  const pathsIn = (expressions: readonly Expression[]) => {
    const some = new ItemPaths(itemNames, PATHS_MAX);
    return expressions.every((one) => some.addFrom(one)) ? some.list : all;
  };
  return { all, ofRows, pathsIn };
}

/** The one item property that an expression reads; undefined if it reads none or several. */
export function onlyPathIn(
  expression: Expression,
  itemNames: Pick<ReadonlySet<string>, 'has'>,
): DocumentPath | undefined {
  const paths = new ItemPaths(itemNames, 1);
  return paths.addFrom(expression) ? paths.list[0] : undefined;
}

/** Collects the distinct item properties that expressions read. */
class ItemPaths {
  readonly #itemNames: Pick<ReadonlySet<string>, 'has'>;
  readonly #most: number;
  readonly #paths: DocumentPath[] = [];
  #parts = 0;

  constructor(itemNames: Pick<ReadonlySet<string>, 'has'>, most: number) {
    this.#itemNames = itemNames;
    this.#most = most;
  }

  get list(): readonly DocumentPath[] {
    return [...this.#paths];
  }

  /** Returns false if the expression needs more than properties, needs too many, or is very large. */
  addFrom(expression: Expression): boolean {
    // Fast path: long lists consist mostly of constants.
    if (expression.kind === 'constant' || (expression.kind === 'array' && isLiteral(expression))) return true;
    if (++this.#parts > PARTS_MAX) return false;
    const path = pathOf(expression, this.#itemNames);
    if (path === undefined)
      return isPlain(expression) && partsOf(expression).every((part) => this.addFrom(part));
    if (path.length === 0 || path.some(isInheritedName)) return false;
    if (!this.#paths.some((known) => isSamePath(known, path))) this.#paths.push(path);
    return this.#paths.length <= this.#most;
  }
}

/** Whether the node's value depends only on its children, as an index would store them. */
function isPlain(expression: Expression): boolean {
  if (expression.kind === 'subquery' || expression.kind === 'name') return false;
  if (expression.kind !== 'call') return true;
  return (
    !expression.isUserDefined && expression.name.toUpperCase() !== TELLS_ZEROES && !isVolatile(expression)
  );
}

function isVolatile({ name }: { readonly name: string }): boolean {
  return findFunction(name)?.volatility === 'volatile';
}
