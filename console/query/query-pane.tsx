/** One query: its editor and its results. */
import { useMemo, useRef, useState } from 'preact/hooks';
import { ApiError } from '../api/http.ts';
import type { Scope } from '../api/items.ts';
import type { ItemSource } from '../explorer/item-source.ts';
import type { TextRange } from '../ui/code-mirror.ts';
import { Editor } from '../ui/editor.tsx';
import { Button, Empty, type Option, Problem, Progress, Select } from '../ui/parts.tsx';
import { setParams } from '../ui/state.ts';
import { completionsOf } from './completions.ts';
import { historyOf, remember } from './history.ts';
import { IndexAdvice, splitAdvice } from './index-advice.tsx';
import { Results } from './results.tsx';
import { exampleOf, LANGUAGES, type Language, languagesOf } from './statements.ts';
import { useQuery } from './use-query.ts';

export interface Query {
  language: Language;
  text: string;
  /** The name that it is saved under. */
  name?: string;
}

export interface Draft extends Query {
  id: number;
}

interface Props {
  scope: Scope;
  source?: ItemSource;
  draft: Draft;
  saved: Query[];
  /** The fields that the editor completes. */
  paths: string[];
  isShown: boolean;
  onChange(changes: Partial<Query>): void;
  onOpen(query: Query): void;
  onSave(): void;
  onForget(): void;
}

function describePosition(text: string, position: number): string {
  const lines = text.slice(0, position).split('\n');
  return `Line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`;
}

function Picker(props: { label: string; summary: string; queries: Query[]; onOpen(query: Query): void }) {
  const { label, summary, queries, onOpen } = props;
  if (queries.length === 0) return null;
  const options = queries.map(
    ({ name, text }, index): Option => [String(index), (name ?? text).slice(0, 100)],
  );
  return (
    <Select
      label={label}
      value=""
      options={[['', `${queries.length} ${summary}`, true], ...options]}
      onChange={(index) => onOpen(queries[Number(index)] as Query)}
    />
  );
}

export function QueryPane({ scope, source, draft, saved, paths, isShown, ...actions }: Props) {
  const { language, text } = draft;
  const { result, error: failure, isRunning, fetchNext } = useQuery();
  const [selection, setSelection] = useState<TextRange>();
  /** The whole text at the last run, and where in it the statement began. */
  const ran = useRef({ text, from: 0, count: 0 });
  const [refusal, advice] = splitAdvice(failure?.message ?? '');
  const error = useMemo(() => {
    if (advice !== undefined) return new ApiError(refusal);
    if (failure?.position === undefined) return failure;
    return Object.assign(new ApiError(failure.message), { position: failure.position + ran.current.from });
  }, [failure]);
  if (!isShown) return null;
  const selected =
    selection && text.slice(selection.from, selection.to).trim() !== '' ? selection : undefined;
  const run = () => {
    const statement = text.slice(selected?.from, selected?.to);
    ran.current = { text, from: selected?.from ?? 0, count: ran.current.count + 1 };
    remember(scope, language, statement);
    setParams({ language, query: statement });
    void fetchNext({ scope, language, text: statement, pages: [] });
  };
  const setLanguage = (next: Language) =>
    actions.onChange({
      language: next,
      text: text === exampleOf(language, scope) ? exampleOf(next, scope) : text,
    });
  const nameOf = (name: Language) =>
    name === 'sql' && scope.api !== 'sql' ? 'SQL, on the stored form' : LANGUAGES[name];
  return (
    <>
      <div class="card stack query-editor">
        <Editor
          label="Query"
          language={language === 'command' ? 'mongo' : language}
          value={text}
          error={error}
          isShort
          complete={(before) => completionsOf(language, paths, before)}
          onSubmit={run}
          onSelect={setSelection}
          onChange={(value) => actions.onChange({ text: value })}
        />
        <div class="row">
          <Button kind="primary" onClick={run}>
            {selected ? 'Run selection' : 'Run'}
          </Button>
          <Button onClick={actions.onSave}>Save query</Button>
          {saved.some(({ name }) => name === draft.name) && (
            <Button onClick={actions.onForget}>Delete query</Button>
          )}
          <small class="muted grow">{isRunning ? <Progress text="Running…" /> : 'Ctrl+Enter'}</small>
          <div class="row">
            <Select
              label="Language"
              value={language}
              options={languagesOf(scope).map((name) => [name, nameOf(name)])}
              onChange={(name) => setLanguage(name as Language)}
            />
            <Picker label="Saved" summary="saved" queries={saved} onOpen={actions.onOpen} />
            <Picker label="History" summary="recent" queries={historyOf(scope)} onOpen={actions.onOpen} />
          </div>
        </div>
        <Problem error={error}>
          {error?.position !== undefined && (
            <strong>{describePosition(ran.current.text, error.position)}</strong>
          )}
        </Problem>
        {advice && <IndexAdvice container={scope} advice={advice} />}
      </div>
      {!result && <Empty title="Run a query to see its results" />}
      {result && result.pages.length > 0 && (
        <Results key={ran.current.count} result={result} source={source} onMore={() => fetchNext(result)} />
      )}
    </>
  );
}
