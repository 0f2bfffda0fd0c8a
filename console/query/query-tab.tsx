import { useState } from 'preact/hooks';
import type { Scope } from '../api/items.ts';
import { Editor } from '../ui/editor.tsx';
import { Button, Empty, type Option, Problem, Progress, Select } from '../ui/parts.tsx';
import { route, setParams } from '../ui/state.ts';
import { historyOf, remember } from './history.ts';
import { Results } from './results.tsx';
import { exampleOf, LANGUAGES, type Language, languagesOf } from './statements.ts';
import { useQuery } from './use-query.ts';

function describePosition(text: string, position: number): string {
  const lines = text.slice(0, position).split('\n');
  return `Line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`;
}

export function QueryTab({ scope }: { scope: Scope }) {
  const { params } = route.value;
  const languages = languagesOf(scope);
  const first = languages.find((name) => name === params.language) ?? scope.api;
  const [{ language, text }, setDraft] = useState<{ language: Language; text: string }>({
    language: first,
    text: params.query ?? exampleOf(first, scope),
  });
  const { result, error, isRunning, fetchNext } = useQuery();
  const history = historyOf(scope);
  const run = () => {
    remember(scope, language, text);
    setParams({ language, query: text });
    void fetchNext({ scope, language, text, pages: [] });
  };
  return (
    <>
      <div class="card stack">
        <Editor
          label="Query"
          language={language === 'command' ? 'mongo' : language}
          value={text}
          error={error}
          isShort
          onSubmit={run}
          onChange={(value) => setDraft((old) => ({ ...old, text: value }))}
        />
        <div class="row">
          <Button kind="primary" onClick={run}>
            Run
          </Button>
          <small class="muted grow">{isRunning ? <Progress text="Running…" /> : 'Ctrl+Enter'}</small>
          <Select
            label="Language"
            value={language}
            options={languages.map((name) => [name, LANGUAGES[name]])}
            onChange={(name) =>
              setDraft({
                language: name as Language,
                text: text === exampleOf(language, scope) ? exampleOf(name as Language, scope) : text,
              })
            }
          />
          <Select
            label="History"
            value=""
            options={[
              ['', `${history.length} recent`, true],
              ...history.map((entry, index): Option => [String(index), entry.text.slice(0, 100)]),
            ]}
            onChange={(index) => setDraft((old) => history[Number(index)] ?? old)}
          />
        </div>
        <Problem error={error}>
          {result && error?.position !== undefined && (
            <strong>{describePosition(result.text, error.position)}</strong>
          )}
        </Problem>
      </div>
      {!result && <Empty title="Run a query to see its results" />}
      {result && result.pages.length > 0 && <Results result={result} onMore={() => fetchNext(result)} />}
    </>
  );
}
