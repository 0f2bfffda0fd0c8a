import { useRef } from 'preact/hooks';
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

/** After a cancellation, the rows stay for this long. A finger, unlike a pointer, does not hover. */
const STEADY_MS = 3000;

function rowOf(
  { id, region, api, database, container, operation, shape, durationMs, cancellable }: Operation,
  isRunning: boolean,
  onCancel: () => void,
) {
  const place = [database, container].filter(Boolean).join('/');
  const title = `Cancel the ${operation} on ${place}`;
  const cancel = () => {
    onCancel();
    return perform(title, () => manage('DELETE', `running/${id}`));
  };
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
    // An ended operation keeps a button, and so its row keeps its height.
    cancellable ? (
      <Button key={id} label={isRunning ? title : undefined} disabled={!isRunning} onClick={cancel}>
        {isRunning ? 'Cancel' : 'Ended'}
      </Button>
    ) : (
      <span class="muted">{isRunning ? 'Cannot be cancelled' : 'Ended'}</span>
    ),
  ];
}

/** While the user aims at a row, the rows keep their places, and those that have ended stay. */
function useSteadyRows(running: Operation[]) {
  const state = useRef({ rows: running, isHovered: false, steadyUntilMs: 0 }).current;
  const kept = state.isHovered || Date.now() < state.steadyUntilMs ? state.rows : [];
  state.rows = [...new Map([...kept, ...running].map((one) => [one.id, one])).values()];
  return {
    rows: state.rows,
    hover: (isHovered: boolean) => Object.assign(state, { isHovered }),
    hold: () => Object.assign(state, { steadyUntilMs: Date.now() + STEADY_MS }),
  };
}

export function RunningOperations() {
  const loading = useLoad(() => manage<{ operations: Operation[] }>('GET', 'running'), [], POLL_MS);
  const { rows, hover, hold } = useSteadyRows(loading.data?.operations ?? []);
  return (
    <Card title="Running operations">
      <Loaded from={loading}>
        {({ operations }) =>
          rows.length === 0 ? (
            <Empty
              title="Nothing is running"
              text="Queries, commands and traversals appear here until they end."
            />
          ) : (
            <>
              <p class="muted">
                The client of a cancelled operation gets an error. What it has written stays.
              </p>
              <div onPointerEnter={() => hover(true)} onPointerLeave={() => hover(false)}>
                <Table
                  head={['Running for', 'Region', 'Operation', 'Container', 'Shape', 'Action']}
                  rows={rows.map((one) => rowOf(one, operations.includes(one), hold))}
                />
              </div>
            </>
          )
        }
      </Loaded>
    </Card>
  );
}
