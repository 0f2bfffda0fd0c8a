import { diffArrays } from 'diff';
import { useMemo } from 'preact/hooks';
import { Scroll, type Tone } from './parts.tsx';

const TIMEOUT_MS = 300;

/** One side of a diff of formatted JSON: `text`, with the lines marked that `other` lacks. */
export function Diff({ text, other, tone }: { text: string; other: string; tone: Tone }) {
  const parts = useMemo(() => {
    const lines = text.split('\n');
    const comparator = (a: string, b: string) => a === b || a === `${b},` || b === `${a},`;
    const changes = diffArrays(other.split('\n'), lines, { comparator, timeout: TIMEOUT_MS });
    return changes?.filter(({ removed }) => !removed) ?? [{ added: true, value: lines }];
  }, [text, other]);
  return (
    <Scroll>
      <pre class="diff">
        {parts.map(({ added, value }, index) =>
          added ? (
            <mark key={index} class={tone}>
              {value.join('\n')}
            </mark>
          ) : (
            <span key={index}>{value.join('\n')}</span>
          ),
        )}
      </pre>
    </Scroll>
  );
}
