import { Binary, type Doc, MongoError, unsupported, valueAtPath } from '../bson/index.ts';
import type { VectorDefinition } from '../catalog/vector-definition.ts';
import { VECTOR_SUBTYPE } from './search-stage.ts';

/** Refuses a vector that no search could find. As in Atlas, its form of index skips one of another length. */
export function checkVectors({ form, vectors }: VectorDefinition, document: Doc): void {
  for (const { field, dimensions } of vectors) {
    const value = valueAtPath(document, field.split('.'));
    if (value instanceof Binary && value.subtype === VECTOR_SUBTYPE)
      throw unsupported(`A vector index takes arrays of numbers. The binary vector in ${field}`);
    if (form === 'cosmosSearch' && Array.isArray(value) && value.length !== dimensions)
      throw new MongoError('BadValue', `expected ${dimensions} dimensions in ${field}, not ${value.length}`);
  }
}
