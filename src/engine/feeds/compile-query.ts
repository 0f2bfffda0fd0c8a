/**
 * Compiling a very long query in one go would block the event loop. So a `prepare` step first does the slow
 * work in slices, and caches it for `compile`. A container with computed properties has its own versions of
 * both steps (`computed`).
 */
import {
  type CompiledQuery,
  compileQuery,
  prepareParameters,
  prepareQuery,
  type QuerySpec,
} from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';

/**
 * Compiles the query of `spec` and validates its parameters, yielding to the event loop if that takes long.
 */
export async function compiledFor(
  { query, parameters }: QuerySpec,
  { computed }: ContainerHandle,
  turn: () => Promise<void>,
): Promise<CompiledQuery> {
  const preparing = (computed?.prepare ?? prepareQuery)(query, turn, parameters);
  if (preparing !== undefined) await preparing;
  // Compile right after preparing: the cache does not keep a long query for long.
  const compiled = (computed?.compile ?? compileQuery)(query, parameters);
  const looking = prepareParameters(parameters, turn);
  if (looking !== undefined) await looking;
  return compiled;
}
