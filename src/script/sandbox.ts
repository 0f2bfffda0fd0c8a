/**
 * Runs one script in its own realm: an instance of QuickJS in WebAssembly, with its own memory.
 *
 * QuickJS enforces the memory limit on the bytes that it allocates, and a script cannot catch that error.
 * Interrupts stop endless loops and regular expressions.
 */
import { JSException, type JSValueHandle, QuickJS, type QuickJSOptions } from 'quickjs-wasi';
import { isJsonObject, type Json, type JsonObject } from '../base/index.ts';
import { compileWasm, type Runtime, type WasmModule } from '../runtime/index.ts';
import { GUEST_PRELUDE } from './guest-prelude.ts';
import { SPATIAL_CHARACTERS_MAX, spatialSteps } from './guest-spatial.ts';
import { UnhandledRejections } from './unhandled-rejections.ts';

const WASM = 'quickjs-wasi/quickjs.wasm';
/** Freed gaps do not count as allocated, so the instance's whole memory may be this many times the limit. */
const FRAGMENTATION_MAX = 2;
/** With a larger stack, deep recursion would overflow the host's own stack first. */
const STACK_BYTES = 256 << 10;
/** Far deeper than any item or value, and far shallower than the host's stack allows. */
const REPORT_DEPTH_MAX = 1024;
/**
 * How much of a thread's heap a parsed report may take. It must be estimated before parsing: when one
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

let compiled: Promise<WasmModule> | undefined;

/** Compiles QuickJS, once. */
function loadEngine(): Promise<WasmModule> {
  compiled ??= compileWasm(WASM);
  return compiled;
}

export class Sandbox {
  readonly #runtime: SandboxRuntime;
  readonly #vm: QuickJS;
  readonly #memoryBytes: number;
  readonly #rejections: UnhandledRejections;
  readonly #ends: JSValueHandle;
  #deadlineMs = Number.POSITIVE_INFINITY;
  #interruptsLeft = 0;
  #exceeded: SandboxReport | undefined;

  private constructor(
    vm: QuickJS,
    runtime: SandboxRuntime,
    memoryBytes: number,
    rejections: UnhandledRejections,
  ) {
    this.#runtime = runtime;
    this.#vm = vm;
    this.#memoryBytes = memoryBytes;
    this.#rejections = rejections;
    const prelude = vm.evalCode(GUEST_PRELUDE, 'prelude');
    const functions = [
      vm.newFunction('now', () => vm.newNumber(runtime.nowMs())),
      vm.newFunction('random', () => vm.newNumber(runtime.random())),
      vm.newFunction('spatial', (call) => vm.newString(this.#spatial(call))),
    ];
    this.#ends = vm.callFunction(prelude, vm.undefined, ...functions);
    for (const handle of [prelude, ...functions]) handle.dispose();
  }

  /** A fresh realm in a new instance, ready for a script. The garbage collector frees it. */
  static async create(runtime: SandboxRuntime, memoryBytes: number): Promise<Sandbox> {
    const rejections = new UnhandledRejections();
    let interrupt = (): boolean => false;
    const options: QuickJSOptions = {
      wasm: await loadEngine(),
      memoryLimit: memoryBytes,
      maxStackSize: STACK_BYTES,
      timezoneOffset: 0,
      interruptHandler: () => interrupt(),
      onUnhandledRejection: (promise, reason, isHandled) => rejections.note(promise, reason, isHandled),
      // `performance.now()` reads this clock, which must be the host's like that of `Date`.
      wasi: (memory: { readonly buffer: ArrayBuffer }) => ({
        clock_time_get(_clock: number, _precision: bigint, result: number) {
          new DataView(memory.buffer).setBigUint64(
            result,
            BigInt(Math.floor(runtime.nowMs())) * 1_000_000n,
            true,
          );
          return 0;
        },
      }),
    };
    const sandbox = new Sandbox(await QuickJS.create(options), runtime, memoryBytes, rejections);
    interrupt = () => sandbox.#interrupt();
    return sandbox;
  }

  /** Counts one interrupt. True once the step has used up its time, its work or its memory. */
  #interrupt(): boolean {
    this.#interruptsLeft -= 1;
    if (this.#interruptsLeft < 0 || this.#runtime.monotonicMs() > this.#deadlineMs) this.#exceeded ??= TIME;
    if (this.#vm.getLinearMemorySize() > FRAGMENTATION_MAX * this.#memoryBytes) this.#exceeded ??= MEMORY;
    return this.#exceeded !== undefined;
  }

  /** The result of a call of `__.spatial` as the text of an array, which is empty for undefined. */
  #spatial(call: JSValueHandle | undefined): string {
    const text = call && textOf(call);
    if (text === undefined || text.length > SPATIAL_CHARACTERS_MAX || !isBearable(text)) return '[]';
    const steps = spatialSteps(JSON.parse(text) as Json);
    while (!this.#interrupt()) {
      const { done, value } = steps.next();
      if (done === true) return JSON.stringify(value === undefined ? [] : [value]);
    }
    return '[]';
  }

  /**
   * Passes JSON text to an entry point of the guest, and runs the guest until it waits for the host or is
   * done.
   */
  step(end: 'begin' | 'resume', text: string, limits: StepLimits): SandboxReport {
    this.#deadlineMs = this.#runtime.monotonicMs() + limits.timeMs;
    this.#interruptsLeft = limits.interrupts;
    const vm = this.#vm;
    try {
      if (end === 'begin') this.#rejections.clear();
      vm.newString(text).consume((given) => this.#invoke(end, given).dispose());
      vm.executePendingJobs();
      const reported = this.#invoke('report', ...this.#rejections.reasons(vm)).consume(textOf);
      const report = reported !== undefined && isBearable(reported) ? (JSON.parse(reported) as Json) : null;
      if (!isJsonObject(report)) {
        return this.#broken('What the script hands out is malformed, too large, or nested too deeply.');
      }
      return this.#exceeded ?? { kind: 'report', report };
    } catch (error) {
      // The script was stopped, QuickJS aborted, or the host's stack overflowed.
      const isFull = error instanceof JSException && error.message === 'out of memory';
      return isFull ? MEMORY : this.#broken(error instanceof Error ? error.message : String(error));
    }
  }

  /** The interrupts that remain after the last step. */
  get interruptsLeft(): number {
    return Math.max(0, this.#interruptsLeft);
  }

  /** Calls an entry point of the guest. */
  #invoke(end: 'begin' | 'resume' | 'report', ...given: JSValueHandle[]): JSValueHandle {
    return this.#ends.getProp(end).consume((called) => this.#vm.callFunction(called, this.#ends, ...given));
  }

  /** Classifies a failure. When its memory is full, QuickJS cannot always report that itself. */
  #broken(message: string): SandboxReport {
    const isFull = this.#vm.getLinearMemorySize() > this.#memoryBytes;
    return this.#exceeded ?? (isFull ? MEMORY : { kind: 'crash', message: message.slice(0, 200) });
  }
}

/** Undefined if the value is not a string, or is too long to copy out. */
function textOf(value: JSValueHandle): string | undefined {
  return value.isString && value.length * CHARACTER_BYTES <= REPORT_BYTES_MAX ? value.toString() : undefined;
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
