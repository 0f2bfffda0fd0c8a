/** Progress and outcome of actions, in a corner of the page. */
import { Badge, Button, Problem, Progress } from './parts.tsx';
import { refresh, Store, useStore } from './state.ts';

interface Task {
  title: string;
  progress?: string;
  isDone?: boolean;
  error?: Error;
  warning?: string;
}

/** The result of an action that has succeeded at a cost which the user must know. */
export class Warning {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export type Report = (progress: string) => void;

const DONE_SHOWN_MS = 2500;
const tasks = new Store<Task[]>([]);
const dismiss = (task: Task) => tasks.set(tasks.value.filter((other) => other !== task));

/** Runs an action, then reloads the page's data. An error or a `Warning` stays until it is dismissed. */
export async function perform(title: string, work: (report: Report) => Promise<unknown>): Promise<void> {
  const task: Task = { title };
  const update = (change: Partial<Task>) => {
    Object.assign(task, change);
    tasks.set(tasks.value);
  };
  tasks.set([...tasks.value.filter((other) => !other.isDone && other.title !== title), task]);
  try {
    const result = await work((progress) => update({ progress }));
    if (result instanceof Warning) update({ warning: result.text });
    else {
      update({ isDone: true });
      setTimeout(() => dismiss(task), DONE_SHOWN_MS);
    }
  } catch (error) {
    update({ error: error as Error });
  }
  refresh();
}

export function Tasks() {
  return (
    <section class="tasks stack" aria-label="Activity" aria-live="polite">
      {useStore(tasks).map((task) => (
        <div class="card stack" key={task.title}>
          <div class="row">
            <strong class="grow">{task.title}</strong>
            {task.isDone && <Badge tone="good">{task.progress ?? 'Done'}</Badge>}
            {(task.error || task.warning) && (
              <Button kind="quiet" onClick={() => dismiss(task)}>
                Dismiss
              </Button>
            )}
            {!task.isDone && !task.error && !task.warning && <Progress text={task.progress ?? 'Working…'} />}
          </div>
          <Problem error={task.error} />
          {task.warning && <p class="notice warn">{task.warning}</p>}
        </div>
      ))}
    </section>
  );
}
