import type { Region, SeedingFigures } from '../api/types.ts';
import { formatBytes } from '../ui/format.ts';
import { Card, Table } from '../ui/parts.tsx';

/** Copying and loading count as half of the work each. */
function rowOf(name: string, { totalBytes, copiedBytes, loadedBytes }: SeedingFigures) {
  return [
    name,
    <progress aria-label={name} max={2 * totalBytes || 1} value={copiedBytes + loadedBytes} />,
    ...[copiedBytes, loadedBytes, totalBytes].map(formatBytes),
  ];
}

/** The progress of the regions that are catching up, and of each of their shards. */
export function Seeding({ regions }: { regions: Region[] }) {
  const rows = regions.flatMap(({ name, seeding }) => {
    if (seeding === undefined) return [];
    const shards = seeding.shards.length > 1 ? seeding.shards : [];
    return [rowOf(name, seeding), ...shards.map((one) => rowOf(`${name}, shard ${one.shard}`, one))];
  });
  if (rows.length === 0) return null;
  return (
    <Card title="Seeding">
      <Table head={['Region', 'Progress', 'Copied', 'Loaded', 'All items']} rows={rows} />
    </Card>
  );
}
