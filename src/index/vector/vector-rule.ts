import { FieldExtractor } from '../../base/index.ts';
import { type VectorEmbedding, valueAt } from '../../resource/index.ts';
import { vectorPathId } from '../path-id.ts';
import { VectorCodec } from './vector-codec.ts';
import { readVector } from './vector-similarity.ts';

/** One vector index of a policy. */
export interface VectorRule {
  /** The canonical text, from which `parseVectorRule` rebuilds the rule. */
  readonly text: string;
  /** Starts the keys of its stored codes. */
  readonly id: Buffer;
  readonly path: readonly string[];
  readonly codec: VectorCodec;
  /** The code of the vector in an item's JSON text; undefined if it has no vector. */
  codeOf(item: Buffer): Uint8Array | undefined;
}

export function vectorRule(embedding: VectorEmbedding): VectorRule {
  const { path, dimensions, dataType, distanceFunction, indexType } = embedding;
  const text = JSON.stringify({ path, dimensions, dataType, distanceFunction, indexType });
  const [codec, fields] = [new VectorCodec(embedding), new FieldExtractor([path])];
  return {
    text,
    id: vectorPathId(text),
    path,
    codec,
    codeOf(item) {
      const vector = readVector(valueAt(fields.read(item), path));
      return vector && codec.encode(vector);
    },
  };
}

export function parseVectorRule(text: string): VectorRule {
  return vectorRule(JSON.parse(text) as VectorEmbedding);
}
