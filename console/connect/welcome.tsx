import { chooseRegions } from '../api/sql.ts';
import type { Overview, Topology } from '../api/types.ts';
import { Button } from '../ui/parts.tsx';
import { useStore } from '../ui/state.ts';
import { perform } from '../ui/tasks.tsx';
import { loadSampleData } from './sample-data.ts';
import { startTour, TOUR_CONTAINER, tourStep } from './tour.tsx';

/** What a server without data of the user's offers. */
export function Welcome({ topology, overview }: { topology: Topology; overview: Overview }) {
  const isTouring = useStore(tourStep) !== undefined;
  if (isTouring || overview.databases.some((name) => name !== TOUR_CONTAINER.database)) return null;
  const load = () =>
    perform('Load sample data', (report) => loadSampleData(chooseRegions(topology).writer, report));
  return (
    <section class="card row banner" aria-label="Welcome">
      <div class="grow">
        <h2>Welcome to Orrery</h2>
        <p>Explore sample data, or split the network and see who wins.</p>
      </div>
      <Button onClick={load}>Load sample data</Button>
      <Button kind="primary" onClick={startTour}>
        Take the one-minute tour
      </Button>
    </section>
  );
}
