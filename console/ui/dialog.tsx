/** The modal dialog that confirms an action and collects its input. */
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Button, type Option, Problem, Progress, Select } from './parts.tsx';
import { refresh, Store, useStore } from './state.ts';
import { perform, type Report } from './tasks.tsx';

export interface Field<Name> {
  name: Name;
  label: string;
  hint?: string;
  type?: 'number' | 'url';
  options?: readonly Option[];
  isOptional?: boolean;
}

interface Question<Name extends string> {
  title: string;
  text?: string;
  /** What the user should know before confirming. */
  notes?: readonly string[];
  /** Shown below the fields. */
  details?(values: Record<Name, string>): ComponentChildren;
  /** The label of the confirming button. */
  action: string;
  isDestructive?: boolean;
  /** The fields stand in two columns. */
  isWide?: boolean;
  /** The page itself shows the outcome, so no notice reports it. */
  isSilent?: boolean;
  /** While it is false, the user cannot confirm. */
  canRun?: Store<boolean>;
  initial?: Record<Name, string>;
  fields?(values: Record<Name, string>): (Field<NoInfer<Name>> | false)[];
  run(values: Record<Name, string>, report: Report): Promise<unknown>;
}

const current = new Store<Question<string> | undefined>(undefined);

const ALWAYS = new Store(true);

/** Opens the dialog. It shows the action's progress, and keeps the input if the action fails. */
export function ask<Name extends string>(question: Question<Name>): void {
  current.set(question);
}

/** Asks before a deletion. */
export function askToDelete(what: string, text: string, run: Question<never>['run']): void {
  ask({ title: `Delete ${what}?`, text, action: 'Delete', isDestructive: true, run });
}

export function Dialog() {
  const question = useStore(current);
  return question ? <Form key={question} question={question} /> : null;
}

function Form({ question }: { question: Question<string> }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [values, setValues] = useState(question.initial ?? {});
  const [{ progress, error }, setState] = useState<{ progress?: string; error?: Error }>({});
  const running = useRef<Promise<unknown> | undefined>(undefined);
  const { canRun = ALWAYS } = question;
  useStore(canRun);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = async (event: Event) => {
    event.preventDefault();
    // The Enter key that changes a field also submits, before the button is drawn as disabled.
    if (!canRun.value) return;
    setState({ progress: 'Working…' });
    try {
      running.current = question.run(values, (text) => setState({ progress: text }));
      await running.current;
      dialog.current?.close();
    } catch (failure) {
      running.current = undefined;
      setState({ error: failure as Error });
    }
    refresh();
  };
  const onClose = () => {
    const work = running.current;
    // The outcome is reported even if the user did not wait for it.
    if (work !== undefined && !question.isSilent) void perform(question.title.replace(/\?$/, ''), () => work);
    if (current.value === question) current.set(undefined);
  };
  return (
    <dialog
      ref={dialog}
      class={question.isWide ? 'card wide-form' : 'card'}
      aria-labelledby="question"
      onClose={onClose}
    >
      <form class="stack" onSubmit={(event) => void submit(event)}>
        <h2 id="question">{question.title}</h2>
        {question.text && <p class="muted">{question.text}</p>}
        {question.notes?.map((note) => (
          <p key={note} class="notice warn">
            Note: {note}
          </p>
        ))}
        {question
          .fields?.(values)
          .map(
            (field) =>
              field && (
                <Input
                  key={field.name}
                  field={field}
                  value={values[field.name] ?? ''}
                  onChange={(value) => setValues({ ...values, [field.name]: value })}
                />
              ),
          )}
        {question.details?.(values)}
        <Problem error={error} />
        <div class="row dialog-actions">
          <span class="grow">{progress && <Progress text={progress} />}</span>
          <Button onClick={() => dialog.current?.close()}>{progress ? 'Hide' : 'Cancel'}</Button>
          <button
            type="submit"
            class={question.isDestructive ? 'danger' : 'primary'}
            disabled={progress !== undefined || !canRun.value}
          >
            {question.action}
          </button>
        </div>
      </form>
    </dialog>
  );
}

function Input({
  field,
  value,
  onChange,
}: {
  field: Field<string>;
  value: string;
  onChange: (value: string) => void;
}) {
  const { label, options, type, hint, isOptional } = field;
  return (
    <div>
      {options ? (
        <Select label={label} value={value} options={options} onChange={onChange} />
      ) : (
        <label class="field">
          {label}
          <input
            type={type as 'text'}
            step="any"
            value={value}
            required={!isOptional}
            onInput={(event) => onChange(event.currentTarget.value)}
          />
        </label>
      )}
      {hint && <small class="muted">{hint}</small>}
    </div>
  );
}
