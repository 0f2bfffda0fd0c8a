/**
 * A nearest-neighbour search that needs no vector index in memory. The index answers with it until it has
 * loaded.
 *
 * The store has each item's vector in encoded form (its *code*), and a saved *graph* that links each vector
 * to near ones. The search walks that graph, keeping the best candidates so far (the *beam*), and reads only
 * the codes that it meets. It then compares the items that have changed since the graph was saved. If a
 * filter has already chosen the candidates (`members`), it compares just those.
 */
import { finishInTurns } from '../../base/index.ts';
import { CLEAR_BEAM, CODES_PER_PLACE, type VectorIndex, walkStoredGraph } from '../../index/index.ts';
import type { Incarnation } from '../../merge/index.ts';
import type { Nearest, NearestRequest } from '../../scan/index.ts';
import { eachCode, type Turn, type VectorSource } from './vector-source.ts';

/** A lookup costs about as much as loading this many codes. */
const LOOKUP_COST = 4;

/** Undefined if the store cannot answer, or if loading the index is as quick. `empty` compares the codes. */
export async function searchStore(
  source: VectorSource,
  request: NearestRequest,
  empty: () => VectorIndex,
  turn: Turn,
): Promise<Nearest | undefined> {
  const { members, count } = request;
  const [head, width] = [source.graphHead(), Math.max(request.beam, count)];
  if (head === undefined || (request.isExact && members === undefined)) return undefined;
  if ((members?.size ?? width * CODES_PER_PLACE) * LOOKUP_COST > head.slots) return undefined;
  const search = empty().search(request.vector, request);
  if (search === undefined) return undefined;
  const distances = new Map<Incarnation, number | undefined>();
  const measure = async (numbers: readonly Incarnation[]) => {
    const fresh = [...new Set(numbers)].filter((number) => !distances.has(number));
    await eachCode(source, fresh, turn, (number, code) =>
      distances.set(number, code && search.offer(number, code)),
    );
    return numbers.map((number) => distances.get(number));
  };
  if (members === undefined) {
    const { graph, changed } = await source.storedGraph(head);
    if (!(await walkStoredGraph(graph, width, measure))) return undefined;
    await measure([...changed, ...source.unstoredNumbers()]);
  } else await measure([...members]);
  const { numbers, isComplete } = await finishInTurns(search.steps(), turn);
  const found = { numbers, vectorCount: head.slots };
  if (members !== undefined) return { ...found, isComplete };
  // The codes cannot tell the beam's vectors apart, so nearer ones may lie outside it.
  return numbers.length >= Math.max(width, CLEAR_BEAM * count) ? undefined : { ...found, isComplete: false };
}
