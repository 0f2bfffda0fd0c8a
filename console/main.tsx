/** The console's frame: navigation, theme and sign-in. */

import { render } from 'preact';
import { useErrorBoundary, useLayoutEffect } from 'preact/hooks';
import { AdminPage } from './admin/admin-page.tsx';
import { askForSignIn, hasStatus, manage } from './api/http.ts';
import type { Overview, Topology } from './api/types.ts';
import { ConflictsPage } from './conflicts/conflicts-page.tsx';
import { ConnectPage } from './connect/connect-page.tsx';
import { startTour, Tour } from './connect/tour.tsx';
import { ExplorerPage } from './explorer/explorer-page.tsx';
import { MapPage } from './map/map-page.tsx';
import { MetricsPage } from './metrics/metrics-page.tsx';
import { OperationsPage } from './operations/operations-page.tsx';
import { AccountPicker } from './ui/account-picker.tsx';
import { Dialog } from './ui/dialog.tsx';
import { Badge, Button, Empty, Loaded, Problem } from './ui/parts.tsx';
import { SignInButton, SignInForm } from './ui/sign-in.tsx';
import { href, route, useLoad, useStore } from './ui/state.ts';
import { Health, Trouble } from './ui/status.tsx';
import { Tasks } from './ui/tasks.tsx';
import { theme, toggleTheme } from './ui/theme.ts';

const POLL_MS = 2000;
const PAGES = [
  { name: 'map', title: 'Map', View: MapPage },
  { name: 'data', title: 'Data', View: ExplorerPage },
  { name: 'conflicts', title: 'Conflicts', View: ConflictsPage },
  { name: 'metrics', title: 'Metrics', View: MetricsPage },
  { name: 'operations', title: 'Operations', View: OperationsPage },
  { name: 'admin', title: 'Admin', View: AdminPage },
  { name: 'connect', title: 'Connect', View: ConnectPage },
];

let catalog: { revision: number; overview: Overview } | undefined;

/** The containers are listed again only when the account has changed. */
async function loadAccount(): Promise<{ topology: Topology; overview: Overview }> {
  const topology = await manage<Topology>('GET', 'topology').catch(async (error) => {
    // No page works without it, so the form returns even if the user has cancelled it.
    if (!hasStatus(error, 401) || !(await askForSignIn())) throw error;
    return manage<Topology>('GET', 'topology');
  });
  const { revision } = topology;
  if (catalog?.revision !== revision) catalog = { revision, overview: await manage('GET', 'overview') };
  return { topology, overview: catalog.overview };
}

function Console() {
  const { page } = useStore(route);
  const account = useLoad(loadAccount, [], POLL_MS);
  const shown = PAGES.find(({ name }) => name === page);
  const [crash, recover] = useErrorBoundary((error) => reportError(error));
  useLayoutEffect(() => {
    document.title = `${shown?.title ?? 'Not found'} · Orrery`;
    scrollTo(0, 0);
    // On a narrow page, only the main part scrolls.
    document.querySelector('main')?.scrollTo(0, 0);
    recover();
  }, [page]);
  return (
    <>
      <header class="top row">
        <a class="brand row" href={href('map')}>
          <img alt="" src={document.querySelector<HTMLLinkElement>('link[rel=icon]')?.href} />
          Orrery
        </a>
        <nav class="tabs grow" aria-label="Pages">
          {PAGES.map(({ name, title }) => (
            <a key={name} href={href(name)} aria-current={name === page}>
              {title}
            </a>
          ))}
        </nav>
        {account.data && <AccountPicker current={account.data.topology.account.id} />}
        {account.error ? (
          <Badge tone="bad">Disconnected</Badge>
        ) : (
          account.data && <Health topology={account.data.topology} />
        )}
        <Button kind="quiet" onClick={startTour}>
          Tour
        </Button>
        <Button kind="quiet" onClick={toggleTheme}>
          {useStore(theme) === 'dark' ? 'Light theme' : 'Dark theme'}
        </Button>
        <SignInButton />
      </header>
      <main class="stack">
        {account.data && !account.error && <Trouble topology={account.data.topology} />}
        {crash ? (
          <Problem error={crash} />
        ) : (
          <Loaded from={account}>
            {(data) => (
              <>
                <Tour topology={data.topology} />
                {shown ? <shown.View {...data} /> : <Empty title="There is no such page" />}
              </>
            )}
          </Loaded>
        )}
      </main>
      <Dialog />
      <SignInForm />
      <Tasks />
    </>
  );
}

render(<Console />, document.getElementById('console') ?? document.body);
