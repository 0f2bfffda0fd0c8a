import { type DATA_OPTIONS, endpointUrl, type Values } from '../config/index.ts';
import { demandManagement, targetOf } from './management-client.ts';
import { CommandError } from './terminal.ts';

/** The NoSQL endpoint of the server that a command's flags name. A flag beats the variable of another. */
export async function findEndpoint(
  values: Values<typeof DATA_OPTIONS>,
  sources: ReadonlyMap<string, string>,
): Promise<string> {
  const hasFlag = (...names: string[]): boolean => names.some((name) => sources.get(name) === 'flag');
  const asksManagement =
    hasFlag('management', 'cluster') || (values.management !== undefined && !hasFlag('host', 'port'));
  if (values.endpoint !== undefined || !asksManagement) return endpointUrl(values);
  const target = targetOf(values);
  const { base } = target;
  const { globalPort } = (await demandManagement(target, 'GET', '/overview')) as {
    globalPort: number | null;
  };
  if (globalPort === null) {
    // A cluster's nodes have no global port, but the cluster names its first region.
    const { endpoint } = (await demandManagement(target, 'GET', '/apis')) as { endpoint?: string };
    if (endpoint === undefined) throw new CommandError(`${base} names no SQL endpoint; give --endpoint`);
    return new URL(endpoint).origin;
  }
  const { protocol, hostname } = new URL(base);
  return `${protocol}//${hostname}:${globalPort}`;
}
