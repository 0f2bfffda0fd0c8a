import type { Topology } from '../api/types.ts';
import { Badge, Card, Table } from '../ui/parts.tsx';

/** The nodes of a cluster and the shards that they lead; nothing on a single server. */
export function ClusterNodes({ nodes }: Pick<Topology, 'nodes'>) {
  if (nodes.length === 0) return null;
  const rows = nodes
    .toSorted((a, b) => (a.region + a.address).localeCompare(b.region + b.address))
    .map(({ address, region, isLive, isCoordinator, shards }) => [
      region,
      isCoordinator ? `${address} (coordinator)` : address,
      <Badge tone={isLive ? 'good' : 'bad'}>{isLive ? 'Live' : 'Unreachable'}</Badge>,
      isLive ? shards.map((shard) => `Shard ${shard}`).join(', ') || 'Standby' : '–',
    ]);
  return (
    <Card title="Nodes and shards">
      <Table head={['Region', 'Node', 'Health', 'Leads']} rows={rows} />
    </Card>
  );
}
