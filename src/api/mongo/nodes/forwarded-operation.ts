/** A command that another region runs, as `currentOp` and `killOp` see it in its client's region. */
import type { Destination } from '../../../engine/index.ts';
import { sleep } from '../../../runtime/index.ts';
import { doc } from '../bson/index.ts';
import { toMongoError } from '../error-reply.ts';
import { interrupted } from '../interruption.ts';
import { Operation } from '../operation.ts';
import { payloadOf, type Request, vouchedFor } from './relayed-command.ts';

/** A `killOp` may overtake its command, which can wait for replication before it begins. */
const KILL_REPEAT_MS = 100;

/**
 * Lists the command until `send` has its answer, which alone tells whether a killed command has taken effect.
 * `send` gives the other region the `opid`, and calls `onSend` before each attempt.
 */
export async function whileForwarded<A>(
  { services, client, command }: Request,
  isWrite: boolean,
  send: (opid: number, onSend: (to: Destination) => void) => Promise<A>,
): Promise<A> {
  const { activity, forwarder, runtime, engine } = services;
  const operation = new Operation(services, client, command);
  const { interruption } = operation;
  const opid = activity.list(operation, isWrite);
  let destination: Destination | undefined;
  const answering = send(opid, (to) => {
    if (interruption.isRequested) throw interrupted();
    destination = to;
  }).finally(() => activity.running.delete(opid));
  const kill = async (): Promise<void> => {
    const payload = payloadOf(doc({ killOp: 1, op: opid, $db: 'admin' }));
    // This region has checked the rights of the client that has sent the `killOp`.
    const killer = { id: 0, host: '', peer: '', key: { key: '', isReadOnly: false } };
    const message = {
      payload,
      client: { region: engine.region, ...vouchedFor({ services, client: killer }) },
    };
    for (; activity.running.has(opid); await sleep(runtime, KILL_REPEAT_MS))
      if (destination !== undefined) await forwarder?.continueAt(destination, 'mongo', message);
  };
  return interruption.race(answering).catch(() => {
    kill().catch((error: unknown) => toMongoError(error, services));
    return answering;
  });
}
