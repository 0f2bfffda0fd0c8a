/**
 * Expands a transaction into its individual writes, in statement order, for change streams.
 *
 * A log entry has one *change* for each item, with the item's final state. If a transaction wrote an item
 * more than once, the entry also records each write as a *transaction step*. A `ToldStep` is a step as a
 * change stream reports it: with its body, and linked to the step before it. `assigned` has the paths that a
 * patch set.
 */
import type { Entry } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { WriteStep } from '../codec/joint-record.ts';

export interface ToldStep {
  readonly key: ItemKey;
  readonly kind: 'create' | 'replace' | 'delete';
  readonly isPatch: boolean;
  readonly assigned: WriteStep['assigned'];
  readonly body: Uint8Array | undefined;
  /** The item's previous step. Undefined for its first step, which replaces the version before the entry. */
  readonly earlier: ToldStep | undefined;
  readonly isLast: boolean;
}

/** The steps of an entry; empty if it records none, in which case its changes are reported. */
export function stepsOf({ changes, joint }: Entry): ToldStep[] {
  const steps = joint?.steps ?? [];
  if (steps.length === 0) return [];
  const bodies = new Map(
    changes.flatMap(({ itemKey, operation }) =>
      operation.kind === 'put' ? [[itemKey, operation.body]] : [],
    ),
  );
  const last = new Map(steps.map((step) => [step.itemKey, step]));
  const latest = new Map<ItemKey, ToldStep>();
  return steps.map((step) => {
    const { itemKey: key, kind } = step;
    const isLast = last.get(key) === step;
    const told: ToldStep = {
      key,
      kind: kind === 'patch' ? 'replace' : kind,
      isPatch: kind === 'patch',
      assigned: step.assigned,
      body: kind === 'delete' ? undefined : isLast ? bodies.get(key) : step.body,
      earlier: latest.get(key),
      isLast,
    };
    latest.set(key, told);
    return told;
  });
}
