/**
 * Asks a script one question after another, for one request.
 *
 * A new realm takes milliseconds, and a message to a running one a fraction of that. So a run stays open
 * while questions keep coming. It ends after a short silence, and also when it has had its thread for a
 * while, so that other requests get their turn and each question has nearly the whole time limit.
 */
import type { Json } from '../base/index.ts';
import type { Runtime } from '../runtime/index.ts';
import {
  type HostResult,
  SCRIPT_LIMITS,
  type ScriptHost,
  type ScriptOutcome,
  type ScriptRun,
  type ScriptRunner,
} from './script-run.ts';

/** A run that gets no question for this long ends. It is about the cost of a new one. */
const IDLE_MS = 5;
/** A run takes no more questions after this time, or after this many, since a simulated clock may stand. */
const SHARE = { ms: 100, questions: 4_096 };
const END: readonly HostResult[] = [{ resource: undefined }];

type Answer =
  { readonly kind: 'answer'; readonly value: Json | undefined } | Extract<ScriptOutcome, { kind: 'failed' }>;

interface ResponderOptions extends Pick<ScriptRun, 'source' | 'onWork'> {
  readonly runner: ScriptRunner;
  readonly runtime: Pick<Runtime, 'after' | 'monotonicMs'>;
  /** The request's present deadline on the monotonic clock. */
  readonly endMs: () => number;
}

interface Question {
  readonly value: Json;
  readonly topic: string;
  resolve(answer: Answer): void;
  reject(error: unknown): void;
}

export class Responder {
  readonly #options: ResponderOptions;
  /** The first one is being answered. */
  #questions: Question[] = [];
  #isRunning = false;
  /** Set while a run waits for a question. */
  #wake: (() => void) | undefined;

  constructor(options: ResponderOptions) {
    this.#options = options;
  }

  /**
   * A failed run also fails the waiting questions on the same `topic`, each of which might take the whole
   * time limit again. Rejects as `ScriptRunner.run`.
   */
  ask(value: Json, topic: string): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.#questions.push({ value, topic, resolve, reject });
      if (this.#isRunning) this.#wake?.();
      else void this.#runAll();
    });
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true;
    while (this.#questions.length > 0) await this.#run(this.#questions[0] as Question);
    this.#isRunning = false;
  }

  async #run(first: Question): Promise<void> {
    const { runner, runtime, source, onWork } = this.#options;
    const endMs = this.#options.endMs();
    let open: Question | undefined = first;
    let count = 0;
    /** At its deadline, a run ends although its host still waits. */
    let isOver = false;
    const host: ScriptHost = async ([request], runEndMs) => {
      // The script can tamper with the guest's side, and report an answer too many.
      if (open === undefined) return END;
      this.#take().resolve({ kind: 'answer', value: request?.body });
      open = undefined;
      if (this.#questions.length === 0) await this.#nextQuestion();
      const dueMs = runtime.monotonicMs() + SCRIPT_LIMITS.timeMs - SHARE.ms;
      if (isOver || ++count >= SHARE.questions || runEndMs < Math.min(dueMs, this.#options.endMs()))
        return END;
      open = this.#questions[0];
      return [{ resource: open?.value }];
    };
    try {
      const run = { source, arguments: [first.value], limits: SCRIPT_LIMITS, endMs, onWork };
      const outcome = await runner.run({ kind: 'responder', ...run }, host);
      if (open && outcome.kind === 'failed') this.#failAll(open.topic, outcome);
      else if (open) this.#take().resolve({ kind: 'answer', value: undefined });
    } catch (error) {
      if (open) this.#take().reject(error);
    } finally {
      isOver = true;
      this.#wake?.();
    }
  }

  #failAll(topic: string, failure: Answer): void {
    for (const question of this.#questions) if (question.topic === topic) question.resolve(failure);
    this.#questions = this.#questions.filter((question) => question.topic !== topic);
  }

  #take(): Question {
    return this.#questions.shift() as Question;
  }

  #nextQuestion(): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#options.runtime.after(IDLE_MS, () => this.#wake?.());
      this.#wake = () => {
        this.#wake = undefined;
        cancel();
        resolve();
      };
    });
  }
}
