/** Stored procedures, triggers and user-defined functions. */
import { useState } from 'preact/hooks';
import { explainStale, ifMatch, keyHeader, type Scope } from '../api/items.ts';
import { type Item, parseJson, pretty } from '../api/json.ts';
import { pathOf, readPage, sql } from '../api/sql.ts';
import { ask, askToDelete } from '../ui/dialog.tsx';
import { Editor } from '../ui/editor.tsx';
import { Button, Card, Loaded, Scroll, Select } from '../ui/parts.tsx';
import { href, route, setParams, useLoad, useSingleRun, useStore } from '../ui/state.ts';
import { perform } from '../ui/tasks.tsx';
import { releaseDrafts, useUnsaved } from './unsaved.ts';

type Script = { id: string; body: string; triggerType?: string; triggerOperation?: string };

const KINDS = { sprocs: 'Stored procedures', triggers: 'Triggers', udfs: 'Functions' };
type Kind = keyof typeof KINDS;

const TEMPLATES: Record<Kind, Script> = {
  sprocs: {
    id: '',
    body: "function greet(name) {\n  getContext().getResponse().setBody('Hello, ' + name);\n}",
  },
  triggers: {
    id: '',
    body: 'function validate() {\n  const item = getContext().getRequest().getBody();\n}',
    triggerType: 'Pre',
    triggerOperation: 'All',
  },
  udfs: { id: '', body: 'function withTax(price) {\n  return price * 1.2;\n}' },
};

export function ScriptsTab({ scope }: { scope: Scope }) {
  const { params } = useStore(route);
  const kind = params.kind === 'triggers' || params.kind === 'udfs' ? params.kind : 'sprocs';
  const scripts = useLoad(
    () => readPage<Script>(scope.reader, pathOf(scope, kind), { size: 1000 }),
    [params.region, kind],
  );
  const chosen = scripts.data?.rows.find(({ id }) => id === params.script);
  return (
    <div class="split">
      <div class="card stack">
        <Select
          label="Kind"
          value={kind}
          options={Object.entries(KINDS)}
          onChange={(name) => setParams({ kind: name, script: undefined })}
        />
        <Loaded from={scripts}>
          {({ rows }) => (
            <nav class="list" aria-label="Scripts">
              {[...rows, undefined].map((script) => (
                <a
                  key={script?.id}
                  href={href('data', { ...params, script: script?.id })}
                  aria-current={script === chosen}
                >
                  <span>{script?.id ?? '+ New script'}</span>
                </a>
              ))}
            </nav>
          )}
        </Loaded>
      </div>
      <ScriptEditor key={`${kind}/${chosen?.id ?? ''}`} scope={scope} kind={kind} script={chosen} />
    </div>
  );
}

function askToExecute(scope: Scope, id: string, onResult: (text: string) => void): void {
  ask({
    title: `Execute ${id}`,
    text: 'The saved version runs as one transaction.',
    action: 'Execute',
    initial: { key: '[""]', parameters: '[]' },
    fields: () => [
      { name: 'key', label: 'Partition key as a JSON array' },
      { name: 'parameters', label: 'Arguments as a JSON array' },
    ],
    async run({ key, parameters }) {
      const { body } = await sql(
        scope.writer,
        'POST',
        pathOf(scope, 'sprocs', id),
        parseJson(parameters),
        keyHeader(key),
      );
      onResult(pretty(body));
    },
  });
}

function ScriptEditor({ scope, kind, script }: { scope: Scope; kind: Kind; script?: Script }) {
  const [draft, setDraft] = useState<Script & Item>(script ?? TEMPLATES[kind]);
  const [saved, setSaved] = useState(draft);
  const contentOf = ({ id, body, triggerType, triggerOperation }: Script) =>
    JSON.stringify([id, body, triggerType, triggerOperation]);
  useUnsaved(contentOf(draft) !== contentOf(saved), 'kind', 'script');
  const [result, setResult] = useState('');
  const change = (name: string) => (value: unknown) => setDraft((old) => ({ ...old, [name]: value }));
  const path = pathOf(scope, kind, draft.id);
  const save = useSingleRun(() =>
    perform('Save the script', async () => {
      const saving = script
        ? sql(scope.writer, 'PUT', path, draft, ifMatch(draft))
        : sql(scope.writer, 'POST', pathOf(scope, kind), draft);
      change('_etag')((await saving.catch(explainStale)).body._etag);
      setSaved(draft);
      releaseDrafts();
      setParams({ script: draft.id });
    }),
  );
  const remove = () =>
    askToDelete(`the script ${draft.id}`, 'Requests that name it will fail.', () =>
      sql(scope.writer, 'DELETE', path),
    );
  return (
    <Card title={script?.id ?? 'New script'}>
      {!script && (
        <label class="field">
          Name
          <input value={draft.id} onInput={(event) => change('id')(event.currentTarget.value)} />
        </label>
      )}
      {kind === 'triggers' && (
        <div class="row">
          <Select
            label="Type"
            value={draft.triggerType ?? ''}
            options={['Pre', 'Post']}
            onChange={change('triggerType')}
          />
          <Select
            label="Operation"
            value={draft.triggerOperation ?? ''}
            options={['All', 'Create', 'Replace', 'Delete']}
            onChange={change('triggerOperation')}
          />
        </div>
      )}
      <Editor
        label="Script"
        language="javascript"
        value={draft.body}
        onChange={change('body')}
        onSubmit={save}
      />
      <div class="row">
        <Button kind="primary" disabled={!draft.id} onClick={save}>
          Save
        </Button>
        {script && kind === 'sprocs' && (
          <Button onClick={() => askToExecute(scope, script.id, setResult)}>Execute</Button>
        )}
        {script && <Button onClick={remove}>Delete</Button>}
      </div>
      {result && (
        <Scroll>
          <pre>{result}</pre>
        </Scroll>
      )}
    </Card>
  );
}
