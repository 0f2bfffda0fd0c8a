/**
 * Calls the JavaScript functions of one command in the sandbox of `src/script`. The command's calls may share
 * a realm, and no other command ever sees it.
 */
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import type { Runtime } from '../../../runtime/index.ts';
import { Responder, SCRIPT_LIMITS, type ScriptRunner } from '../../../script/index.ts';
import { type Doc, fail, type Value } from '../bson/index.ts';
import { GUEST_ERROR_CODES, GUEST_SOURCE } from './guest-source.ts';
import { fromGuest, toGuest } from './script-values.ts';

const MESSAGE_LENGTH_MAX = 1_000;

interface ScriptCallsOptions {
  readonly runner: ScriptRunner;
  readonly runtime: Runtime;
  /** The time until the command times out. */
  readonly remainingMs: () => number;
  readonly onWork: (units: number) => void;
}

/** Each `source` is the text of a function, or of its body. */
export class ScriptCalls {
  readonly #responder: Responder;
  readonly #remainingMs: () => number;

  constructor({ remainingMs, ...options }: ScriptCallsOptions) {
    const endMs = () => options.runtime.monotonicMs() + remainingMs();
    this.#responder = new Responder({ ...options, source: GUEST_SOURCE, endMs });
    this.#remainingMs = remainingMs;
  }

  call(source: string, values: Value[]): Promise<Value> {
    return this.#ask('call', source, values);
  }

  /** Whether the function's result is truthy, with the document as `this`. */
  test(source: string, document: Doc): Promise<Value> {
    return this.#ask('test', source, document);
  }

  /** Calls the function for each row, with the state so far and the row's values. Gives the last result. */
  fold(source: string, state: Value, rows: Value[][]): Promise<Value> {
    return this.#ask('fold', source, [state, rows]);
  }

  async #ask(form: 'call' | 'test' | 'fold', source: string, given: Value): Promise<Value> {
    const hasOwnLimit = this.#remainingMs() > SCRIPT_LIMITS.timeMs;
    const answer = await this.#responder.ask({ form, source, given: toGuest(given) }, source);
    if (answer.kind === 'answer') return resultOf(answer.value);
    if (answer.reason === 'time' && !hasOwnLimit) fail('MaxTimeMSExpired', 'operation exceeded time limit');
    return fail('JSInterpreterFailure', answer.message.slice(0, MESSAGE_LENGTH_MAX));
  }
}

/** A script must not choose a code on which drivers act, such as that of a lost primary. */
function resultOf(answer: Json | undefined): Value {
  const { value, code, message } = isJsonObject(answer) ? answer : ({} as JsonObject);
  if (typeof message !== 'string') return fromGuest(value);
  const known = GUEST_ERROR_CODES.find((one) => one === code);
  return fail(known ?? 'JSInterpreterFailure', message.slice(0, MESSAGE_LENGTH_MAX).toWellFormed());
}
