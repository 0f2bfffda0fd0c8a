import { childOf, isJsonObject, type Json, mapChildren, type Steps } from '../../base/index.ts';
import { emptyObject } from '../../scan/index.ts';
import type { Binder, Evaluator, Frame } from '../binder/binder.ts';
import { pathOf } from '../binder/document-path.ts';
import { ITEM_SLOT } from '../binder/frame-layout.ts';
import type { Expression, Query, SelectItem, Selection } from '../syntax/syntax.ts';
import { duplicateName } from '../syntax/syntax-error.ts';
import { expressionSteps } from './evaluate.ts';
import { checkRowLength } from './long-values.ts';
import { rowText } from './row-text.ts';

/** Computes the output row from a frame. An undefined result means that the row is omitted. */
export interface Projection {
  /** Whether each row is the item's stored text, which then need not be parsed. */
  readonly isWholeItem: boolean;
  /** The row as JSON text. `itemText` is the item's stored text, if there is an item. */
  readonly project: (frame: Frame, itemText: Buffer | undefined) => Buffer | string | undefined;
  readonly value: Evaluator;
}

/**
 * `starSlot` holds what `*` gives.
 * @throws DatabaseError `BadRequest` as `compileExpression`, and for two outputs of one name.
 */
export function* projectionSteps(
  selection: Selection,
  itemNames: ReadonlySet<string>,
  starSlot: number,
  binder: Binder,
): Steps<Projection> {
  if (selection.kind === 'list') return yield* listSteps(selection.items, itemNames, binder);
  const { touched } = binder;
  const value: Evaluator =
    selection.kind === 'star'
      ? (frame) => frame.slots[starSlot]
      : yield* expressionSteps(selection.expression, binder);
  const isWholeItem =
    selection.kind === 'star' ? starSlot === ITEM_SLOT : isItem(selection.expression, itemNames);
  if (isWholeItem) binder.selectItem(touched);
  const site = binder.layout.newSite();
  if (!isWholeItem) return { isWholeItem, value, project: writerOf(value, site) };
  return {
    isWholeItem,
    value,
    project: (frame, itemText) => itemText ?? rowText(value(frame), site, frame),
  };
}

/** Returns a function that serializes the evaluator's value. `site`: see `rowText`. */
function writerOf(evaluate: Evaluator, site: number): OutputMember['write'] {
  return (frame) => rowText(evaluate(frame), site, frame);
}

/** Whether these are the outputs of a query whose rows a client merges into one order. */
export function isOrderedRow(names: readonly string[]): boolean {
  return names.length === 3 && names.join() === '_rid,orderByItems,payload';
}

/**
 * Serializes `orderByItems` with arrays and objects emptied, because the server sorts all arrays as equal,
 * and all objects. The .NET client would otherwise order them, and lose rows when it resumes.
 */
function sortValuesWriter(evaluate: Evaluator, site: number): OutputMember['write'] {
  const emptied = (value: Json): Json => (Array.isArray(value) ? [] : isJsonObject(value) ? {} : value);
  const isNested = (term: Json) => typeof childOf(term, 'item') === 'object';
  return (frame) => {
    const terms = evaluate(frame);
    const hasNested = Array.isArray(terms) && terms.some(isNested);
    return rowText(hasNested ? terms.map((term) => mapChildren(term, emptied)) : terms, site, frame);
  };
}

function isItem(expression: Expression, aliases: ReadonlySet<string>): boolean {
  return pathOf(expression, aliases)?.length === 0;
}

interface OutputMember {
  readonly name: string;
  /** The quoted name and its colon. */
  readonly key: string;
  readonly evaluate: Evaluator;
  readonly write: (frame: Frame) => string | undefined;
  readonly isItem: boolean;
}

function* listSteps(
  items: readonly SelectItem[],
  itemNames: ReadonlySet<string>,
  binder: Binder,
): Steps<Projection> {
  binder.checkGrouped(items);
  const names = outputNames(items);
  const members: OutputMember[] = [];
  const site = binder.layout.newSite();
  for (const [index, { expression }] of items.entries()) {
    const { touched } = binder;
    const evaluate = yield* expressionSteps(expression, binder);
    members.push({
      name: names[index] ?? '',
      key: `${JSON.stringify(names[index])}:`,
      evaluate,
      write: (index === 1 && isOrderedRow(names) ? sortValuesWriter : writerOf)(evaluate, site),
      isItem: isItem(expression, itemNames),
    });
    if (members.at(-1)?.isItem === true) binder.selectItem(touched);
    if (binder.steps.isDue()) yield;
  }
  // A client cannot merge a sorted row without its payload.
  const required = isOrderedRow(names) ? members.at(-1)?.write : undefined;
  const project: Projection['project'] = (frame, itemText) => {
    let text = '{';
    for (const { key, write, isItem } of members) {
      // Reuse the item's stored text instead of serializing the item again.
      const value = isItem && itemText !== undefined ? itemText.toString('utf8') : write(frame);
      if (value === undefined && write === required) return undefined;
      if (value === undefined) continue;
      text += (text === '{' ? key : `,${key}`) + value;
      checkRowLength(text.length);
    }
    return `${text}}`;
  };
  const value: Evaluator = (frame) => {
    const object = emptyObject();
    for (const { name, evaluate } of members) {
      const member = evaluate(frame);
      if (member !== undefined) object[name] = member;
    }
    return object;
  };
  return { isWholeItem: false, project, value };
}

/** Alias, else the last member of the path, else `$1`, `$2` … by position among those without a name. */
export function outputNames(items: readonly SelectItem[]): string[] {
  const taken = new Set<string>();
  let unnamed = 0;
  return items.map(({ expression, alias, nameLocation }) => {
    const name = alias ?? impliedName(expression) ?? `$${++unnamed}`;
    if (taken.has(name)) throw duplicateName(name, nameLocation);
    taken.add(name);
    return name;
  });
}

/** `c[@name]` gives its column no name. */
export function impliedName(expression: Expression): string | undefined {
  if (expression.kind === 'member') return expression.parameter === undefined ? expression.name : undefined;
  return expression.kind === 'name' ? expression.name : undefined;
}

/** A row of the query as one expression; undefined for `SELECT *`. */
export function selectedRow({ selection }: Query): Expression | undefined {
  if (selection.kind !== 'list') return selection.kind === 'value' ? selection.expression : undefined;
  const names = outputNames(selection.items);
  const members = selection.items.map(({ expression }, at) => ({ name: names[at] ?? '', value: expression }));
  return { kind: 'object', members, span: { start: 0, end: 0 } };
}
