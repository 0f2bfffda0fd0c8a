import {
  type CompiledQuery,
  compileQuery,
  prepareParameters,
  prepareQuery,
  type QuerySpec,
} from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';

/** The query of `spec`, with parameters that were found to be values. */
export async function compiledFor(
  { query, parameters }: QuerySpec,
  { computed }: ContainerHandle,
  turn: () => Promise<void>,
): Promise<CompiledQuery> {
  const preparing = (computed?.prepare ?? prepareQuery)(query, turn, parameters);
  if (preparing !== undefined) await preparing;
  // At once: a long text is not kept for long.
  const compiled = (computed?.compile ?? compileQuery)(query, parameters);
  const looking = prepareParameters(parameters, turn);
  if (looking !== undefined) await looking;
  return compiled;
}
