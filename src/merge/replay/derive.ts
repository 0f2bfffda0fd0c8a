/**
 * Computes an item's visible version from its history, by running its recent updates again.
 *
 * The *merge base* is the winning full write. The updates that it does not include, the *replay steps*, run
 * on it in the order of their *replay turns*: timestamps that are the same in every region. So concurrent
 * updates end as if one server had run them one after another. A step *loses* if the base has changed its
 * paths, its item is gone, or one of its operators fails.
 *
 * An *update run* is repeats of one update that share a step. A *replay checkpoint* is a step that carries
 * its resulting body, so replay can start there. See history.ts.
 */

import { finish, type Steps } from '../../base/index.ts';
import { compareDots, type Dot, sameDot } from '../../causality/index.ts';
import type { Interpreters } from '../../resource/index.ts';
import { marksOf, withdraw } from '../apply-write.ts';
import type { DiscardCause, OnDiscard } from '../discards.ts';
import { dotsOf, type ItemState, mergedBody, visiblePut } from '../item-state.ts';
import type { Incarnation } from '../operation.ts';
import type { StoredPut } from '../register.ts';
import { isLargeBody, rehearsed } from '../rehearsal.ts';
import { latestAcquisition } from '../unique/acquisition.ts';
import { BaseFilter } from './base-filter.ts';
import { replayInputsOf } from './codec.ts';
import { type Tracker, trackerFor } from './elements/tracker.ts';
import { isRevoked, type Stamped, type Step, type UpdateHistory, type UpdateRange } from './history.ts';
import { keptTimestamp } from './idle.ts';
import { type Part, partsOf } from './parts.ts';
import { ReplayedItem } from './replayed-item.ts';
import { updatesIn } from './run-trail.ts';

/** What a replay has found out about its steps. */
export class Findings {
  /** The updates that lose a change, as one range for each step. */
  readonly losers = new Map<Step, UpdateRange & { readonly cause: DiscardCause }>();
  /** See `Tracker.pins`. */
  pins: ReadonlyMap<Step, readonly number[]> | undefined;
  /** What the base had seen. Updates of a run among these writes are overwritten, and not lost. */
  overwritten: Stamped['context'] | undefined;

  /** Takes the findings of a replay of `theirs`, which equal `steps` but may be other objects. */
  adopt(other: Findings, theirs: readonly Step[], steps: readonly Step[]): void {
    const own = new Map(theirs.map((step, at) => [step, steps[at] as Step]));
    for (const [step, loss] of other.losers) this.losers.set(own.get(step) as Step, loss);
    this.pins = other.pins && new Map([...other.pins].map(([step, pins]) => [own.get(step) as Step, pins]));
  }

  lose({ step, updates }: Part, cause: DiscardCause): void {
    this.losers.set(step, { cause, ...spanOf(updates, this.losers.get(step)) });
  }
}

function spanOf(a: UpdateRange, b: UpdateRange = a): UpdateRange {
  return { from: Math.min(a.from, b.from), to: Math.max(a.to, b.to) };
}

/** The state with its visible version. Reports each update that loses, once. */
export function derive(state: ItemState, interpreters: Interpreters, onDiscard?: OnDiscard): ItemState {
  const { history } = state;
  if (history?.isStale !== true) return state;
  const findings = new Findings();
  const visible = replay(history, history.steps, interpreters, findings);
  const steps =
    findings.losers.size === 0
      ? history.steps
      : history.steps.map((step) => report(step, findings, onDiscard));
  return {
    siblings: visible ? [visible] : [],
    tombstones: [],
    history: { ...history, steps, isStale: false },
  };
}

/** Reports the step's new losses, and returns it with a note of them. */
function report(step: Step, { losers, overwritten }: Findings, onDiscard: OnDiscard | undefined): Step {
  const [loss, known] = [losers.get(step), step.reported];
  if (loss === undefined || (known && known.from <= loss.from && loss.to <= known.to)) return step;
  const reported = spanOf(loss, known);
  const isIn = (at: number, range?: UpdateRange) => range !== undefined && range.from <= at && at < range.to;
  for (const [at, dot] of updatesIn(step).entries())
    if (isIn(at, reported) && !isIn(at, known) && !overwritten?.covers(dot)) onDiscard?.(loss.cause, dot);
  return { ...step, reported };
}

/** The register without the writes that these expiries had seen. */
export function expired(register: ItemState, expiries: readonly Stamped[]): ItemState {
  return expiries.reduce(
    (state, { dot, context }) => ({ ...register, ...withdraw(state, (put) => context.covers(put.dot), dot) }),
    register,
  );
}

/** Computes the item after `steps`, a prefix of the history. */
export function replay(
  history: UpdateHistory,
  steps: readonly Step[],
  interpreters: Interpreters,
  findings = new Findings(),
): StoredPut | undefined {
  const expiries = history.expiries.filter((expiry) => !isRevoked(expiry, history.steps));
  const base = visiblePut(expired(history.register, expiries));
  const overwrite = base && history.overwrites.find(({ dot }) => sameDot(dot, base.dot));
  const earlier = overwrite === undefined ? expiries : [...expiries, overwrite];
  const live = steps.filter((step) => !earlier.some(({ context }) => context.covers(step.dot)));
  findings.overwritten = overwrite?.context;
  if (live.length === 0) return base;
  const filter = new BaseFilter(base, overwrite);
  if (!isLargeBody(base?.body) && !live.some((step) => isLargeBody(step.checkpoint ?? step.creation?.body)))
    return finish(replayOn(base, live, filter, interpreters, findings));
  function* large(): Steps<[StoredPut | undefined, Findings, readonly Step[]]> {
    const own = new Findings();
    yield* filter.prepare(live);
    return [yield* replayOn(base, live, filter, interpreters, own), own, live];
  }
  const [put, found, replayed] = rehearsed(replayInputsOf(base, overwrite, live), large());
  findings.adopt(found, replayed, live);
  return put;
}

function* replayOn(
  base: StoredPut | undefined,
  live: readonly Step[],
  filter: BaseFilter,
  interpreters: Interpreters,
  findings: Findings,
): Steps<StoredPut | undefined> {
  const parts = partsOf(live, filter);
  for (const part of parts) if (part.isLost) findings.lose(part, 'fullWrite');
  const last = parts.at(-1) as Part;
  const result = yield* run(base, parts, interpreters, findings);
  if (result === undefined) return undefined;
  const { dot, step } = last;
  const time = Math.max(last.turn, base?.time ?? 0);
  const { text, ttl } = yield* result.item.finish();
  const links = yield* result.item.links();
  const { isIdle } = step.program;
  // Only the last dot goes into the etag, because regions have folded different numbers of earlier steps.
  const body = yield* mergedBody(text, links, [dot], time, isIdle && keptTimestamp(base, parts));
  const merged = latestDots([...(base ? dotsOf(base) : []), ...live.map((one) => one.dot)]);
  const patch = { base: dot, context: undefined, merged };
  const put = { dot, time, incarnation: result.incarnation, priority: undefined, ttl, body, patch };
  const acquisition = latestAcquisition(base === undefined ? live : [base, ...live]);
  return Object.assign(put, marksOf({ isUnindexed: step.isUnindexed || undefined, isIdle, acquisition }));
}

function* run(
  base: StoredPut | undefined,
  parts: readonly Part[],
  interpreters: Interpreters,
  findings: Findings,
): Steps<{ readonly item: ReplayedItem; readonly incarnation: Incarnation } | undefined> {
  const startFrom = (body: Uint8Array, { incarnation }: Pick<Step, 'incarnation'>) => ({
    item: new ReplayedItem(body, interpreters),
    incarnation,
  });
  let result = base && startFrom(base.body, base);
  const elements = trackerFor(parts, base?.incarnation);
  findings.pins = elements?.pins;
  // A tracker must also see the steps that a checkpoint's body includes.
  const start = elements ? 0 : parts.findLastIndex(({ step }) => step.checkpoint !== undefined);
  for (const part of start > 0 ? parts.slice(start) : parts) {
    const { step } = part;
    const body = step.checkpoint ?? (result === undefined ? step.creation?.body : undefined);
    const onLoss = (): void => {
      if (body === undefined) findings.lose(part, result ? 'operatorFailed' : 'delete');
    };
    const isOtherItem = part.base === 'seen' && step.incarnation !== result?.incarnation;
    elements?.begin(part, isOtherItem ? 'alike' : part.base, onLoss);
    if (result === undefined) onLoss();
    else if (elements || body === undefined) yield* runPart(result.item, part, elements, onLoss);
    if (body === undefined) continue;
    result = startFrom(body, step);
    yield* result.item.run({ language: step.program.language, instructions: [] });
  }
  return result;
}

/** An update fails whole, as on one server, unless it is part of a transaction whose other parts stay. */
function* runPart(
  item: ReplayedItem,
  part: Part,
  elements: Tracker | undefined,
  onLoss: () => void,
): Steps<void> {
  const { language, version, isTransactional } = part.step.program;
  const { instructions: all, isDisplaced } = part;
  const onSkip = isTransactional ? onLoss : undefined;
  const options = { elements, removesAbsent: version !== undefined, onSkip, isDisplaced };
  for (const instructions of isTransactional && all.length > 1 ? all.map((one) => [one]) : [all]) {
    const hasSucceeded = yield* item.run({ language, instructions }, options);
    elements?.end(instructions, hasSucceeded);
    if (!hasSucceeded) onLoss();
  }
}

function latestDots(dots: readonly Dot[]): Dot[] {
  const latest = new Map<number, Dot>();
  for (const dot of dots) if (dot.n > (latest.get(dot.origin)?.n ?? 0)) latest.set(dot.origin, dot);
  return [...latest.values()].sort(compareDots);
}
