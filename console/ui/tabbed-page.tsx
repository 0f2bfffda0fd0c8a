import type { ComponentType } from 'preact';
import type { Overview, Topology } from '../api/types.ts';
import { Empty, Heading, Tabs } from './parts.tsx';
import { navigate, route, useStore } from './state.ts';

export interface PageProps {
  topology: Topology;
  overview: Overview;
}

export interface Tab {
  name: string;
  title: string;
  View: ComponentType<PageProps>;
}

interface Props extends PageProps {
  title: string;
  text: string;
  tabs: readonly [Tab, ...Tab[]];
}

/** A page whose parts each have an address. */
export function TabbedPage({ title, text, tabs, ...account }: Props) {
  const { page, params } = useStore(route);
  const shown = tabs.find(({ name }) => name === params.tab) ?? tabs[0];
  return (
    <>
      <Heading title={title} text={text} />
      <Tabs
        label={title}
        value={shown.name}
        options={tabs.map((tab) => [tab.name, tab.title])}
        onChange={(tab) => navigate(page, { tab })}
      />
      <shown.View key={shown.name} {...account} />
    </>
  );
}

/** Stands in for a part whose routes a cluster lacks during an upgrade. */
export function NotInCluster({ text }: { text: string }) {
  return (
    <div class="card">
      <Empty title="Not available during the upgrade" text={text} />
    </div>
  );
}
