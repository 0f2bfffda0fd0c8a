/**
 * A write is decided in one synchronous step. If the expressions of its filter, update or validator take
 * long, or its document is large, the step writes nothing, and is repeated once that work is done.
 */
import { type KeyedQueue, LARGE_TEXT_BYTES, WORK_PER_UNIT } from '../../../base/index.ts';
import { type Doc, fromItemSteps, fromItemText } from '../bson/index.ts';
import { Deferred, deferrable, type Evaluator, type Journal, SLICE_WORK } from '../expression/index.ts';
import type { RowDecoder } from '../query/row-matcher.ts';

/**
 * A write that has lost to another may work this much longer without yielding, so that it does not starve.
 */
const GROWTH = 4;
/** Below this size, only expressions can defer a write. */
const QUEUED_BYTES_MIN = 32 << 10;
const WORK_MAX = 512 * WORK_PER_UNIT;

interface Options {
  readonly evaluator: Evaluator;
  readonly decoder?: RowDecoder | undefined;
  /** Where the writers of one large document wait, since they would invalidate each other's work. */
  readonly line?: () => readonly [queue: KeyedQueue, key: string];
}

/** The work done so far on one version of the document. */
interface Progress {
  readonly body: Buffer | undefined;
  readonly journal: Journal;
  document: Doc | undefined;
}

function decoded(progress: Progress, decoder: RowDecoder | undefined): Doc | undefined {
  const { body } = progress;
  if (body === undefined) return undefined;
  if (decoder?.isSlow(body) ?? body.length >= LARGE_TEXT_BYTES)
    return deferrable('decoding', decoder?.steps(body) ?? fromItemSteps(body));
  progress.document ??= decoder?.decode(body) ?? fromItemText(body.toString());
  return progress.document;
}

/** Runs `write`, which calls the given function on the stored item, until no work is deferred. */
export function decidedInSlices<T, Result>(
  { evaluator, decoder, line }: Options,
  decide: (current: Doc | undefined) => T,
  write: (decide: (body: Buffer | undefined) => T) => Promise<Result>,
): Promise<Result> {
  // Both are kept: a write to another process's shard always begins by assuming that there is no document.
  let absent: Progress | undefined;
  let stored: Progress | undefined;
  let seen: Buffer | undefined;
  let workMax = SLICE_WORK;
  const step = (progress: Progress): T => decide(decoded(progress, decoder));
  const attempt = (body: Buffer | undefined): T => {
    seen = body;
    if (body === undefined) absent ??= { body, journal: [], document: undefined };
    else if (stored?.body?.equals(body) !== true) {
      if (stored?.journal.length) workMax = Math.min(WORK_MAX, GROWTH * workMax);
      stored = { body, journal: [], document: undefined };
    }
    const progress = (body === undefined ? absent : stored) as Progress;
    return evaluator.attempt(step, progress, progress.journal, workMax);
  };
  const repeat = async (error: unknown): Promise<Result> => {
    if (!(error instanceof Deferred)) throw error;
    await finishAll(error, () => attempt(seen));
    return write(attempt).catch(repeat);
  };
  return write(attempt).catch((error: unknown) => {
    if (!(error instanceof Deferred) || line === undefined || (seen?.length ?? 0) < QUEUED_BYTES_MIN)
      return repeat(error);
    const [queue, key] = line();
    if (!queue.isBusy(key)) return queue.take(key, () => repeat(error));
    stored = undefined;
    seen = undefined;
    return queue.take(key, () => write(attempt).catch(repeat));
  });
}

/** Does all work that `attempt` defers. Its other errors count only if the write meets them too. */
async function finishAll(first: Deferred, attempt: () => unknown): Promise<void> {
  for (let error: unknown = first; error instanceof Deferred;) {
    await error.finish();
    try {
      attempt();
      return;
    } catch (next) {
      error = next;
    }
  }
}

/** The result of a step; undefined if its expressions take about as long as a commit of its own would. */
export function ifQuick<Input, T>(
  evaluator: Evaluator,
  step: (input: Input) => T,
  input: Input,
): T | undefined {
  try {
    return evaluator.attempt(step, input, [], WORK_PER_UNIT);
  } catch (error) {
    if (error instanceof Deferred) return undefined;
    throw error;
  }
}
