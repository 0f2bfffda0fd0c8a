import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Scope } from '../api/items.ts';
import { chooseRegions } from '../api/sql.ts';
import { API_NAMES, type Overview, type Topology } from '../api/types.ts';
import { Welcome } from '../connect/welcome.tsx';
import { HomeCard, homeOf } from '../map/homes.tsx';
import { QueryTab } from '../query/query-tab.tsx';
import { Button, Empty, Heading, Loaded, Select, Tabs } from '../ui/parts.tsx';
import { route, setParams, useLoad, useStore } from '../ui/state.ts';
import { askToCreateContainer, askToDeleteDatabase } from './catalog-actions.ts';
import { ContainerTree } from './container-tree.tsx';
import { ItemsTab } from './items-tab.tsx';
import { IndexesTab, SchemaTab } from './mongo-tabs.tsx';
import { apiOf, detectGraph, graphs, showAsGraph, useSource } from './open-source.ts';
import { PolicyIndexesTab } from './policy-indexes.tsx';
import { ScriptsTab } from './scripts-tab.tsx';
import { SettingsTab, Throughput } from './settings-tab.tsx';
import { askToUpload } from './upload/upload.ts';

const TABS = { items: 'Items', query: 'Query', indexes: 'Indexes', scripts: 'Scripts', settings: 'Settings' };
const MONGO_TABS = {
  items: 'Items',
  query: 'Query',
  indexes: 'Indexes',
  schema: 'Schema',
  scripts: 'Scripts',
  settings: 'Settings',
};

export function ExplorerPage({ topology, overview }: { topology: Topology; overview: Overview }) {
  const { database = '', container, region } = useStore(route).params;
  const regions = chooseRegions(topology, region);
  const found = overview.containers.find((one) => one.database === database && one.container === container);
  useStore(graphs);
  // If this read fails, the Items tab shows why.
  useLoad(async () => found && detectGraph(regions.reader, found), [found?.rid]);
  // A narrow page folds the list of containers once one is open.
  const [isUnfolded, setUnfolded] = useState(false);
  useLayoutEffect(() => setUnfolded(false), [database, container]);
  const content = () => {
    // The key is not the rid: TRUNCATE gives a table a new rid, and the query's result must stay on screen.
    if (found)
      return (
        <ContainerView
          key={JSON.stringify([database, container, apiOf(found)])}
          scope={{ ...found, ...regions, api: apiOf(found) }}
          topology={topology}
        />
      );
    if (!container && overview.databases.includes(database))
      return (
        <>
          <Heading title={database} text="Database">
            <Button onClick={() => askToDeleteDatabase(regions.writer, database)}>Delete database</Button>
          </Heading>
          <Throughput topology={topology} region={regions.writer} path={['dbs', database]} />
          <HomeCard topology={topology} owner={{ database }} />
        </>
      );
    return (
      <>
        <Heading title="Data explorer" text="Browse, edit and query the containers of all five APIs.">
          {!database && <ArchiveUpload writer={regions.writer} />}
        </Heading>
        {overview.databases.length === 0 ? (
          <Welcome topology={topology} overview={overview} />
        ) : (
          <div class="card">
            <Empty
              title={database ? `${container ?? database} was not found` : 'No container selected'}
              text="Choose a container from the list, or create one."
            />
          </div>
        )}
      </>
    );
  };
  return (
    <div class="split explorer">
      <div class={found && !isUnfolded ? 'card stack folded' : 'card stack'}>
        <div class="row tree-bar">
          {found && (
            <button
              type="button"
              class="tree-toggle"
              aria-expanded={isUnfolded}
              onClick={() => setUnfolded(!isUnfolded)}
            >
              {isUnfolded ? 'Hide containers' : 'Show containers'}
            </button>
          )}
          <Button onClick={() => askToCreateContainer(regions.writer, database)}>New container</Button>
        </div>
        <ContainerTree overview={overview} />
      </div>
      <div class="stack">{content()}</div>
    </div>
  );
}

function ArchiveUpload({ writer }: { writer: string }) {
  const picker = useRef<HTMLInputElement>(null);
  return (
    <>
      <input
        ref={picker}
        type="file"
        hidden
        onChange={(event) => askToUpload(event.currentTarget, { writer })}
      />
      <Button onClick={() => picker.current?.click()}>Upload a MongoDB archive</Button>
    </>
  );
}

function ContainerView({ scope, topology }: { scope: Scope; topology: Topology }) {
  const { regions } = topology.account;
  const home = homeOf(topology, scope);
  const { tab: wanted = '', elements } = useStore(route).params;
  const tabs = scope.api === 'mongo' ? MONGO_TABS : TABS;
  const Indexes = scope.api === 'mongo' ? IndexesTab : PolicyIndexesTab;
  const tab = Object.hasOwn(tabs, wanted) ? wanted : 'items';
  const source = useSource(scope, elements === 'edges');
  return (
    <>
      <Heading
        title={`${scope.database} / ${scope.container}`}
        text={[
          `${API_NAMES[scope.api]} API`,
          source.data?.keyText,
          home && (home.merge ? 'merges all writes' : `home in ${home.region}`),
        ]
          .filter(Boolean)
          .join(' · ')}
      >
        {scope.rid in graphs.value && (
          <Select
            label="Form"
            value={scope.api}
            options={[
              ['gremlin', 'Gremlin'],
              ['sql', 'NoSQL'],
            ]}
            onChange={(api) => showAsGraph(scope, api === 'gremlin')}
          />
        )}
        <Select
          label="Region"
          value={scope.reader}
          options={regions}
          onChange={(region) => setParams({ region })}
        />
      </Heading>
      <Tabs
        label="Container"
        value={tab}
        options={Object.entries(tabs)}
        onChange={(name) => setParams({ tab: name })}
      />
      {tab === 'items' && (
        <Loaded from={source}>{(items) => <ItemsTab source={items} regions={regions} />}</Loaded>
      )}
      <div class="stack" hidden={tab !== 'query'}>
        <QueryTab scope={scope} source={source.data} isShown={tab === 'query'} />
      </div>
      {tab === 'indexes' && <Indexes key={scope.rid} scope={scope} />}
      {tab === 'schema' && <SchemaTab key={scope.rid} scope={scope} />}
      {tab === 'scripts' && <ScriptsTab key={scope.rid} scope={scope} />}
      {tab === 'settings' && <SettingsTab key={scope.rid} topology={topology} scope={scope} />}
    </>
  );
}
