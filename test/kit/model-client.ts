import { PATH, type RegionDeployment } from './region-deployment.ts';

/** A `put` of an item with the partition key `/pk`. */
export function putOf(item, more = {}) {
  return { kind: 'put', body: Buffer.from(JSON.stringify({ pk: 'p', ...item })), ...more };
}

/** The model operations of one simulated region, on the deployment's container. */
export function modelClient(deployment: RegionDeployment, region: string) {
  const engine = () => deployment.region(region).engine;
  const modify = (id, change, pk = 'p') =>
    engine().items.modify({ path: PATH, partitionKey: [pk], id }, change);
  const scan = (request = {}) => engine().items.scan({ path: PATH, itemCountMax: 10_000, ...request });
  return {
    modify,
    scan,
    put: (item, more = {}) => modify(item.id, () => putOf(item, more), item.pk),
    items: async (request = {}) => (await scan(request)).rows.map((row) => JSON.parse(String(row))),
    setModel(model, policies = {}) {
      const { resources } = engine();
      const body = { ...resources.readContainer(PATH), ...policies };
      return resources.replaceContainer(PATH, body, undefined, model && { api: 'mongo', ...model });
    },
  };
}
