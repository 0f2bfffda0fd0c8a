/** Logs the updates that change nothing in this region; see merge/replay/idle.ts. */
import { idlePartOf, mayKeepVersion, rewriteOf } from '../../merge/index.ts';
import type { UpdateProgram } from '../../resource/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { StatementRecord } from '../codec/retry-record.ts';
import { correctionIntent } from './correction-intent.ts';
import type { Guard } from './intent.ts';
import type { Transaction } from './transaction.ts';

/**
 * Does nothing unless another region can write. In a client's transaction, the update has read a snapshot and
 * holds no lock. It counts as run before the writes since then, so it omits what they have overwritten.
 */
export function logIdleUpdate(
  transaction: Transaction,
  key: ItemKey,
  given: UpdateProgram,
  { guard, searchedKey }: { readonly guard?: Guard | undefined; readonly searchedKey?: string | undefined },
  statement: StatementRecord | undefined,
): void {
  const visible = transaction.get(key);
  if (visible === undefined || !logsIdleUpdates(transaction, key)) return;
  const isStaged = guard === 'transaction' || transaction.isExplicit;
  const program = isStaged ? idlePartOf(given, visible, transaction.replay.interpreters) : given;
  if (program.instructions.length === 0) return;
  const intent = correctionIntent(visible, rewriteOf(visible));
  const body = keepsVersion(transaction, key) ? Buffer.from(visible.body) : undefined;
  Object.assign(intent, { guard, update: { program, uniqueKey: searchedKey } });
  transaction.write(key, Object.assign(intent, body && { render: () => body, isIdle: true }), statement);
}

/** An item with steps shows that another region replays, even if this region has not yet learned of that. */
export function logsIdleUpdates(transaction: Transaction, key: ItemKey): boolean {
  if (transaction.replay.isOn()) return true;
  return (transaction.peek(key).before?.state.history?.steps.length ?? 0) > 0;
}

function keepsVersion(transaction: Transaction, key: ItemKey): boolean {
  const { before, intent } = transaction.peek(key);
  if (intent !== undefined) return intent.isIdle === true;
  return before !== undefined && mayKeepVersion(before.state);
}
