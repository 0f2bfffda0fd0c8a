import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';

/** A compiled WebAssembly module; opaque here, costly to make, cheap to instantiate. */
export type WasmModule = object;

/** Linear memory of one WebAssembly instance. */
export interface WasmMemory {
  readonly buffer: ArrayBuffer;
}

/** Host functions and memories, by namespace and name. */
export type WasmImports = Record<string, Record<string, unknown>>;

/** The part of the platform's WebAssembly that is used; its types belong to browsers' libraries. */
interface WebAssemblyPlatform {
  compile(bytes: Uint8Array): Promise<WasmModule>;
  readonly Instance: new (module: WasmModule, imports: WasmImports) => object;
  readonly Memory: new (size: { readonly initial: number; readonly maximum: number }) => WasmMemory;
}

const platform = (globalThis as unknown as { readonly WebAssembly: WebAssemblyPlatform }).WebAssembly;

/** Compiles the WebAssembly file that a package exports under `specifier`. */
export async function compileWasm(specifier: string): Promise<WasmModule> {
  return platform.compile(await readFile(createRequire(import.meta.url).resolve(specifier)));
}

/**
 * Memory that starts with `initial` pages of 64 KiB and can never have more than `maximum`: the engine
 * refuses to grow it, whatever the code inside does.
 */
export function createWasmMemory(initial: number, maximum: number): WasmMemory {
  return new platform.Memory({ initial, maximum });
}

/** The offset of `tm_gmtoff` in C's `struct tm`. */
const UTC_OFFSET_FIELD = 36;

/**
 * Instantiates an Emscripten module whose `localtime` reports a UTC offset of 0 in any host time zone. Import
 * names are minified, so that function is recognized as the only one that asks for the weekday.
 */
export function instantiateInUtc(module: WasmModule, imports: WasmImports, memory: WasmMemory): object {
  for (const functions of Object.values(imports)) {
    const localtime = Object.keys(functions).find((name) => String(functions[name]).includes('.getDay()'));
    if (localtime === undefined) continue;
    functions[localtime] = (_time: bigint, tm: number) =>
      new DataView(memory.buffer).setInt32(tm + UTC_OFFSET_FIELD, 0);
  }
  return new platform.Instance(module, imports);
}
