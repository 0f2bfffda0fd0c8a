import { finishInTurns, type Steps } from '../../../base/index.ts';
import type { CooperativeScheduler, Runtime } from '../../../runtime/index.ts';
import { type Doc, isDoc, STEP_BYTES } from '../bson/index.ts';
import { prepareFilters } from '../match/index.ts';
import { commandSteps, type Encoded, HANDSHAKE_BYTES_MAX, readCommand } from './message.ts';

/** Like `readCommand`, but decodes a long message in slices, and prepares its filters. */
export function readCommandInTurns(
  frame: Encoded,
  { scheduler, runtime }: { readonly scheduler: CooperativeScheduler; readonly runtime: Runtime },
): Doc | Promise<Doc> {
  return frame.payload.length <= STEP_BYTES
    ? readCommand(frame)
    : finishInTurns(preparedCommand(frame, runtime), scheduler.begin());
}

function* preparedCommand(frame: Encoded, runtime: Runtime): Steps<Doc> {
  const command = yield* commandSteps(frame);
  // Only a client that has signed in can send more.
  if (frame.payload.length <= HANDSHAKE_BYTES_MAX) return command;
  yield;
  const statements = command.get('updates') ?? command.get('deletes');
  const filters = Array.isArray(statements)
    ? statements.map((one) => (isDoc(one) && one.get('q')) ?? null)
    : ['filter', 'query', 'pipeline'].map((name) => command.get(name) ?? null);
  yield* prepareFilters(filters, { nowMs: runtime.nowMs(), random: () => runtime.random() });
  return command;
}
