import type { Channel, Network, Runtime } from '../../src/runtime/index.ts';

type Timers = Pick<Runtime, 'after' | 'monotonicMs'>;

/** `base` with so many bytes a second each way on a channel: as over TCP, no frame passes another. */
export function narrowNetwork(base: Network, runtime: Timers, bytesPerSecond: number): Network {
  const narrow = (channel: Channel) => narrowChannel(channel, runtime, bytesPerSecond / 1_000);
  return {
    connect: async (address) => narrow(await base.connect(address)),
    listen: (address, accept) => base.listen(address, (channel) => accept(narrow(channel))),
  };
}

function narrowChannel(base: Channel, runtime: Timers, bytesPerMs: number): Channel {
  /** When the first byte comes of each frame that is under way. */
  const startsMs: number[] = [];
  let freeAtMs = 0;
  let isClosed = false;
  const inTurn = (bytes: number, arrive: () => void): void => {
    const startMs = Math.max(freeAtMs, runtime.monotonicMs());
    startsMs.push(startMs);
    freeAtMs = startMs + bytes / bytesPerMs;
    runtime.after(freeAtMs - runtime.monotonicMs(), () => {
      startsMs.shift();
      if (!isClosed) arrive();
    });
  };
  return {
    send: (frame) => base.send(frame),
    get queuedBytes() {
      return base.queuedBytes;
    },
    get arrivingBytes() {
      const nowMs = runtime.monotonicMs();
      return Math.max(0, Math.floor((nowMs - (startsMs[0] ?? nowMs)) * bytesPerMs));
    },
    onFrame: (handler) => base.onFrame((frame) => inTurn(frame.length, () => handler(frame))),
    onClose: (handler) => base.onClose(() => inTurn(1, handler)),
    close: () => {
      isClosed = true;
      base.close();
    },
  };
}
