/**
 * A connection runs one command at a time, and a driver reuses it at once after a write with `w: 0`. So such
 * writes wait for their home here, and hold up only the later commands on their own collection.
 */
import { namedPath, writtenPath } from '../catalog/written-path.ts';
import type { Reply, Request } from '../nodes/relayed-command.ts';

/** Beyond this, the connection waits. */
const BYTES_MAX = 1 << 20;

export class UnacknowledgedWrites {
  /** By collection, the end of its last write. */
  readonly #tails = new Map<string, Promise<Reply>>();
  #bytes = 0;

  /** Calls `run` in the command's turn. Returns undefined if the connection need not wait for it. */
  schedule(request: Request, wantsReply: boolean, run: () => Promise<Reply>): Promise<Reply> | undefined {
    if (wantsReply && this.#tails.size === 0) return run();
    const { services, command, payload } = request;
    const path = writtenPath(command);
    const name = JSON.stringify(path ?? namedPath(command) ?? null);
    const running = this.#tails.get(name)?.then(run, run) ?? run();
    const isForwarded = path !== undefined && services.forwarder?.isNeeded({ path }) === true;
    if (wantsReply || !isForwarded || this.#bytes > BYTES_MAX) return running;
    this.#tails.set(name, running);
    this.#bytes += payload.length;
    const end = (): void => {
      this.#bytes -= payload.length;
      if (this.#tails.get(name) === running) this.#tails.delete(name);
    };
    running.then(end, end);
    return undefined;
  }
}
