import { type LocalRegion, RELEASE_MS } from '../../region/index.ts';
import { type Runtime, waitUntil } from '../../runtime/index.ts';

/** How much longer a request may run that began before its client was released. */
const ANSWER_MS = 5_000;
const POLL_MS = 20;

/** Waits for released clients to close their connections, and then for the requests that still run. */
export async function awaitDeparture(runtime: Runtime, regions: () => readonly LocalRegion[]): Promise<void> {
  const haveLeft = () => regions().every(({ apis }) => apis?.hasConnections !== true);
  await waitUntil(runtime, haveLeft, { pollMs: POLL_MS, timeoutMs: RELEASE_MS });
  const areAnswered = () => regions().every(({ isAnswering, apis }) => !isAnswering && !apis?.hasCommands);
  await waitUntil(runtime, areAnswered, { pollMs: POLL_MS, timeoutMs: ANSWER_MS });
}
