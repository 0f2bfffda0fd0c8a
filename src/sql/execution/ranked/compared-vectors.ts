/**
 * The vectors that a search of an index pays for. They follow from the index's type and size, so a graph that
 * is still being loaded or built does not change the charge.
 */
import { CODES_PER_PLACE, GRAPH_MIN, VectorCodec } from '../../../index/index.ts';
import type { VectorEmbedding } from '../../../resource/index.ts';
import type { NearestRequest } from '../../../scan/index.ts';
import type { ComparedVectors } from '../execute-options.ts';

export const NONE_COMPARED: ComparedVectors = { count: 0, bytes: 0 };

/** `indexed` is the number of vectors in the index. */
export function comparedVectors(
  embedding: VectorEmbedding,
  indexed: number,
  { beam, members, isCertain }: Pick<NearestRequest, 'beam' | 'members' | 'isCertain'>,
): ComparedVectors {
  // Azure neither rounds nor links the vectors of a small index.
  const indexType = isCertain || indexed < GRAPH_MIN ? 'flat' : embedding.indexType;
  const walked = indexType === 'diskANN' ? beam * CODES_PER_PLACE : indexed;
  const count = Math.min(indexed, walked, members?.size ?? indexed);
  return { count, bytes: count * new VectorCodec({ ...embedding, indexType }).bytes };
}
