import { useLayoutEffect, useRef } from 'preact/hooks';
import type { EditorHandle, EditorOptions } from './code-mirror.ts';
import { Problem } from './parts.tsx';
import { useLoad } from './state.ts';

/** A code editor. An error with a `position` is underlined there. */
export function Editor(props: EditorOptions & { error?: Error; isShort?: boolean }) {
  const { data: library, error } = useLoad(() => import('./code-mirror.ts'), []);
  const host = useRef<HTMLDivElement>(null);
  const editor = useRef<EditorHandle | undefined>(undefined);
  const latest = useRef(props);
  latest.current = props;
  useLayoutEffect(() => {
    if (host.current) editor.current = library?.mountEditor(host.current, () => latest.current);
    return () => editor.current?.destroy();
  }, [library, props.language]);
  useLayoutEffect(() => editor.current?.setText(props.value), [props.value]);
  useLayoutEffect(() => editor.current?.markError(props.error), [props.error]);
  return error ? (
    <Problem error={error} />
  ) : (
    <div ref={host} class={props.isShort ? 'editor short' : 'editor'} />
  );
}
