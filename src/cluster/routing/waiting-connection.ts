import type { Connection, ConnectionHandler } from '../../runtime/index.ts';

/** Holds a new connection until `accepting` gives it a handler. Without one, it closes the connection. */
export function waitingConnection(
  client: Connection,
  accepting: Promise<((client: Connection) => ConnectionHandler) | undefined>,
): ConnectionHandler {
  const held: [data: Buffer, isText: boolean][] = [];
  let handler: ConnectionHandler | undefined;
  let isClosed = false;
  client.pause();
  const decided = accepting.then((accept) => {
    if (isClosed) return;
    if (accept === undefined) return client.close();
    client.resume();
    handler = accept(client);
    for (const [data, isText] of held.splice(0)) handler.onData(data, isText);
  });
  return {
    onData(data, isText) {
      if (handler === undefined) held.push([data, isText]);
      else handler.onData(data, isText);
    },
    onShutdown: () => handler?.onShutdown?.(),
    linger: () => handler?.linger?.(),
    retire: () => handler?.retire?.() === true,
    release: () => handler?.release?.(),
    suspend: async () => handler?.suspend?.(),
    restore: (state) => decided.then(() => handler?.restore?.(state) ?? false),
    onClose() {
      isClosed = true;
      handler?.onClose();
    },
  };
}
