/**
 * Holds `cassandra-driver` at the point where a closed connection ends its process: it has reconnected on a timer,
 * has registered for events, and reads the system tables a second time.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished } from 'vitest';

const PROGRAM = fileURLToPath(new URL('cassandra-reconnector.mjs', import.meta.url));
const REGISTER = 0x0b;

/** A relay that passes on how the server closes a connection: by a reset or not. */
async function startRelay(contactPoint: string) {
  const [host, port] = contactPoint.split(':');
  const state = { clients: new Set(), refusalsLeft: 0, isArmed: false, held: undefined };
  const relay = createServer(async (client) => {
    state.clients.add(client.on('error', () => undefined));
    const first = await new Promise((resolve) => client.once('data', resolve));
    if (state.refusalsLeft > 0) {
      // Only the control connection begins with a newer protocol version.
      if (first[0] !== 4) state.refusalsLeft--;
      if (state.refusalsLeft > 0) return client.resetAndDestroy();
    }
    const upstream = connect({ host, port: Number(port) });
    upstream.on('error', () => client.destroyed || client.resetAndDestroy()).pipe(client);
    upstream.write(first);
    let isHolding = false;
    const frames = [];
    const release = () => {
      isHolding = false;
      upstream.write(Buffer.concat(frames));
    };
    client.on('close', () => upstream.destroy());
    client.on('data', (frame) => {
      if (isHolding) {
        frames.push(frame);
        state.held ??= { client, release };
      } else upstream.write(frame);
      if (state.isArmed && frame[4] === REGISTER) [isHolding, state.isArmed] = [true, false];
    });
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void relay.close());
  return { state, contactPoint: `127.0.0.1:${relay.address().port}` };
}

export async function trapReconnectingDriver(settings) {
  const { state, contactPoint } = await startRelay(settings.contactPoint);
  const child = spawn(process.execPath, [PROGRAM, JSON.stringify({ ...settings, contactPoint })]);
  onTestFinished(() => void child.kill());
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr']) child[name].on('data', (text) => (output[name] += text));
  const ended = once(child, 'close');
  /** 'works' after the program's next successful query, or else what it printed as it ended. */
  const outcome = () =>
    Promise.race([once(child.stdout, 'data').then(() => 'works'), ended.then(() => output.stderr)]);
  expect(await outcome()).toBe('works');
  // The driver's immediate attempt is refused, so the next one comes from its timer.
  Object.assign(state, { refusalsLeft: 2, isArmed: true });
  for (const client of state.clients) client.destroy();
  await expect.poll(() => state.held).toBeDefined();
  return {
    ...state.held,
    /** What becomes of the program once the held connection has closed. */
    async outcome() {
      await expect.poll(() => state.held.client.closed, { message: 'the held connection closes' }).toBe(true);
      // The first line may be from before the close.
      await outcome();
      return outcome();
    },
  };
}
