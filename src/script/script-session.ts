/** Drives one run step by step, whether its sandbox is on this thread or another. */
import type { Json, JsonObject } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { SandboxReport, StepLimits } from './sandbox.ts';
import {
  ACCEPT_SHARE,
  type HostRequest,
  type ScriptHost,
  type ScriptOutcome,
  type ScriptRun,
} from './script-run.ts';

/** A step's report, and the interrupts that the run has left. */
export interface StepResult {
  readonly report: SandboxReport;
  /** 0 if the step's thread was lost. */
  readonly interruptsLeft: number;
}

/** A fresh sandbox, on this thread or another. */
export interface Stepper {
  step(end: 'begin' | 'resume', text: string, limits: StepLimits): Promise<StepResult> | StepResult;
}

/** The most characters of `console.log` output that are kept, because they are returned in a header. */
const LOG_CHARACTERS_MAX = 4096;

/**
 * Request units for each interrupt. Interrupts are counted, so equal work has an equal charge. The rate lets
 * the smallest throughput, 400 RU/s, pay for scripts that one client runs back to back.
 */
const INTERRUPT_CHARGE = 1 / 32;
/** The count of a step that runs out of time depends on the machine, so the step pays for its time limit. */
const TIMEOUT_CHARGE_PER_SECOND = 50;

export const LATE = failed('time', 'The script did not end within its time.');

export async function runToEnd(
  stepper: Stepper,
  run: ScriptRun,
  host: ScriptHost,
  monotonicMs: () => number,
): Promise<ScriptOutcome> {
  try {
    return await takeSteps(stepper, run, host, monotonicMs);
  } catch (error) {
    if (isTimeout(error)) return LATE;
    throw error;
  }
}

async function takeSteps(
  stepper: Stepper,
  run: ScriptRun,
  host: ScriptHost,
  monotonicMs: () => number,
): Promise<ScriptOutcome> {
  const { limits } = run;
  const startMs = monotonicMs();
  const endMs = Math.min(startMs + limits.timeMs, run.endMs ?? Number.POSITIVE_INFINITY);
  let interrupts = limits.interrupts;
  let end: 'begin' | 'resume' = 'begin';
  let text = beginText(run, endMs - startMs);
  let waiting: HostRequest[] = [];
  // The guest also counts requests, but the script can tamper with that. User-defined functions may make
  // none.
  let requestsLeft = run.kind === 'function' ? 0 : limits.requests;
  for (;;) {
    const timeMs = endMs - monotonicMs();
    if (timeMs <= 0) return LATE;
    const { report, interruptsLeft } = await chargedStep(run, { timeMs, interrupts }, (left) =>
      stepper.step(end, text, left),
    );
    if (report.kind !== 'report') return failed(report.kind, report.message);
    const { asked } = report.report;
    if (!Array.isArray(asked)) return outcomeOf(report.report);
    requestsLeft -= asked.length;
    if (requestsLeft < 0) return failed('crash', 'The script makes more calls than were accepted.');
    waiting = waiting.concat(asked.map(requestOf));
    interrupts = interruptsLeft;
    end = 'resume';
    const answers = await host(waiting, endMs);
    waiting = waiting.slice(answers.length);
    text = JSON.stringify(answers);
  }
}

async function chargedStep(
  { onWork }: ScriptRun,
  limits: StepLimits,
  step: (limits: StepLimits) => ReturnType<Stepper['step']>,
): Promise<StepResult> {
  const timeoutCharge = (Math.ceil(limits.timeMs / 1000) - 1) * TIMEOUT_CHARGE_PER_SECOND;
  try {
    const result = await step(limits);
    const { report, interruptsLeft } = result;
    if (report.kind === 'time') onWork?.(timeoutCharge);
    else if (interruptsLeft > 0) onWork?.((limits.interrupts - interruptsLeft) * INTERRUPT_CHARGE);
    return result;
  } catch (error) {
    if (isTimeout(error)) onWork?.(timeoutCharge);
    throw error;
  }
}

function isTimeout(error: unknown): boolean {
  return error instanceof DatabaseError && error.code === 'ScriptTimeout';
}

function beginText({ endMs, waits, onWork, ...run }: ScriptRun, timeMs: number): string {
  const { limits, isLogging, arguments: values, argumentsText = JSON.stringify(values), ...input } = run;
  const text = JSON.stringify({
    ...input,
    acceptMs: timeMs * ACCEPT_SHARE,
    requestsMax: limits.requests,
    logCharactersMax: isLogging === true ? LOG_CHARACTERS_MAX : 0,
  });
  return `{"arguments":${argumentsText},${text.slice(1)}`;
}

const OPERATIONS: readonly string[] = [
  'create',
  'read',
  'replace',
  'upsert',
  'patch',
  'delete',
  'query',
  'list',
];

/** The guest is untrusted, so a malformed request is turned into one that fails. */
function requestOf(asked: Json): HostRequest {
  const request = isObject(asked) ? asked : {};
  const isKnown = typeof request.op === 'string' && OPERATIONS.includes(request.op);
  return {
    op: isKnown ? (request.op as HostRequest['op']) : 'read',
    link: request.link,
    body: request.body,
    query: request.query,
    options: isObject(request.options) ? request.options : {},
  };
}

function outcomeOf(report: JsonObject): ScriptOutcome {
  const log = typeof report.log === 'string' ? report.log.slice(0, LOG_CHARACTERS_MAX) : '';
  const { thrown } = report;
  const hasRefused = report.hasRefused === true;
  if (thrown === undefined) {
    return { kind: 'done', body: report.body, requestBody: report.requestBody, log, hasRefused };
  }
  const { message, stack, number } = isObject(thrown) ? thrown : {};
  const text = typeof message === 'string' ? message : 'Error';
  if (text === 'InternalError: out of memory') return failed('memory', 'The script used up its memory.', log);
  return {
    kind: 'failed',
    reason: 'exception',
    message: typeof stack === 'string' && stack !== '' ? `${text}\r\nStack trace: ${text}\n${stack}` : text,
    number: typeof number === 'number' && Number.isSafeInteger(number) ? number : undefined,
    log,
    hasRefused,
  };
}

function failed(reason: 'time' | 'memory' | 'crash', message: string, log = ''): ScriptOutcome {
  return { kind: 'failed', reason, message, number: undefined, log, hasRefused: false };
}

function isObject(value: Json | undefined): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
