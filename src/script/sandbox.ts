/**
 * One script in a realm of its own: an instance of QuickJS in WebAssembly with its own memory.
 *
 * The memory's maximum is the limit that holds: QuickJS's own limit counts allocations, not bytes. After it
 * was reached, tearing the instance down in order may abort, so an instance is never disposed of: it is
 * dropped whole, and serves one run only. Interrupts end loops and regular expressions that never would.
 */
import releaseSync from '@jitl/quickjs-wasmfile-release-sync';
import {
  newQuickJSWASMModuleFromVariant,
  newVariant,
  type QuickJSContext,
  type QuickJSHandle,
  type QuickJSRuntime,
  type QuickJSSyncVariant,
  type QuickJSWASMModule,
  Scope,
} from 'quickjs-emscripten-core';
import { isJsonObject, type Json, type JsonObject } from '../base/index.ts';
import { compileWasm, createWasmMemory, type Runtime, type WasmModule } from '../runtime/index.ts';
import { GUEST_PRELUDE } from './guest-prelude.ts';
import { SPATIAL_CHARACTERS_MAX, spatialSteps } from './guest-spatial.ts';

/** The package's types describe its CommonJS form, where the default is one step further in. */
const VARIANT = releaseSync as unknown as QuickJSSyncVariant;
const WASM = '@jitl/quickjs-wasmfile-release-sync/wasm';
const PAGE_BYTES = 64 << 10;
/** What the module asks for at its birth. */
const INITIAL_PAGES = 256;
/** More would let deep recursion run into the end of the host's own stack first. */
const STACK_BYTES = 256 << 10;
/** Far more than any item or value has, far less than the host's stack bears. */
const REPORT_DEPTH_MAX = 1024;
/**
 * Of the 64 MB of a thread's heap, what a report may take once it is parsed. It has to be known before: when
 * one large allocation does not fit, V8 ends the whole process, not the thread.
 */
const REPORT_BYTES_MAX = 48 << 20;
/** In the text and again in a value, with two bytes each. */
const CHARACTER_BYTES = 4;
const NESTED_BYTES = 64;
const MEMBER_BYTES = 16;

export type SandboxRuntime = Pick<Runtime, 'nowMs' | 'monotonicMs' | 'random'>;

/** What a step came to: the script's own words as parsed JSON, or the limit that it broke. */
export type SandboxReport =
  | { readonly kind: 'report'; readonly report: JsonObject }
  | { readonly kind: 'time' | 'memory' | 'crash'; readonly message: string };

/** What one step may use of what its run has left. */
export interface StepLimits {
  readonly timeMs: number;
  readonly interrupts: number;
}

/** An instance of the engine with a memory of its own. */
export interface ScriptInstance {
  readonly engine: QuickJSWASMModule;
  readonly isFull: () => boolean;
}

let compiled: Promise<WasmModule> | undefined;

/** `memoryBytes`: the most that the instance can ever have. */
export async function loadInstance(memoryBytes: number): Promise<ScriptInstance> {
  compiled ??= compileWasm(WASM);
  const memory = createWasmMemory(INITIAL_PAGES, Math.floor(memoryBytes / PAGE_BYTES));
  const parts = { wasmModule: (await compiled) as never, wasmMemory: memory as never };
  const engine = await newQuickJSWASMModuleFromVariant(newVariant(VARIANT, parts));
  // It grows in steps, and one that does not fit is refused: full is somewhat less than the maximum.
  return { engine, isFull: () => memory.buffer.byteLength > memoryBytes * 0.85 };
}

export class Sandbox {
  readonly #runtime: SandboxRuntime;
  readonly #engine: QuickJSRuntime;
  readonly #context: QuickJSContext;
  readonly #ends: QuickJSHandle;
  readonly #isFull: () => boolean;
  #deadlineMs = Number.POSITIVE_INFINITY;
  #interruptsLeft = 0;
  #isInterrupted = false;

  private constructor({ engine: quickJs, isFull }: ScriptInstance, runtime: SandboxRuntime) {
    this.#runtime = runtime;
    this.#isFull = isFull;
    this.#engine = quickJs.newRuntime();
    this.#engine.setMaxStackSize(STACK_BYTES);
    const context = this.#engine.newContext();
    this.#context = context;
    const prelude = context.unwrapResult(context.evalCode(GUEST_PRELUDE, 'prelude'));
    const functions = [
      context.newFunction('now', () => context.newNumber(runtime.nowMs())),
      context.newFunction('random', () => context.newNumber(runtime.random())),
      context.newFunction('spatial', (call) => context.newString(this.#spatial(call))),
    ];
    this.#ends = context.unwrapResult(context.callFunction(prelude, context.undefined, ...functions));
    for (const handle of [prelude, ...functions]) handle.dispose();
    this.#engine.setInterruptHandler(() => this.#interrupt());
  }

  /** Counts one interrupt. True once the step has used up its time or its work. */
  #interrupt(): boolean {
    this.#interruptsLeft -= 1;
    this.#isInterrupted ||= this.#interruptsLeft < 0 || this.#runtime.monotonicMs() > this.#deadlineMs;
    return this.#isInterrupted;
  }

  /** The result of a call of `__.spatial` as the text of an array, which is empty for undefined. */
  #spatial(call: QuickJSHandle): string {
    const text = this.#textOf(call);
    if (text === undefined || text.length > SPATIAL_CHARACTERS_MAX || !isBearable(text)) return '[]';
    const steps = spatialSteps(JSON.parse(text) as Json);
    while (!this.#interrupt()) {
      const { done, value } = steps.next();
      if (done === true) return JSON.stringify(value === undefined ? [] : [value]);
    }
    return '[]';
  }

  /** A fresh realm in an instance of its own, ready for a script. */
  static async create(runtime: SandboxRuntime, memoryBytes: number): Promise<Sandbox> {
    return Sandbox.in(await loadInstance(memoryBytes), runtime);
  }

  /** A fresh realm in an instance that others may have used and may use: see `dispose`. */
  static in(instance: ScriptInstance, runtime: SandboxRuntime): Sandbox {
    return new Sandbox(instance, runtime);
  }

  /** Gives back what the realm holds of its instance. Not after a limit was broken: it could abort. */
  dispose(): void {
    this.#ends.dispose();
    this.#context.dispose();
    this.#engine.dispose();
  }

  /** Hands JSON text to one of the guest's ends and runs it until it waits for the host or is done. */
  step(end: 'begin' | 'resume', text: string, limits: StepLimits): SandboxReport {
    this.#deadlineMs = this.#runtime.monotonicMs() + limits.timeMs;
    this.#interruptsLeft = limits.interrupts;
    try {
      const failure = this.#invoke(end, text).failure ?? this.#runJobs();
      if (failure !== undefined) return failure;
      const { text: reported, failure: silence } = this.#invoke('report');
      if (silence !== undefined) return silence;
      const report = reported !== undefined && isBearable(reported) ? (JSON.parse(reported) as Json) : null;
      if (!isJsonObject(report)) {
        return this.#broken('What the script hands out is malformed, too large, or nested too deeply.');
      }
      return this.#isInterrupted ? TIME : { kind: 'report', report };
    } catch (error) {
      // An abort inside, or a host stack that ran out: the instance is in no known state.
      return this.#broken(String(error));
    }
  }

  /** Interrupts that the last step left over. */
  get interruptsLeft(): number {
    return Math.max(0, this.#interruptsLeft);
  }

  /** Calls one of the guest's ends; `text` is what `report` says. */
  #invoke(
    end: 'begin' | 'resume' | 'report',
    argument?: string,
  ): { text?: string | undefined; failure?: SandboxReport } {
    return Scope.withScope((scope) => {
      const context = this.#context;
      const called = scope.manage(context.getProp(this.#ends, end));
      const given = argument === undefined ? [] : [scope.manage(context.newString(argument))];
      const result = context.callFunction(called, this.#ends, ...given);
      if (result.error) return { failure: this.#failure(scope.manage(result.error)) };
      const value = scope.manage(result.value);
      return end === 'report' ? { text: this.#textOf(value) } : {};
    });
  }

  /** What promises of the script wait for. */
  #runJobs(): SandboxReport | undefined {
    while (this.#engine.hasPendingJob()) {
      const result = this.#engine.executePendingJobs(100);
      if (result.error) return this.#failure(result.error);
      result.dispose();
    }
    return undefined;
  }

  #failure(error: QuickJSHandle): SandboxReport {
    const message = this.#context.getProp(error, 'message').consume((text) => this.#textOf(text));
    return this.#broken(message ?? 'It failed without a message.');
  }

  /** Undefined for what is no string, or too long to be copied out. */
  #textOf(value: QuickJSHandle): string | undefined {
    const context = this.#context;
    if (context.typeof(value) !== 'string') return undefined;
    const length = context.getProp(value, 'length').consume((count) => context.getNumber(count));
    return length * CHARACTER_BYTES <= REPORT_BYTES_MAX ? context.getString(value) : undefined;
  }

  /** With its memory full, QuickJS cannot always say so any more. */
  #broken(message: string): SandboxReport {
    if (this.#isInterrupted) return TIME;
    return this.#isFull() ? MEMORY : { kind: 'crash', message: message.slice(0, 200) };
  }
}

/** Whether JSON text keeps the limits of depth and size. */
function isBearable(text: string): boolean {
  let bytes = text.length * CHARACTER_BYTES;
  let depth = 0;
  let isInString = false;
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (character === '\\') at++;
    else if (character === '"') isInString = !isInString;
    else if (isInString) continue;
    else if (character === ',' || character === ':') bytes += MEMBER_BYTES;
    else if (character === ']' || character === '}') depth--;
    else if (character === '[' || character === '{') {
      bytes += NESTED_BYTES;
      if (++depth > REPORT_DEPTH_MAX) return false;
    }
  }
  return bytes <= REPORT_BYTES_MAX;
}

const TIME: SandboxReport = { kind: 'time', message: 'The script did not end within its time.' };
const MEMORY: SandboxReport = { kind: 'memory', message: 'The script used up its memory.' };
