import { useState } from 'preact/hooks';
import { manage } from '../api/http.ts';
import { type Keys, listKeys, provider } from '../api/provider.ts';
import { chooseRegions, readPage } from '../api/sql.ts';
import { API_NAMES, type Endpoints, type Overview, type Topology } from '../api/types.ts';
import { ask } from '../ui/dialog.tsx';
import { Button, Card, Empty, Heading, Loaded, Select, Tabs } from '../ui/parts.tsx';
import { route, setParams, useLoad, useStore } from '../ui/state.ts';
import { perform } from '../ui/tasks.tsx';
import { otherPrograms } from './other-languages.ts';
import { snippetsFor, trustLinesFor } from './snippets.ts';
import { LateSampleData, LoadSampleData, Welcome } from './welcome.tsx';

const KEY_KINDS = {
  primary: 'Primary',
  secondary: 'Secondary',
  primaryReadonly: 'Primary read-only',
  secondaryReadonly: 'Secondary read-only',
};
const MASK = '************';

async function copy(text: string): Promise<void> {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  // The clipboard API exists only over HTTPS and on localhost.
  const area = Object.assign(document.createElement('textarea'), { value: text, className: 'unseen' });
  document.body.appendChild(area).select();
  const isCopied = document.execCommand('copy');
  area.remove();
  if (!isCopied) throw new Error('The browser denied access to the clipboard.');
}

function Copy({ what, text }: { what: string; text: string }) {
  return (
    <Button label={`Copy ${what}`} onClick={() => perform(`Copy ${what}`, () => copy(text))}>
      Copy
    </Button>
  );
}

async function loadSettings(region: string): Promise<[Endpoints, Keys]> {
  const endpoints = await manage<Endpoints>('GET', 'apis');
  // Without a provider the keys cannot be listed, so a signed request checks the one in use.
  if (endpoints.resourceId === undefined) await readPage(region, ['dbs'], { size: 1 });
  return [endpoints, await listKeys()];
}

export function ConnectPage(props: { topology: Topology; overview: Overview }) {
  const { region = '' } = useStore(route).params;
  const [isRevealed, setRevealed] = useState(false);
  const loading = useLoad(() => loadSettings(chooseRegions(props.topology).reader), []);
  return (
    <>
      <Welcome {...props} />
      <Heading title="Connect" text="Unmodified clients work with these settings. Copies include the key.">
        <Select
          label="Endpoint"
          value={region}
          options={[['', 'Global'], ...props.topology.account.regions]}
          onChange={(name) => setParams({ region: name })}
        />
        <Button onClick={() => setRevealed(!isRevealed)}>{isRevealed ? 'Hide keys' : 'Show keys'}</Button>
        <LateSampleData {...props} />
      </Heading>
      <Loaded from={loading}>
        {([endpoints, keys]) => (
          <>
            <Snippets
              {...props}
              endpoints={endpoints}
              secret={keys.primaryMasterKey}
              isRevealed={isRevealed}
            />
            {endpoints.endpoint && <TrustList endpoint={endpoints.endpoint} />}
            <KeyList keys={keys} isRevealed={isRevealed} />
          </>
        )}
      </Loaded>
    </>
  );
}

function Snippets({
  topology,
  overview,
  endpoints,
  secret,
  isRevealed,
}: {
  topology: Topology;
  overview: Overview;
  endpoints: Endpoints;
  secret: string;
  isRevealed: boolean;
}) {
  const { params } = useStore(route);
  const region = endpoints.regions?.find(({ name }) => name === params.region);
  // Any NoSQL container can serve as a graph.
  const [graph] = ['gremlin', 'sql'].flatMap((api) => overview.containers.filter((one) => one.api === api));
  const target = {
    ...(region ?? (params.region ? {} : endpoints)),
    key: secret,
    isRegional: region !== undefined,
    graph: `/dbs/${graph?.database}/colls/${graph?.container}`,
  };
  const snippets = snippetsFor(target);
  const snippet = snippets.find(({ api }) => api === params.api) ?? snippets[0];
  if (snippet === undefined) return <Empty title="This endpoint is not available now" />;
  const programs = Object.entries({
    'Node.js': snippet.code,
    ...otherPrograms(snippet.api, snippet.connection, target),
  });
  const [language = '', code = ''] = programs.find(([name]) => name === params.language) ?? programs[0] ?? [];
  const writes = !['cassandra', 'gremlin'].includes(snippet.api);
  const isReadOnly = topology.regions.some(({ name, role }) => name === region?.name && role === 'read');
  const masked = (text: string) =>
    isRevealed ? text : text.replaceAll(secret, MASK).replaceAll(encodeURIComponent(secret), MASK);
  return (
    <>
      <Tabs
        label="API"
        value={snippet.api}
        options={snippets.map(({ api }) => [api, API_NAMES[api]])}
        onChange={(api) => setParams({ api })}
      />
      <Card
        title="Connection string"
        actions={<Copy what="the connection string" text={snippet.connection} />}
      >
        <pre>{masked(snippet.connection)}</pre>
      </Card>
      {snippet.api === 'gremlin' && graph === undefined ? (
        <div class="card">
          <Empty
            title="There is no graph yet"
            text="A Gremlin client signs in to a graph, and cannot create one. Load the sample data, or create a container on the Data page."
          >
            <LoadSampleData topology={topology} />
          </Empty>
        </div>
      ) : (
        <Card title="First program" actions={<Copy what="the snippet" text={code} />}>
          <Tabs
            label="Language"
            value={language}
            options={programs.map(([name]) => name)}
            onChange={(name) => setParams({ language: name })}
          />
          {isReadOnly && writes && (
            <p class="notice warn">
              {params.region} only reads, and this program writes. Choose another endpoint to run it.
            </p>
          )}
          <pre>{masked(code)}</pre>
        </Card>
      )}
    </>
  );
}

function TrustList({ endpoint }: { endpoint: string }) {
  return (
    <Card title="Trust the certificate">
      <p>
        .NET and Java always need it, the others only for HTTPS. On Windows and macOS, .NET, Go and Rust read
        the system's trust store.
      </p>
      {trustLinesFor(endpoint).map(([label, line]) => (
        <div key={label} class="row">
          <span class="key-name">{label}</span>
          <code class="grow">{line}</code>
          <Copy what={`the ${label} line`} text={line} />
        </div>
      ))}
    </Card>
  );
}

function KeyList({ keys, isRevealed }: { keys: Keys; isRevealed: boolean }) {
  return (
    <Card title="Keys">
      {Object.entries(KEY_KINDS).map(([keyKind, label]) => {
        const key = keys[`${keyKind}MasterKey`];
        const what = `the ${label.toLowerCase()} key`;
        const regenerate = () =>
          ask({
            title: `Regenerate ${what}?`,
            text: 'Clients that use the old key lose access.',
            action: 'Regenerate',
            isDestructive: true,
            run: () => provider('POST', '/regenerateKey', { keyKind }),
          });
        return (
          key && (
            <div key={keyKind} class="row">
              <span class="key-name">{label}</span>
              <code class="grow">{isRevealed ? key : MASK}</code>
              <Copy what={what} text={key} />
              <Button label={`Regenerate ${what}`} onClick={regenerate}>
                Regenerate
              </Button>
            </div>
          )
        );
      })}
    </Card>
  );
}
