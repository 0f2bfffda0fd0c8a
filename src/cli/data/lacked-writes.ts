/** Before an export or a copy reads a container, its region gathers the writes of the others. */
import type { ContainerName } from './api-container.ts';
import { describeRefusal, Refusal, type SqlClient } from './sql-client.ts';

/** Azure has no such route, and a caller with only a data role may not use it. */
const NOT_OFFERED = [400, 401, 403, 404, 405];

/** Resolves to a sentence that names the gap; undefined if the region has every acknowledged write. */
export async function lackedWrites(
  client: SqlClient,
  { database, container }: ContainerName,
): Promise<string | undefined> {
  const body = JSON.stringify({ database, container });
  const response = await client.send({ method: 'POST', path: '_statements/catch-up', body });
  if (NOT_OFFERED.includes(response.status)) return undefined;
  if (response.status !== 200) throw new Refusal(response.status, describeRefusal(response));
  const regions: string[] = JSON.parse(response.text).rows;
  if (regions.length === 0) return undefined;
  return `${database}/${container} may lack the last writes of ${regions.join(', ')}`;
}
