import type { CLIENT_OPTIONS, Values } from '../config/index.ts';
import { demandManagement, findManagement, ManagementError, targetOf } from './management-client.ts';
import { refuse, type Terminal } from './terminal.ts';

/** A request to the management listener. `tell` formats its response as lines for the user. */
export interface Order {
  readonly method: string;
  readonly path: string;
  readonly body?: unknown;
  tell(answer: unknown): string[];
}

type Client = Values<typeof CLIENT_OPTIONS> & { readonly endpoint?: string | undefined };

/** Sends the request and prints the result. Returns the exit code: 1 if it is refused or unanswered. */
export async function carryOut(order: Order, client: Client, terminal: Terminal): Promise<number> {
  try {
    const { endpoint, key } = client;
    const target = endpoint === undefined ? targetOf(client) : { base: await findManagement(endpoint), key };
    const answer = await demandManagement(target, order.method, order.path, order.body);
    if (client.json) terminal.out(JSON.stringify(answer ?? {}));
    else for (const line of order.tell(answer)) terminal.out(line);
    return 0;
  } catch (error) {
    if (!(error instanceof ManagementError)) throw error;
    refuse(terminal, client.json, [error.message]);
    return 1;
  }
}
