/** Tests stored items against a filter, and decodes no more of them than the filter and the caller read. */
import { FieldExtractor, LARGE_TEXT_BYTES, type Steps } from '../../../base/index.ts';
import { ANNOTATION, type Doc, fromItem, fromItemSteps, fromItemText, itemPath } from '../bson/index.ts';
import type { Evaluator } from '../expression/index.ts';
import type { Matcher } from '../match/index.ts';

/** The work of decoding and testing one byte of a row. */
const ROW_BYTE_WORK = 4;
const EXTRACTED_BYTES_MAX = 2 << 20;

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

/** Decodes some top-level fields of stored items. A field's type may depend on all that is inside it. */
export class RowDecoder {
  readonly #fields: TopFields;
  readonly #extractor: FieldExtractor | undefined;

  constructor(fields: TopFields) {
    this.#fields = fields;
    if (fields !== undefined) this.#extractor = new FieldExtractor(storedPathsOf(fields));
  }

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
    return this.#extractor ? fromItem(this.#extractor.read(row), this.#fields) : fromItemText(row.toString());
  }
}

/**
 * Creating a decoder costs a twentieth of a read by `_id`, so all decoders of only `_id` are one shared
 * instance.
 */
let idDecoder: RowDecoder | undefined;

export function decoderOf(fields: TopFields): RowDecoder {
  if (fields?.size !== 1 || !fields.has('_id')) return new RowDecoder(fields);
  idDecoder ??= new RowDecoder(fields);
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
   * `tested` are the fields that the filter reads, `kept` those that the caller reads. If `tested` is
   * undefined, `kept` must include the filter's fields.
   */
  constructor(matcher: Pick<Matcher, 'test'>, tested: TopFields, kept: TopFields) {
    this.#matcher = matcher;
    this.buildsWhole = kept === undefined;
    const isOneStep = tested === undefined || tested.size === 0;
    this.#tested = decoderOf(isOneStep ? kept : tested);
    const isEnough = isOneStep || (kept !== undefined && [...kept].every((field) => tested.has(field)));
    this.#kept = isEnough ? undefined : new RowDecoder(kept);
  }

  /** Passes each matching row to `take`, with a document that has at least the kept fields. */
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
