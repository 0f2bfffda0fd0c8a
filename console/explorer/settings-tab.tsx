import { useState } from 'preact/hooks';
import { explainStale, ifMatch, type Scope } from '../api/items.ts';
import { type Item, parseItem, pretty } from '../api/json.ts';
import { type Path, pathOf, readPage, sql } from '../api/sql.ts';
import type { Topology } from '../api/types.ts';
import { HomeCard } from '../map/homes.tsx';
import { ask } from '../ui/dialog.tsx';
import { Editor } from '../ui/editor.tsx';
import { formatNumber } from '../ui/format.ts';
import { Button, Card, Loaded, Problem } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';
import { askToDeleteContainer } from './catalog-actions.ts';
import { editPolicies, policiesOf } from './policy-edit.ts';
import { TimeToLive } from './time-to-live.tsx';
import { askToDiscard, useUnsaved } from './unsaved.ts';

interface Offer extends Item {
  id: string;
  content: { offerThroughput: number; offerAutopilotSettings?: { maxThroughput: number } };
}

export function SettingsTab({ scope, topology }: { scope: Scope; topology: Topology }) {
  const [reloads, setReloads] = useState(0);
  const definition = useLoad(() => sql(scope.reader, 'GET', pathOf(scope)), [reloads]);
  const policies = (
    <Loaded from={definition}>
      {({ body }) => <Policies scope={scope} definition={body} onReload={() => setReloads(reloads + 1)} />}
    </Loaded>
  );
  return (
    <>
      <div class="panes">
        <Throughput topology={topology} region={scope.writer} path={pathOf(scope)} />
        <TimeToLive scope={scope} />
      </div>
      <HomeCard topology={topology} owner={scope} />
      {scope.api === 'sql' || scope.api === 'gremlin' ? (
        policies
      ) : (
        <details class="stored-policies">
          <summary>Advanced: the policies of the stored form</summary>
          {policies}
        </details>
      )}
      <Card
        title="Delete this container"
        actions={
          <Button kind="danger" onClick={() => askToDeleteContainer(scope)}>
            Delete container
          </Button>
        }
      >
        <p class="muted">Its items, scripts and conflicts are deleted in every region.</p>
      </Card>
    </>
  );
}

/** @throws Error for a setting that the server would drop. */
function askToSavePolicies(scope: Scope, base: Item, edited: Item, onSaved: () => void): void {
  const { definition, changed, omitted } = editPolicies(base, edited);
  const changes = changed.length > 0 ? `This changes ${changed.join(', ')}.` : 'This changes nothing.';
  ask({
    title: 'Save the policies?',
    action: 'Save',
    text: `${changes} A shorter time to live deletes older items. A changed indexing policy rebuilds the index.`,
    notes:
      omitted.length > 0
        ? [`What the text omits stays as it is: ${omitted.join(', ')}. To remove a setting, make it null.`]
        : [],
    run: () => sql(scope.writer, 'PUT', pathOf(scope), definition, ifMatch(base)).then(onSaved, explainStale),
  });
}

function Policies({ scope, definition, onReload }: { scope: Scope; definition: Item; onReload: () => void }) {
  // Until the first edit the text follows the server. From then on, the ETag check uses the edited version.
  const [draft, setDraft] = useState<{ base: Item; text: string }>();
  const base = draft?.base ?? definition;
  const savedText = pretty(policiesOf(base));
  const text = draft?.text ?? savedText;
  const setText = (value: string) => setDraft(value === savedText ? undefined : { base, text: value });
  useUnsaved(draft !== undefined);
  const [error, setError] = useState<Error>();
  const save = () => {
    try {
      askToSavePolicies(scope, base, parseItem(text), onReload);
      setError(undefined);
    } catch (refusal) {
      setError(refusal as Error);
    }
  };
  return (
    <Card
      title="Policies"
      actions={
        <>
          <Button onClick={() => (draft ? askToDiscard(onReload) : onReload())}>Reload</Button>
          <Button kind="primary" onClick={save}>
            Save policies
          </Button>
        </>
      }
    >
      <p class="muted">Indexing and more. Conflict resolution and unique keys are fixed.</p>
      <Problem error={error} />
      <Editor label="Policies" language="json" value={text} onChange={setText} onSubmit={save} />
    </Card>
  );
}

function askForThroughput(region: string, offer: Offer): void {
  const { offerThroughput, offerAutopilotSettings: autoscale } = offer.content;
  ask({
    title: 'Change the throughput',
    action: 'Apply',
    initial: { units: String(autoscale?.maxThroughput ?? offerThroughput) },
    fields: () => [{ name: 'units', label: autoscale ? 'Maximum RU/s' : 'RU/s', type: 'number' }],
    run({ units }) {
      const content = autoscale
        ? { offerAutopilotSettings: { maxThroughput: Number(units) } }
        : { offerThroughput: Number(units) };
      return sql(region, 'PUT', ['offers', offer.id], { ...offer, content });
    },
  });
}

/** The provisioned throughput of a database or container. */
export function Throughput({ topology, region, path }: { topology: Topology; region: string; path: Path }) {
  const { serverless } = topology.account;
  const offers = useLoad(async () => {
    if (serverless) return { rows: [] };
    const { body } = await sql(region, 'GET', path);
    return readPage<Offer>(region, ['offers'], {
      query: `SELECT * FROM o WHERE o.offerResourceId = ${JSON.stringify(body._rid)}`,
    });
  }, [region, path.join('/')]);
  const offer = offers.data?.rows[0];
  const maximum = offer?.content.offerAutopilotSettings?.maxThroughput;
  return (
    <Card
      title="Throughput"
      actions={offer && <Button onClick={() => askForThroughput(region, offer)}>Change throughput</Button>}
    >
      <Loaded from={offers}>
        {() =>
          offer ? (
            <p class="figure">
              {maximum && 'Autoscale up to '}
              {formatNumber(maximum ?? offer.content.offerThroughput, 'RU/s')}
            </p>
          ) : (
            <p class="muted">
              No throughput is provisioned {serverless ? 'in a serverless account' : 'at this level'}.
            </p>
          )
        }
      </Loaded>
    </Card>
  );
}
