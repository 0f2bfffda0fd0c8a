import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';

/** A compiled WebAssembly module; opaque here, costly to make, cheap to instantiate. */
export type WasmModule = object;

/** The part of the platform's WebAssembly that is used; its types belong to browsers' libraries. */
interface WebAssemblyPlatform {
  compile(bytes: Uint8Array): Promise<WasmModule>;
}

const platform = (globalThis as unknown as { readonly WebAssembly: WebAssemblyPlatform }).WebAssembly;

/** Compiles the WebAssembly file that a package exports under `specifier`. */
export async function compileWasm(specifier: string): Promise<WasmModule> {
  return platform.compile(await readFile(createRequire(import.meta.url).resolve(specifier)));
}
