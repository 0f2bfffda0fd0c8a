/**
 * Runs one script in its own realm: an instance of QuickJS in WebAssembly, with its own memory.
 *
 * The WebAssembly memory's maximum enforces the memory limit, because QuickJS's own limit counts allocations,
 * not bytes. Disposing of an instance that has reached the limit may abort, so an instance serves one run and
 * is then left to the garbage collector. Interrupts stop endless loops and regular expressions.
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

/** The package's types describe its CommonJS form, where the default export is nested one level deeper. */
const VARIANT = releaseSync as unknown as QuickJSSyncVariant;
const WASM = '@jitl/quickjs-wasmfile-release-sync/wasm';
const PAGE_BYTES = 64 << 10;
/** The memory that the WebAssembly module requires at instantiation. */
const INITIAL_PAGES = 256;
/** With a larger stack, deep recursion would overflow the host's own stack first. */
const STACK_BYTES = 256 << 10;
/** Far deeper than any item or value, and far shallower than the host's stack allows. */
const REPORT_DEPTH_MAX = 1024;
/**
 * How much of a thread's 64 MB heap a parsed report may take. It must be estimated before parsing: when one
 * large allocation does not fit, V8 aborts the whole process, not just the thread.
 */
const REPORT_BYTES_MAX = 48 << 20;
/** A character takes two bytes in the text, and two more in the parsed value. */
const CHARACTER_BYTES = 4;
const NESTED_BYTES = 64;
const MEMBER_BYTES = 16;

export type SandboxRuntime = Pick<Runtime, 'nowMs' | 'monotonicMs' | 'random'>;

/** The outcome of a step: the guest's report as parsed JSON, or the limit that it exceeded. */
export type SandboxReport =
  | { readonly kind: 'report'; readonly report: JsonObject }
  | { readonly kind: 'time' | 'memory' | 'crash'; readonly message: string };

/** The time and interrupts that the run has left for this step. */
export interface StepLimits {
  readonly timeMs: number;
  readonly interrupts: number;
}

/** An instance of QuickJS with its own memory. */
export interface ScriptInstance {
  readonly engine: QuickJSWASMModule;
  readonly isFull: () => boolean;
}

let compiled: Promise<WasmModule> | undefined;

/** `memoryBytes` is the maximum size of the instance's memory. */
export async function loadInstance(memoryBytes: number): Promise<ScriptInstance> {
  compiled ??= compileWasm(WASM);
  const memory = createWasmMemory(INITIAL_PAGES, Math.floor(memoryBytes / PAGE_BYTES));
  const parts = { wasmModule: (await compiled) as never, wasmMemory: memory as never };
  const engine = await newQuickJSWASMModuleFromVariant(newVariant(VARIANT, parts));
  // Memory grows in steps, and a step that does not fit is refused, so it is full somewhat below the maximum.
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

  /** A fresh realm in a new instance, ready for a script. */
  static async create(runtime: SandboxRuntime, memoryBytes: number): Promise<Sandbox> {
    return Sandbox.in(await loadInstance(memoryBytes), runtime);
  }

  /** A fresh realm in an instance that other runs share. Call `dispose` afterwards. */
  static in(instance: ScriptInstance, runtime: SandboxRuntime): Sandbox {
    return new Sandbox(instance, runtime);
  }

  /** Frees the realm's memory in its instance. Do not call it after a limit was exceeded: it could abort. */
  dispose(): void {
    this.#ends.dispose();
    this.#context.dispose();
    this.#engine.dispose();
  }

  /**
   * Passes JSON text to an entry point of the guest, and runs the guest until it waits for the host or is
   * done.
   */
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
      // QuickJS aborted, or the host's stack overflowed. The instance's state is unknown.
      return this.#broken(String(error));
    }
  }

  /** The interrupts that remain after the last step. */
  get interruptsLeft(): number {
    return Math.max(0, this.#interruptsLeft);
  }

  /** Calls an entry point of the guest. Only `report` returns a `text`. */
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

  /** Runs the script's pending promise jobs. */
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

  /** Undefined if the value is not a string, or is too long to copy out. */
  #textOf(value: QuickJSHandle): string | undefined {
    const context = this.#context;
    if (context.typeof(value) !== 'string') return undefined;
    const length = context.getProp(value, 'length').consume((count) => context.getNumber(count));
    return length * CHARACTER_BYTES <= REPORT_BYTES_MAX ? context.getString(value) : undefined;
  }

  /** Classifies a failure. When its memory is full, QuickJS cannot always report that itself. */
  #broken(message: string): SandboxReport {
    if (this.#isInterrupted) return TIME;
    return this.#isFull() ? MEMORY : { kind: 'crash', message: message.slice(0, 200) };
  }
}

/** Whether JSON text is within the limits of depth and size. */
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
