/**
 * Sets properties of stored elements. A new value may be computed from old ones, as in an increment. If
 * another request changes the element first, the step computes the value again from the current item.
 */
import type { JsonObject } from '../../../base/index.ts';
import { fail } from '../errors.ts';
import { type Assignment, type Edit, elementOf } from '../graph/edits.ts';
import type { StaleElement } from '../graph/graph-writer.ts';
import { changedAfterRead, WriteConflict } from '../graph/read-set.ts';
import { type Argument, RECORDING, uses, WRITING } from '../language/syntax.ts';
import { Element, plainValue } from '../language/values.ts';
import { LIMITS } from '../limits.ts';
import type { Batch, Frame, PerTraverser, Run } from '../traversal/flow.ts';

export interface Update {
  /** Each stage sees the assignments of the stages before it. All reach an element in one write. */
  readonly stages: readonly PerTraverser<Assignment[]>[];
  /** Whether the stages may be evaluated more than once; see `isSelfContained`. */
  readonly isRepeatable: boolean;
  /** The whole input of the step. */
  readonly input: Batch;
}

/**
 * Whether arguments can be evaluated again or on an unwritten draft of an element. They must not write, add
 * to a side effect, or search an index by properties, because the index lacks the draft's values.
 */
export function isSelfContained(args: readonly Argument[]): boolean {
  const searches = uses(args, /^has$/) && uses(args, /^(V|(out|in|both|to)?E)$/);
  return !searches && !uses(args, WRITING) && !uses(args, RECORDING);
}

export function conflictOf({ element, current }: StaleElement): WriteConflict {
  if (current !== undefined) return changedAfterRead(element);
  return new WriteConflict('NotFound', `The element '${element.id}' was dropped.`, element.key);
}

/**
 * Refuses to set an id, label or partition key on a stored element. It first drops the elements of `input`
 * that this request created: left without their key, they would block a corrected upsert.
 */
async function refuseLateKey({ writer }: Run, input: Batch, name: string): Promise<never> {
  const elements = input.map(({ value }) => value).filter((value) => value instanceof Element);
  await writer.dropElements(elements.filter(({ isCreated }) => isCreated));
  return fail('runtime', `The property '${name}' is read-only. Set it directly after addV() or addE().`);
}

async function evaluate({ stages, input }: Update, batch: Batch, frame: Frame): Promise<Edit[]> {
  const { writer, graph, budget } = frame.run;
  const keyNames = ['id', 'label', ...graph.layout.keyNames];
  const edits: Edit[] = [];
  const stored = new Map<Element, JsonObject>();
  let lateKey: Assignment | undefined;
  for (const stage of stages) {
    for (const [at, assignments] of (await stage(batch, frame)).entries()) {
      const owner = batch[at]?.value ?? null;
      if (owner instanceof Element)
        lateKey ??= assignments.find(
          ({ name, value }) => keyNames.includes(name) && owner.item[name] !== plainValue(value),
        );
      const edit = writer.editor.setProperties(owner, assignments);
      edits.push(edit);
      if (lateKey || stage === stages.at(-1)) continue;
      // The later stages read a draft of the item.
      const { element } = edit;
      if (!stored.has(element)) {
        stored.set(element, element.item);
        element.item = structuredClone(element.item);
        budget.addWork(element.bytes);
      }
      edit.apply(element.item);
    }
    if (lateKey) break;
  }
  for (const [element, item] of stored) element.item = item;
  return lateKey ? refuseLateKey(frame.run, input, lateKey.name) : edits;
}

/** @throws WriteConflict if an element no longer agrees with what the earlier steps read of it. */
export async function applyUpdate(update: Update, batch: Batch, frame: Frame): Promise<void> {
  const { writer, locks, graph } = frame.run;
  const { reads, path } = graph;
  const elements = batch.map(({ value }) => elementOf(value));
  const earlierReads = new Map(elements.map((element) => [element, reads.namesOf(element)]));
  /**
   * Evaluates and writes the update. Returns the traversers whose element was stale, to be evaluated again.
   */
  const attempt = async (pending: Batch, mayRepeat: boolean): Promise<Batch> => {
    const edits = await evaluate(update, pending, frame);
    const refreshed = new Set<Element>();
    for (const stale of await writer.update(edits)) {
      const { element, current } = stale;
      if (!mayRepeat || !current || !reads.holds(element, current, earlierReads.get(element)))
        throw conflictOf(stale);
      element.item = current;
      refreshed.add(element);
    }
    // Remove from the read set what only this step read and then overwrote: no later write depends on it.
    for (const { element, names } of update.isRepeatable ? edits : [])
      for (const name of names) if (!earlierReads.get(element)?.includes(name)) reads.forget(element, name);
    return pending.filter(({ value }) => refreshed.has(elementOf(value)));
  };
  let pending = await attempt(batch, update.isRepeatable);
  if (pending.length === 0) return;
  const keys = pending.map(({ value }) => elementOf(value).key);
  await locks.hold({ purpose: 'repeat step', path, keys }, async () => {
    for (let attempts = 2; pending.length > 0; attempts++)
      pending = await attempt(pending, attempts < LIMITS.attempts);
  });
}
