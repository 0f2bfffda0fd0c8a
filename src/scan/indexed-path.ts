import { type Indexer, type PathSegment, pathId } from '../index/index.ts';

/** What an execution needs to know of a container's indexes. */
export type IndexCoverage = Pick<Indexer, 'coverage' | 'composites'>;

/** A property, or the elements of an array property, as indexes know it. */
export interface IndexedPath {
  readonly segments: readonly PathSegment[];
  readonly id: Buffer;
}

export function indexedPath(segments: readonly PathSegment[]): IndexedPath {
  return { segments, id: pathId(segments) };
}
