/**
 * Collects the property paths that a query reads, so that its execution can decode only those from each
 * item's JSON text. Where that would not pay, or a path has a name that every JavaScript object inherits, the
 * query parses the whole item.
 */
import { isInheritedName } from '../../scan/index.ts';
import { type DocumentPath, isSamePath } from './document-path.ts';

/** The distinct item properties that a query reads; undefined if it needs the whole item. */
export type TouchedPaths = readonly DocumentPath[] | undefined;

/** Decoding more values than this takes about as long as parsing a common item. */
const PATHS_MAX = 32;
const STEPS_MAX = 16;

/** Adds a path. Returns undefined for the empty path, which is the whole item, and beyond the limits. */
export function withPath(touched: TouchedPaths, path: DocumentPath): TouchedPaths {
  if (touched === undefined || touched.some((known) => isSamePath(known, path))) return touched;
  const isPlain = path.length > 0 && path.length <= STEPS_MAX && !path.some(isInheritedName);
  return isPlain && touched.length < PATHS_MAX ? [...touched, path] : undefined;
}
