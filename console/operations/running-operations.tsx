import { manage } from '../api/http.ts';
import { API_NAMES, type Api, type ContainerName } from '../api/types.ts';
import { formatMs } from '../ui/format.ts';
import { Badge, Button, Card, Empty, Loaded, Table } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';
import { perform } from '../ui/tasks.tsx';

interface Operation extends ContainerName {
  id: string;
  region: string;
  api: Api;
  operation: string;
  shape: string;
  durationMs: number;
  cancellable: boolean;
}

const POLL_MS = 1000;

function rowOf({
  id,
  region,
  api,
  database,
  container,
  operation,
  shape,
  durationMs,
  cancellable,
}: Operation) {
  const place = [database, container].filter(Boolean).join('/');
  const title = `Cancel the ${operation} on ${place}`;
  return [
    formatMs(durationMs),
    region,
    <Badge key="kind" tone="info">
      {API_NAMES[api]} {operation}
    </Badge>,
    place,
    <code key="shape" class="wrapping wide">
      {shape}
    </code>,
    cancellable ? (
      <Button key={id} label={title} onClick={() => perform(title, () => manage('DELETE', `running/${id}`))}>
        Cancel
      </Button>
    ) : (
      <span class="muted">Cannot be cancelled</span>
    ),
  ];
}

export function RunningOperations() {
  const loading = useLoad(() => manage<{ operations: Operation[] }>('GET', 'running'), [], POLL_MS);
  return (
    <Card title="Running operations">
      <Loaded from={loading}>
        {({ operations }) =>
          operations.length === 0 ? (
            <Empty
              title="Nothing is running"
              text="Queries, commands and traversals appear here until they end."
            />
          ) : (
            <>
              <p class="muted">
                The client of a cancelled operation gets an error. What it has written stays.
              </p>
              <Table
                head={['Running for', 'Region', 'Operation', 'Container', 'Shape', 'Action']}
                rows={operations.map(rowOf)}
              />
            </>
          )
        }
      </Loaded>
    </Card>
  );
}
