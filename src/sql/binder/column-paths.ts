import { isInheritedName } from '../../scan/index.ts';
import { findFunction } from '../functions/function-table.ts';
import { type Expression, expressionsOf, partsOf, type Query } from '../syntax/syntax.ts';
import { type DocumentPath, isSamePath, pathOf } from './document-path.ts';
import { isLiteral } from './literal.ts';

/** The properties that are all a query needs of an item. */
export interface ColumnPaths {
  readonly all: readonly DocumentPath[];
  /** Those that are needed once it is known that the condition holds. */
  readonly ofRows: readonly DocumentPath[];
  /** Those that some expressions of the query read. */
  readonly pathsIn: (expressions: readonly Expression[]) => readonly DocumentPath[];
}

/** Reading more indexes than items have properties costs more than reading the items. */
const PATHS_MAX = 8;
/** What has more parts than this costs more than reading the item does. */
const PARTS_MAX = 4_096;

/**
 * The only function that tells zero from negative zero, which JSON may hold; indexes have one place for both.
 */
const TELLS_ZEROES = 'ATN2';

/**
 * Undefined when a query needs more of an item than properties that indexes may know; else their indexes can
 * stand in for the item.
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

/** The only property of the item that an expression looks at; undefined when it looks at none, or at more. */
export function onlyPathIn(
  expression: Expression,
  itemNames: Pick<ReadonlySet<string>, 'has'>,
): DocumentPath | undefined {
  const paths = new ItemPaths(itemNames, 1);
  return paths.addFrom(expression) ? paths.list[0] : undefined;
}

/** Properties of the item that expressions look at, each once. */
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

  /** False when it looks at more of the item than properties, or at too many, or is very long. */
  addFrom(expression: Expression): boolean {
    // Long lists are mostly constants, of which it is known at once.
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

/** Whether it looks at nothing but its parts. */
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
