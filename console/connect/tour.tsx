/** The tour: makes a real conflict, and has the user resolve it. */
import { manage, sleep, tolerate } from '../api/http.ts';
import { keyOf, readItem, saveItem, upsertItem } from '../api/items.ts';
import { pathOf, readPage } from '../api/sql.ts';
import type { Fault, Topology } from '../api/types.ts';
import { createContainer } from '../explorer/catalog-actions.ts';
import { homeOf } from '../map/homes.tsx';
import { Button } from '../ui/parts.tsx';
import { navigate, Store, useStore } from '../ui/state.ts';
import { perform } from '../ui/tasks.tsx';

export const TOUR_CONTAINER = { database: 'orrery-tour', container: 'seats' };
const SEATS = { ...TOUR_CONTAINER, partitionKey: ['/id'] };
const WAIT_MS = 30_000;

/** Each account's console has a tour of its own, which a reload of the tab resumes. */
const STORAGE_KEY = `orrery-tour ${location.pathname.replace(/index\.html$/, '')}`;
const resumed: { step?: number; seatId?: string; faultId?: string; sides?: string[] } = JSON.parse(
  sessionStorage.getItem(STORAGE_KEY) ?? '{}',
);

/** Undefined while no tour is under way. */
export const tourStep = new Store(resumed.step);
let seat = { id: resumed.seatId ?? '', status: 'free' };
/** The tour's two regions. They are fixed at its first step, because priorities can change. */
let { faultId, sides } = resumed;
tourStep.listeners.add(() =>
  sessionStorage.setItem(
    STORAGE_KEY,
    JSON.stringify({ step: tourStep.value, seatId: seat.id, faultId, sides }),
  ),
);

export function startTour(): void {
  tourStep.set(tourStep.value ?? 0);
}

/** Isolates the region, unless that fault exists. */
async function isolate(region: string): Promise<void> {
  const faults = await manage<Fault[]>('GET', 'faults');
  const known = faults.find((fault) => fault.kind === 'isolate' && fault.region === region);
  faultId = (known ?? (await manage<Fault>('POST', 'faults', { kind: 'isolate', region }))).id;
}

async function heal(): Promise<void> {
  if (faultId !== undefined) await manage('DELETE', `faults/${faultId}`).catch(tolerate(404));
  faultId = undefined;
}

/** A home would decide both bookings, and refuse the one behind the cut. Moving it needs the network whole. */
async function keepWritesLocal(): Promise<void> {
  if (homeOf(await manage<Topology>('GET', 'topology'), TOUR_CONTAINER)?.region === undefined) return;
  await heal();
  await manage('POST', 'homes', { ...TOUR_CONTAINER, merge: true });
}

async function waitFor(check: () => Promise<unknown>): Promise<void> {
  const deadline = Date.now() + WAIT_MS;
  while (!(await check())) {
    if (Date.now() > deadline) throw new Error('Replication takes too long. Look for faults on the map.');
    await sleep(250);
  }
}

async function hasConflict(region: string): Promise<boolean> {
  const { rows } = await readPage<{ content: string }>(region, pathOf(SEATS, 'conflicts'));
  return rows.some(({ content }) => JSON.parse(content).id === seat.id);
}

async function createSeat(region: string): Promise<void> {
  await createContainer(region, { ...TOUR_CONTAINER, partitionKey: '/id', conflicts: 'keep' }).catch(
    tolerate(409),
  );
  // Earlier tours have left their seats.
  for (let row = 1; ; row++) {
    seat = { id: `seat-${row}A`, status: 'free' };
    if (await saveItem(region, SEATS, JSON.stringify(seat)).catch(tolerate(409))) return;
  }
}

const showSeat = () =>
  navigate('data', { ...TOUR_CONTAINER, id: seat.id, key: keyOf(SEATS, seat), view: 'regions' });

function stepsFor(near: string, far: string) {
  return [
    {
      title: 'Sell one seat twice',
      text: `First, write a free seat in ${near} and watch it reach every region.`,
      action: 'Create the seat',
      async run() {
        sides = [near, far];
        await createSeat(near);
        await waitFor(() => readItem(far, SEATS, seat.id, keyOf(SEATS, seat)));
        showSeat();
      },
    },
    {
      title: 'The seat has replicated',
      text: `Now cut ${far} off from the other regions. This is a real fault, for all containers.`,
      action: 'Split the network',
      async run() {
        await keepWritesLocal();
        await isolate(far);
        navigate('map');
      },
    },
    {
      title: `${far} is on its own`,
      text: 'Both sides still accept writes, and neither hears of the other.',
      action: 'Book on both sides',
      async run() {
        // The user may have set a home, or healed the fault, meanwhile.
        await keepWritesLocal();
        await isolate(far);
        await upsertItem(
          near,
          SEATS,
          JSON.stringify({ ...seat, status: 'booked', soldIn: near, price: 120 }),
        );
        await upsertItem(far, SEATS, JSON.stringify({ ...seat, status: 'booked', soldIn: far, price: 135 }));
        showSeat();
      },
    },
    {
      title: 'The regions disagree',
      text: 'Both bookings were acknowledged. Once the links heal, all regions pick the same winner.',
      action: 'Heal the network',
      async run() {
        await heal();
        await waitFor(() => hasConflict(near));
        navigate('conflicts', TOUR_CONTAINER);
      },
    },
    {
      title: 'One booking won, and the other was kept',
      text: 'Decide below: keep the winner, restore the loser, or edit a merge.',
      action: 'See the result',
      async run() {
        if (await hasConflict(near)) throw new Error('Resolve the conflict first.');
        showSeat();
      },
    },
    {
      title: 'Your decision has replicated',
      text: `That was the tour. You can delete the database ${SEATS.database} at any time.`,
      action: 'Connect an application',
      run: async () => navigate('connect'),
    },
  ];
}

export function Tour({ topology }: { topology: Topology }) {
  const index = useStore(tourStep);
  if (index === undefined) return null;
  const writers = topology.regions
    .filter(({ role, isRunning, status }) => role !== 'read' && isRunning && status === 'online')
    .map(({ name }) => name);
  const [near = '', far = ''] = index > 0 && sides ? sides : [writers[0], writers.at(-1)];
  const steps = stepsFor(near, far);
  const canRun = near !== far && writers.includes(near) && writers.includes(far) && topology.faults !== null;
  const step = canRun ? steps[index] : undefined;
  const needed = index > 0 ? `${near} and ${far} as` : 'two';
  const advance = async () => {
    await step?.run();
    if (tourStep.value === undefined) await heal();
    else tourStep.set(index + 1 < steps.length ? index + 1 : undefined);
  };
  const end = () => perform('End the tour', () => heal().then(() => tourStep.set(undefined)));
  return (
    <section class="card row banner" aria-label="Tour">
      <div class="grow" aria-live="polite">
        <h2>{step ? `${index + 1} of ${steps.length} · ${step.title}` : 'The tour cannot run yet'}</h2>
        <p>
          {step?.text ??
            `It needs ${needed} running write regions, and a server that allows fault injection.`}
        </p>
      </div>
      <Button kind="quiet" onClick={end}>
        End tour
      </Button>
      {step && (
        <Button kind="primary" onClick={() => perform(step.action, advance)}>
          {step.action}
        </Button>
      )}
    </section>
  );
}
