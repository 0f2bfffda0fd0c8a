import { chooseRegions } from '../api/sql.ts';
import type { Overview, Topology } from '../api/types.ts';
import { Button } from '../ui/parts.tsx';
import { useStore } from '../ui/state.ts';
import { perform } from '../ui/tasks.tsx';
import { lacksSampleData, loadSampleData, showSampleData } from './sample-data.ts';
import { startTour, TOUR_CONTAINER, tourStep } from './tour.tsx';

interface Props {
  topology: Topology;
  overview: Overview;
}

function useIsWelcomed({ databases }: Overview): boolean {
  return useStore(tourStep) === undefined && databases.every((name) => name === TOUR_CONTAINER.database);
}

export function LoadSampleData({ topology, onLoad }: Pick<Props, 'topology'> & { onLoad?: () => void }) {
  const load = () =>
    perform('Load sample data', (report) =>
      loadSampleData(chooseRegions(topology).writer, report).then(onLoad),
    );
  return <Button onClick={load}>Load sample data</Button>;
}

/** Keeps the sample data within reach once the welcome is gone. */
export function LateSampleData({ topology, overview }: Props) {
  const isOffered = !useIsWelcomed(overview) && lacksSampleData(overview);
  return isOffered ? <LoadSampleData topology={topology} /> : null;
}

/** What a server without data of the user's offers. */
export function Welcome({ topology, overview }: Props) {
  if (!useIsWelcomed(overview)) return null;
  return (
    <section class="card row banner" aria-label="Welcome">
      <div class="grow">
        <h2>Welcome to Orrery</h2>
        <p>Explore sample data, or split the network and see who wins.</p>
      </div>
      <LoadSampleData topology={topology} onLoad={showSampleData} />
      <Button kind="primary" onClick={startTour}>
        Take the one-minute tour
      </Button>
    </section>
  );
}
