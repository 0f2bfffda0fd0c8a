import { useRef, useState } from 'preact/hooks';
import type { ApiError } from '../api/http.ts';
import type { Scope } from '../api/items.ts';
import { type Page, pathOf, readPage, runStatement } from '../api/sql.ts';
import type { Api } from '../api/types.ts';
import { cqlName, TABLE_DATABASE } from '../explorer/catalog-actions.ts';
import { Editor } from '../ui/editor.tsx';
import { Button, Empty, type Option, Problem, Progress, Select } from '../ui/parts.tsx';
import { route, setParams } from '../ui/state.ts';
import { historyOf, remember } from './history.ts';
import { type Result, Results } from './results.tsx';

const LANGUAGES = {
  sql: 'SQL',
  mongo: 'MongoDB filter or pipeline',
  cassandra: 'CQL',
  gremlin: 'Gremlin',
  table: 'Table filter',
};

function exampleOf(language: Api, { container }: Scope): string {
  const examples = {
    sql: 'SELECT * FROM c',
    mongo: '{}',
    cassandra: `SELECT * FROM ${cqlName(container)}`,
    gremlin: 'g.V().limit(50)',
    table: "PartitionKey ge ''",
  };
  return examples[language];
}

function fetchPage({ scope, language, text, pages }: Result): Promise<Page> {
  const continuation = pages.at(-1)?.continuation;
  if (language !== 'sql') return runStatement(scope.reader, language, scope, text, continuation);
  return readPage(scope.reader, pathOf(scope, 'docs'), {
    query: text,
    continuation,
    size: 100,
    headers: { 'x-orrery-explain': 'true' },
  });
}

/** Statements may write, so they run only on request, and pages are kept instead of being fetched again. */
function useQuery() {
  const [state, setState] = useState<{ result?: Result; error?: ApiError; isRunning?: boolean }>({});
  const latest = useRef<Result | undefined>(undefined);
  const fetchNext = async (result: Result) => {
    latest.current = result;
    setState({ result, isRunning: true });
    const outcome = await fetchPage(result).then(
      (page) => ({ result: { ...result, pages: [...result.pages, page] } }),
      (error) => ({ result, error }),
    );
    if (latest.current === result) setState(outcome);
  };
  return { ...state, fetchNext };
}

function describePosition(text: string, position: number): string {
  const lines = text.slice(0, position).split('\n');
  return `Line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`;
}

export function QueryTab({ scope }: { scope: Scope }) {
  const { params } = route.value;
  const languages: Api[] =
    scope.api === 'sql'
      ? ['sql', scope.database === TABLE_DATABASE ? 'table' : 'gremlin']
      : [scope.api, 'sql'];
  const first = languages.find((name) => name === params.language) ?? scope.api;
  const [{ language, text }, setDraft] = useState({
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
          language={language}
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
            onChange={(name) => setDraft({ language: name as Api, text: exampleOf(name as Api, scope) })}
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
