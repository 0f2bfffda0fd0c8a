/**
 * ORDER BY a score: vector similarity or full-text relevance. No index holds such an order, so every row that
 * could be among the first is scored and sorted in memory. Rows without a score come last.
 */
import { isSimilarity, readVector, TEXT_WORDS } from '../../index/index.ts';
import { indexedPath } from '../../scan/index.ts';
import { compileExpression } from '../eval/evaluate.ts';
import { embeddingAt } from '../functions/search-functions.ts';
import { type VectorOptions, vectorOptionsReader } from '../functions/vector-options.ts';
import type { WordsCondition } from '../planner/condition.ts';
import { type CallNode, type Expression, forEachPart, type OrderItem, type Query } from '../syntax/syntax.ts';
import { queryErrors, unsupported } from '../syntax/syntax-error.ts';
import type { Binder, Evaluator, Frame } from './binder.ts';
import { itemAliases } from './block.ts';
import { type DocumentPath, pathOf } from './document-path.ts';
import { isLiteral } from './literal.ts';

export interface Ranking {
  readonly score: Evaluator;
  /** Whether higher scores come first; may depend on parameters and on the container. */
  readonly isDescending: (frame: Frame) => boolean;
  /** The search for a vector index; undefined for full-text scores, or if both vectors come from the item. */
  readonly vector: VectorSearch | undefined;
  /** The search for a full-text index; undefined for vector scores. */
  readonly texts: TextSearch | undefined;
}

export interface TextSearch {
  /** The condition that every text with a score above 0, the minimum, satisfies. */
  readonly words: WordsCondition;
  /**
   * The BM25 statistics: the number of texts, their total words, and the number of texts with each phrase.
   */
  readonly statistics: readonly Evaluator[];
}

export interface VectorSearch {
  /** The property with the vectors. */
  readonly path: DocumentPath;
  readonly vector: Evaluator;
  /** Evaluates to true if the query demands an exhaustive search. */
  readonly bruteForce: Evaluator;
  readonly options: (frame: Frame) => VectorOptions;
  /** False if the farthest come first, an order that no index can serve. */
  readonly isNearestFirst: (frame: Frame) => boolean;
}

const NOTHING: Evaluator = () => undefined;

/** Whether the expression is a call of a scoring function that ORDER BY supports. */
export function isScore(expression: Expression): expression is CallNode {
  if (expression.kind !== 'call' || expression.isUserDefined) return false;
  const name = expression.name.toUpperCase();
  return isVectorScore(name) || name === '_FULLTEXTSCORE';
}

function isVectorScore(name: string): boolean {
  return name === 'VECTORDISTANCE' || name === '_VECTORSCORE';
}

/**
 * Undefined when the query has another order, or none.
 * @throws DatabaseError `BadRequest` when it orders by a score in a way that cannot be executed.
 */
export function compileRanking(tree: Query, binder: Binder): Ranking | undefined {
  const [item, second] = tree.orderBy ?? [];
  if (item === undefined || tree.isRanked || !isScore(item.expression)) return undefined;
  if (second !== undefined) throw unsupported('ORDER BY a score and another term');
  const [source, joined] = tree.from ?? [];
  const isPlain =
    source?.collection.kind === 'path' && source.collection.path.length === 0 && !source.iterates;
  if (!isPlain || joined !== undefined) throw unsupported('ORDER BY a score over anything but whole items');
  const call = item.expression;
  forEachPart(call, (part) => {
    // Such calls are batched for the expressions of rows, and the score is not one of those.
    if (part.kind === 'call' && part.isUserDefined) throw unsupported('a user-defined function in a score');
  });
  const score = compileExpression(call, binder);
  if (isVectorScore(call.name.toUpperCase())) return compileVector(tree, item, call, score, binder);
  const texts = item.isDescending ? textSearch(call, itemAliases(tree), binder) : undefined;
  return { score, isDescending: () => item.isDescending, vector: undefined, texts };
}

/** Recognizes `_FullTextScore(path, [phrase, …], …)` whose phrases are literals or parameters. */
function textSearch(
  { operands }: CallNode,
  names: ReadonlySet<string>,
  binder: Binder,
): TextSearch | undefined {
  const [text, list, ...statistics] = operands;
  const property = text && pathOf(text, names);
  if (property === undefined || list?.kind !== 'array') return undefined;
  if (![...list.elements, ...statistics].every((each) => isLiteral(each, 'parameters'))) return undefined;
  const phrases = list.elements.map((phrase) => compileExpression(phrase, binder));
  const path = indexedPath([...property, TEXT_WORDS]);
  return {
    words: { kind: 'words', path, property, phrases, isAny: true },
    statistics: statistics.map((each) => compileExpression(each, binder)),
  };
}

function compileVector(
  tree: Query,
  item: OrderItem,
  call: CallNode,
  score: Evaluator,
  binder: Binder,
): Ranking {
  // Only the internal `_VectorScore` takes a direction: plans reverse it for a negative weight.
  if (item.isExplicit && call.name.toUpperCase() === 'VECTORDISTANCE') {
    const message =
      'Specifying a sorting order (ASC or DESC) with VectorDistance function is not supported. ' +
      'ASC and DESC cannot be used: the nearest always come first.';
    throw queryErrors([{ code: 2206, message, location: item.location }]);
  }
  const compile = (operand: Expression | undefined) =>
    operand === undefined ? NOTHING : compileExpression(operand, binder);
  const [first, second, bruteForce, given] = call.operands;
  const names = itemAliases(tree);
  const property = [first, second].find((each) => each !== undefined && pathOf(each, names) !== undefined);
  const path = property && pathOf(property, names);
  const other = property === first ? second : first;
  const evaluateOptions = compile(given);
  const optionsOf = vectorOptionsReader();
  const options = (frame: Frame) => optionsOf(evaluateOptions(frame), embeddingAt(frame.environment, path));
  const isKnown = [other, bruteForce, given].every(
    (each) => each === undefined || isLiteral(each, 'parameters'),
  );
  if (given !== undefined && !isLiteral(given, 'parameters')) {
    throw unsupported('VectorDistance with options that are no constants, in ORDER BY');
  }
  const isNearestHighest = (frame: Frame) => isSimilarity(options(frame).distanceFunction);
  const isDescending = item.isExplicit ? () => item.isDescending : isNearestHighest;
  const isPublic = call.name.toUpperCase() === 'VECTORDISTANCE';
  return {
    score: isPublic ? withMismatches(score, compile(first), compile(second)) : score,
    isDescending,
    vector:
      path === undefined || !isKnown
        ? undefined
        : {
            path,
            vector: compile(other),
            bruteForce: compile(bruteForce),
            options,
            isNearestFirst: (frame) => isDescending(frame) === isNearestHighest(frame),
          },
    texts: undefined,
  };
}

/** Vectors of unequal length have no score. Their item sorts below any number. */
function withMismatches(score: Evaluator, first: Evaluator, second: Evaluator): Evaluator {
  return (frame) => {
    const value = score(frame);
    if (value !== undefined) return value;
    const [a, b] = [readVector(first(frame)), readVector(second(frame))];
    return a?.length && b?.length && a.length !== b.length ? -Number.MAX_VALUE : undefined;
  };
}
