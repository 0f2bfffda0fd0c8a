import { type Indexer, type PathSegment, pathId } from '../index/index.ts';

/** What an execution needs to know of a container's indexes. */
export type IndexCoverage = Pick<Indexer, 'coverage' | 'composites'>;

/** The path of a property, or of an array's elements, with its id in the index. */
export interface IndexedPath {
  readonly segments: readonly PathSegment[];
  readonly id: Buffer;
}

export function indexedPath(segments: readonly PathSegment[]): IndexedPath {
  return { segments, id: pathId(segments) };
}
