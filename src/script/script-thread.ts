/**
 * The entry point of a script thread: executes the steps of one run after another, each run in a fresh
 * sandbox.
 */
import { createNodeRuntime, listenToStarter } from '../runtime/index.ts';
import { Sandbox, type StepLimits } from './sandbox.ts';
import type { StepResult } from './script-session.ts';

/**
 * A message from the pool. `begin` discards the previous run, whatever its state. `prepare` runs nothing, and
 * is answered once a sandbox is ready.
 */
export interface StepRequest {
  readonly end: 'prepare' | 'begin' | 'resume';
  readonly text: string;
  readonly limits: StepLimits;
  readonly memoryBytes: number;
}

const runtime = createNodeRuntime();
let current: Sandbox | undefined;
/** The next run's sandbox, created in advance: instance, realm and prelude take a few milliseconds. */
let spare: { readonly memoryBytes: number; readonly sandbox: Promise<Sandbox> } | undefined;

const post = listenToStarter((message) => void take(message as StepRequest));

async function take({ end, text, limits, memoryBytes }: StepRequest): Promise<void> {
  if (end === 'prepare') {
    spare = { memoryBytes, sandbox: Sandbox.create(runtime, memoryBytes) };
    await spare.sandbox;
    post({ report: { kind: 'report', report: {} }, interruptsLeft: 0 } satisfies StepResult);
    return;
  }
  if (end === 'begin') current = await fresh(memoryBytes);
  if (current === undefined) return;
  const report = current.step(end, text, limits);
  post({ report, interruptsLeft: current.interruptsLeft } satisfies StepResult);
  const isOver = report.kind !== 'report' || report.report.asked === undefined;
  if (!isOver) return;
  current = undefined;
  runtime.soon(() => {
    spare ??= { memoryBytes, sandbox: Sandbox.create(runtime, memoryBytes) };
  });
}

function fresh(memoryBytes: number): Promise<Sandbox> {
  const ready = spare;
  spare = undefined;
  return ready?.memoryBytes === memoryBytes ? ready.sandbox : Sandbox.create(runtime, memoryBytes);
}
