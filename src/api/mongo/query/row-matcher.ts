/** Tests stored items against a filter, and decodes no more of them than the filter and the caller read. */
import {
  FieldExtractor,
  type Json,
  type JsonObject,
  LARGE_TEXT_BYTES,
  MemberCursor,
  type Steps,
} from '../../../base/index.ts';
import { ITEM_BYTES_MAX, systemTailOf } from '../../../resource/index.ts';
import {
  ANNOTATION,
  type Doc,
  fromItem,
  fromItemSteps,
  fromItemText,
  itemIdOf,
  itemPath,
} from '../bson/index.ts';
import type { Evaluator } from '../expression/index.ts';
import type { Matcher } from '../match/index.ts';
import { type Members, membersOf, partialValueAt } from './partial-values.ts';

/** The work of decoding and testing one byte of a row. */
const ROW_BYTE_WORK = 4;
const EXTRACTED_BYTES_MAX = 2 << 20;

const ID_MEMBERS = new Set(['id', '_id', `_id${ANNOTATION}`]);

/** Dotted paths; undefined for the whole document. */
export type Paths = ReadonlySet<string> | undefined;
/** Top-level fields; undefined for all. */
export type TopFields = ReadonlySet<string> | undefined;

/** The top-level fields in which dotted paths begin. */
export function topFieldsOf(paths: Iterable<string>): Set<string> {
  const fields = new Set<string>();
  for (const path of paths) fields.add(path.includes('.') ? path.slice(0, path.indexOf('.')) : path);
  return fields;
}

/** The members of a stored item that hold these top-level fields. */
export function storedPathsOf(fields: ReadonlySet<string>): string[][] {
  // An item that the NoSQL API wrote takes its `_id` from `id`, and its field names are not escaped.
  const names = new Set(fields.has('_id') ? ['id'] : []);
  for (const field of fields)
    for (const name of [field, ...itemPath([field])]) names.add(name).add(name + ANNOTATION);
  return Array.from(names, (name) => [name]);
}

/**
 * Decodes stored items as far as some dotted paths need. Each path has its value in the result. An object on
 * the way may lack other members, but an array has all of its elements.
 */
export class RowDecoder {
  readonly #paths: Paths;
  readonly #fields: TopFields;
  readonly #extractor: FieldExtractor | undefined;
  /** Built for the first long value, which most queries never meet. */
  #members: Members | undefined;

  constructor(paths: Paths) {
    this.#paths = paths;
    this.#fields = paths && topFieldsOf(paths);
    if (this.#fields === undefined) return;
    // The extractor takes a field whole, because its type may depend on all that is inside it.
    this.#extractor = new FieldExtractor(storedPathsOf(this.#fields), {
      keepsOrder: true,
      readLong: this.#readLong,
    });
  }

  readonly #readLong = (name: string, text: Buffer, from: number): Json | undefined => {
    this.#members ??= membersOf(this.#paths ?? new Set());
    const below = this.#members.find((member) => member.name === name)?.below;
    return below && partialValueAt(text, from, below);
  };

  /** Announces the rows that `decode` will get next. */
  expect(rows: readonly Buffer[]): void {
    this.#extractor?.expect(rows);
  }

  /** `decode` for a large row. */
  steps(row: Buffer): Steps<Doc> {
    return fromItemSteps(row, this.#fields, this.#fields && new Set(storedPathsOf(this.#fields).flat()));
  }

  /** Whether `decode` may take long. The extractor finds a few scalars at the speed of a search. */
  isSlow(row: Buffer): boolean {
    const fields = this.#fields;
    if (fields === undefined) return row.length >= LARGE_TEXT_BYTES;
    return row.length >= EXTRACTED_BYTES_MAX && fields.size > Number(fields.has('_id'));
  }

  decode(row: Buffer): Doc {
    const fields = this.#fields;
    if (this.#extractor === undefined) return fromItemText(row.toString());
    const isHuge = row.length > ITEM_BYTES_MAX && systemTailOf(row) > ITEM_BYTES_MAX;
    return (isHuge && isOnlyId(fields) && leadingId(row)) || fromItem(this.#extractor.read(row), fields);
  }
}

const isOnlyId = (paths: Paths): boolean => paths?.size === 1 && paths.has('_id');

/**
 * A document with only the `_id`, if the item begins with it. The item must be too large for the NoSQL API,
 * whose clients may repeat a name further on.
 */
function leadingId(row: Buffer): Doc | undefined {
  const head: JsonObject = {};
  const cursor = new MemberCursor(row);
  while (cursor.next() && ID_MEMBERS.has(cursor.name())) head[cursor.name()] = cursor.value();
  if (head._id === undefined) return undefined;
  const document = fromItem(head);
  // After a merge, the annotation of `_id` may lie elsewhere.
  return itemIdOf(document.get('_id') ?? null) === head.id ? document : undefined;
}

/**
 * Creating a decoder costs a twentieth of a read by `_id`, so all decoders of only `_id` are one shared
 * instance.
 */
let idDecoder: RowDecoder | undefined;

export function decoderOf(paths: Paths): RowDecoder {
  if (!isOnlyId(paths)) return new RowDecoder(paths);
  idDecoder ??= new RowDecoder(paths);
  return idDecoder;
}

export class RowMatcher {
  /** Whether it decodes all fields of a match. */
  readonly buildsWhole: boolean;
  readonly #matcher: Pick<Matcher, 'test'>;
  readonly #tested: RowDecoder;
  /** Undefined if the tested document has all that the caller reads. */
  readonly #kept: RowDecoder | undefined;

  /**
   * `tested` are the paths that the filter reads, `kept` those that the caller reads. If `tested` is
   * undefined, `kept` must include the filter's paths.
   */
  constructor(matcher: Pick<Matcher, 'test'>, tested: Paths, kept: Paths) {
    this.#matcher = matcher;
    this.buildsWhole = kept === undefined;
    if (tested === undefined || tested.size === 0) this.#tested = decoderOf(kept);
    else if (kept !== undefined && topFieldsOf(kept).isSubsetOf(topFieldsOf(tested)))
      this.#tested = decoderOf(new Set([...tested, ...kept]));
    else {
      this.#tested = decoderOf(tested);
      this.#kept = new RowDecoder(kept);
    }
  }

  /** Passes each matching row to `take`, with a document that has at least the kept paths. */
  match(rows: readonly Buffer[], take: (document: Doc, row: Buffer) => void): void {
    this.#tested.expect(rows);
    for (const row of rows) {
      const document = this.#tested.decode(row);
      if (this.#matcher.test(document)) take(this.#kept?.decode(row) ?? document, row);
    }
    // A shared decoder must not keep the rows in memory.
    this.#tested.expect([]);
  }

  /** Like `match`, for a filter whose tests may have to yield. */
  async matchSlowly(
    rows: readonly Buffer[],
    evaluator: Evaluator,
    take: (document: Doc, row: Buffer) => void,
  ): Promise<void> {
    if (this.#tested !== idDecoder) this.#tested.expect(rows.filter((row) => !this.#tested.isSlow(row)));
    const { budget } = evaluator;
    for (const row of rows) {
      const document = this.#tested.isSlow(row)
        ? await budget.finish(this.#tested.steps(row))
        : this.#tested.decode(row);
      budget.add(ROW_BYTE_WORK * row.length);
      const isMatch = evaluator.run(this.#matcher.test, document);
      if (isMatch === true || (isMatch !== false && (await isMatch))) {
        const kept = this.#kept?.isSlow(row)
          ? await budget.finish(this.#kept.steps(row))
          : this.#kept?.decode(row);
        take(kept ?? document, row);
      }
    }
  }
}
