import { useRef, useState } from 'preact/hooks';
import type { ApiError } from '../api/http.ts';
import type { Page } from '../api/sql.ts';
import { ask } from '../ui/dialog.tsx';
import { fetchPage, isRefusedWrite, type Statement } from './statements.ts';

/** A statement, and the pages fetched so far. */
export interface Result extends Statement {
  pages: Page[];
}

const QUOTED_LENGTH_MAX = 300;

function askToWrite({ scope, text }: Statement, run: () => void): void {
  const quoted = text.length > QUOTED_LENGTH_MAX ? `${text.slice(0, QUOTED_LENGTH_MAX)}…` : text;
  ask({
    title: 'Run a statement that writes?',
    text: `It can change or delete data of ${scope.database} in every region, and cannot be undone: ${quoted}`,
    action: `Run in ${scope.writer}`,
    isDestructive: true,
    isSilent: true,
    run: async () => run(),
  });
}

/** Statements may write, so they run only on request, and pages are kept instead of being fetched again. */
export function useQuery() {
  const [state, setState] = useState<{ result?: Result; error?: ApiError; isRunning?: boolean }>({});
  const latest = useRef<Result | undefined>(undefined);
  const fetchNext = async (result: Result): Promise<void> => {
    latest.current = result;
    setState({ result, isRunning: true });
    const outcome = await fetchPage(result, result.pages.at(-1)?.continuation).then(
      (page) => ({ result: { ...result, pages: [...result.pages, page] }, error: undefined }),
      (error) => ({ result, error }),
    );
    if (latest.current !== result) return;
    if (result.mayWrite || !isRefusedWrite(outcome.error)) return setState(outcome);
    setState({});
    askToWrite(result, () => void fetchNext({ ...result, mayWrite: true }));
  };
  return { ...state, fetchNext };
}
