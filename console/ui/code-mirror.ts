/** CodeMirror, which loads with the first editor. */
import { autocompletion, type CompletionContext, insertCompletionText } from '@codemirror/autocomplete';
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
import { bracketMatching, HighlightStyle, StreamLanguage, syntaxHighlighting } from '@codemirror/language';
import { javascript, json } from '@codemirror/legacy-modes/mode/javascript';
import { cassandra, sql } from '@codemirror/legacy-modes/mode/sql';
import { setDiagnostics } from '@codemirror/lint';
import { EditorView, keymap, lineNumbers } from '@codemirror/view';
import { tags } from '@lezer/highlight';

function dialect(keywords: string) {
  const words = (text: string) => Object.fromEntries(text.split(' ').map((word) => [word, true]));
  return sql({
    keywords: words(keywords),
    builtin: {},
    atoms: words('true false null undefined'),
    support: words('doubleQuote'),
  });
}

const MODES = {
  json,
  javascript,
  cassandra,
  mongo: json,
  gremlin: javascript,
  table: dialect('eq ne gt ge lt le and or not datetime guid binary'),
  sql: dialect(
    'select distinct top value from join in where and or not like escape between exists array as ' +
      'group order by rank asc desc offset limit udf',
  ),
};

const HIGHLIGHTS = HighlightStyle.define([
  { tag: tags.keyword, color: 'var(--info)', fontWeight: '600' },
  { tag: tags.string, color: 'var(--good)' },
  { tag: tags.propertyName, color: 'var(--info)' },
  { tag: [tags.number, tags.atom, tags.bool], color: 'var(--warn)' },
  { tag: tags.comment, color: 'var(--muted)' },
]);

const THEME = EditorView.theme({
  '&': { height: '100%' },
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { font: 'var(--code)' },
  '.cm-content': { caretColor: 'var(--text)', padding: '8px 0' },
  '.cm-gutters, .cm-tooltip': { background: 'var(--page)', color: 'var(--muted)', border: 'none' },
  '.cm-tooltip.cm-tooltip-autocomplete': {
    background: 'var(--surface)',
    color: 'var(--text)',
    border: '1px solid var(--line)',
    borderRadius: '6px',
    boxShadow: '0 6px 24px #0003',
    overflow: 'hidden',
  },
  '.cm-tooltip.cm-tooltip-autocomplete > ul': { font: 'var(--code)' },
  '.cm-tooltip.cm-tooltip-autocomplete > ul > li': { padding: '3px 10px' },
  '.cm-tooltip-autocomplete ul li[aria-selected]': { background: 'var(--info)', color: 'var(--surface)' },
  '.cm-lintRange-error': { backgroundColor: 'color-mix(in srgb, var(--bad) 12%, transparent)' },
});

/** Chromium would copy the replaced text's colour into an inline style, which the page's policy forbids. */
function typeOverSelection({ inputType, data }: InputEvent, view: EditorView): boolean {
  if (inputType !== 'insertText' || data === null || view.state.selection.main.empty) return false;
  view.dispatch(view.state.replaceSelection(data), { userEvent: 'input.type', scrollIntoView: true });
  return true;
}

/** `text` is inserted in place of the label, and of the `replaces` characters before the word. */
export type Completion = { label: string; type: string; boost?: number; text?: string; replaces?: number };
export type TextRange = { from: number; to: number };

export interface EditorOptions {
  label: string;
  language: keyof typeof MODES;
  value: string;
  onChange(value: string): void;
  /** Called on Ctrl+Enter. */
  onSubmit?(): unknown;
  onSelect?(range: TextRange | undefined): void;
  /** The words that can follow `before`, which is the line up to the word being typed. */
  complete?(before: string): Completion[];
}

export interface EditorHandle {
  setText(text: string): void;
  markError(error?: { message: string; position?: number }): void;
  destroy(): void;
}

const WORD = /[\p{L}\d_$]*$/u;

function completeWord({ state, pos, explicit }: CompletionContext, { complete }: EditorOptions) {
  const line = state.sliceDoc(Math.max(state.doc.lineAt(pos).from, pos - 250), pos);
  const word = WORD.exec(line)?.[0] ?? '';
  const before = line.slice(0, line.length - word.length);
  const isWanted = explicit || (word === '' ? /[^\d]\.$/.test(before) : !/^\d/.test(word));
  if (!isWanted || !complete) return null;
  const options = complete(before).map(({ text, replaces = 0, ...option }) => ({
    ...option,
    apply: (view: EditorView, _: unknown, from: number, to: number) =>
      view.dispatch(insertCompletionText(view.state, text ?? option.label, from - replaces, to)),
  }));
  return { from: pos - word.length, options };
}

export function mountEditor(host: HTMLElement, options: () => EditorOptions): EditorHandle {
  const { label, language, value } = options();
  // In a shadow root CodeMirror needs no inline style sheet, which the content security policy forbids.
  const root = host.shadowRoot ?? host.attachShadow({ mode: 'open' });
  const submit = () => {
    options().onSubmit?.();
    return true;
  };
  const view = new EditorView({
    root,
    parent: root,
    doc: value,
    extensions: [
      THEME,
      EditorView.domEventHandlers({ beforeinput: typeOverSelection }),
      lineNumbers(),
      history(),
      bracketMatching(),
      options().complete
        ? autocompletion({ icons: false, override: [(context) => completeWord(context, options())] })
        : [],
      StreamLanguage.define(MODES[language]),
      syntaxHighlighting(HIGHLIGHTS),
      keymap.of([{ key: 'Mod-Enter', run: submit }, ...defaultKeymap, ...historyKeymap]),
      EditorView.lineWrapping,
      EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' }),
      EditorView.updateListener.of(({ docChanged, selectionSet, state }) => {
        const { from, to, empty } = state.selection.main;
        if (docChanged) options().onChange(state.doc.toString());
        if (docChanged || selectionSet) options().onSelect?.(empty ? undefined : { from, to });
      }),
    ],
  });
  options().onSelect?.(undefined);
  return {
    setText(text) {
      const { doc } = view.state;
      if (text !== doc.toString()) view.dispatch({ changes: { from: 0, to: doc.length, insert: text } });
    },
    markError({ message, position } = { message: '' }) {
      const { state } = view;
      const from = Math.max(0, Math.min(position ?? 0, state.doc.length - 1));
      const to = Math.min(state.doc.length, Math.max(from + 1, state.wordAt(from)?.to ?? 0));
      view.dispatch(
        setDiagnostics(state, position === undefined ? [] : [{ from, to, message, severity: 'error' }]),
      );
    },
    destroy: () => view.destroy(),
  };
}
