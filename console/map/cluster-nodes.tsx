import { manage, tolerate } from '../api/http.ts';
import { Badge, Card, Table } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';

interface Cluster {
  coordinator: string | null;
  nodes: { address: string; region: string; isLive: boolean; leads: { shard: number }[] }[];
}

const POLL_MS = 3000;
let mayBeCluster = true;

async function loadCluster(): Promise<Cluster | null> {
  const cluster = mayBeCluster ? await manage<Cluster>('GET', 'cluster').catch(tolerate(404)) : null;
  mayBeCluster = cluster !== null;
  return cluster;
}

/** The nodes of a cluster and the shards that they lead; nothing on a single server. */
export function ClusterNodes() {
  const { data } = useLoad(loadCluster, [], POLL_MS);
  if (!data) return null;
  const nodes = data.nodes.toSorted((a, b) => (a.region + a.address).localeCompare(b.region + b.address));
  const rows = nodes.map(({ address, region, isLive, leads }) => [
    region,
    address === data.coordinator ? `${address} (coordinator)` : address,
    <Badge tone={isLive ? 'good' : 'bad'}>{isLive ? 'Live' : 'Unreachable'}</Badge>,
    isLive ? leads.map(({ shard }) => `Shard ${shard}`).join(', ') || 'Standby' : '–',
  ]);
  return (
    <Card title="Nodes and shards">
      <Table head={['Region', 'Node', 'Health', 'Leads']} rows={rows} />
    </Card>
  );
}
