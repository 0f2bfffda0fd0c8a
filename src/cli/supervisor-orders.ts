/**
 * What `start()` asks of its server through the pipe between them. No management route offers the reset of an
 * account, because it brings back keys and roles that were revoked.
 */
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import type { RunningServer } from '../server/index.ts';
import { messageOf, type Terminal } from './terminal.ts';

export const RESET_ORDER = 'reset-account';

/** Answers each order with one line, until the pipe closes. */
export async function obey(supervisor: Readable, server: RunningServer, terminal: Terminal): Promise<void> {
  for await (const order of createInterface(supervisor)) {
    if (order !== RESET_ORDER) continue;
    const outcome = await server.resetAccount().catch((error: unknown) => ({ problem: messageOf(error) }));
    terminal.out(JSON.stringify({ event: 'reset', ...outcome }));
  }
}
