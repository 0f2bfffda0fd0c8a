import type { Vector, Version } from './session-history.ts';

/** A version of an item as a reader of changes was shown it, or its end. */
export interface ShownChange {
  readonly key: string;
  /** Tells the write from all others; empty for the end of an item. */
  readonly version: string;
  /** Empty for the end of an item. */
  readonly text: string;
}

/** What a reader was shown at once. */
export interface ShownPage {
  readonly changes: readonly ShownChange[];
  /** What the regions had that somebody counted on, where others were given up that may come back. */
  readonly there?: Vector | undefined;
}

/** Whether what the reader was shown is due to a write that was lost with its region. */
type IsLost = (change: ShownChange) => boolean;

export interface ChangeFacts {
  readonly isLost: IsLost;
  /** Undefined for a write that nobody can tell any more, or that has no name of its own. */
  readonly versionOf: (name: string) => Version | undefined;
  /**
   * Whether a merge has made the text. It then bears the name of an older write if the newest update was
   * dropped in its turn, and yet is a new version.
   */
  readonly isMerged?: (change: ShownChange) => boolean;
  /** What every region has in the end; writes beyond were lost with a region. */
  readonly last: Vector;
  /** The text of each item that is there in the end. */
  readonly final: ReadonlyMap<string, string>;
}

/**
 * What is wrong, if anything is, with all that one reader was shown, in order: it has to end with each item
 * as it finally is, and never to go back to a version that one before had replaced. What was given up
 * with its region binds nobody: when the region comes back, all it has is new to the reader.
 */
export function checkChanges(
  pages: readonly ShownPage[],
  { isLost, versionOf, isMerged, last, final }: ChangeFacts,
): string[] {
  const problems: string[] = [];
  const newest = new Map<string, ShownChange>();
  const binding = new Map<string, Version>();
  const texts = new Set<string>();
  for (const { changes, there } of pages) {
    if (there !== undefined)
      for (const [key, version] of binding) if (!covers(there, version)) binding.delete(key);
    for (const change of changes) {
      const { key, version } = change;
      const isNew = isMerged?.(change) === true && !texts.has(change.text);
      texts.add(change.text);
      const [older, newer] = [versionOf(version), isNew ? undefined : binding.get(key)];
      // What a region took with it gives back what it had replaced.
      if (older !== undefined && newer !== undefined && covers(newer.context, older) && covers(last, newer))
        problems.push(`${key}: ${version} is shown after ${newest.get(key)?.version}, which replaced it`);
      newest.set(key, change);
      if (older === undefined) binding.delete(key);
      else binding.set(key, older);
    }
  }
  for (const [key, text] of final) {
    const seen = newest.get(key);
    if (seen?.text === text) continue;
    // Nobody is told that a write was lost, only of what it had kept them from seeing.
    const hadIt = ({ changes }: ShownPage) => changes.some((one) => one.key === key && one.text === text);
    if (seen !== undefined && isLost(seen) && pages.some(hadIt)) continue;
    const was = seen === undefined ? 'was never shown' : `was last shown as ${seen.text}`;
    problems.push(`${key} ${was}, and is ${text}`);
  }
  return problems;
}

/**
 * The same for a reader who is told of every write, by somebody who knows which `writes` there were since it
 * began. `final` has empty texts for items that are gone.
 */
export function checkVersions(
  told: readonly ShownChange[],
  { isLost, writes, final }: Pick<ChangeFacts, 'isLost' | 'final'> & { readonly writes: ReadonlySet<string> },
): string[] {
  const versions = new Set(told.map(({ version }) => version));
  const missing = [...writes].filter((version) => !versions.has(version));
  const problems = missing.map((version) => `${version} was never told`);
  const last = new Map(told.map((change) => [change.key, change]));
  for (const [key, text] of final) {
    const seen = last.get(key);
    if (seen !== undefined && seen.text !== text && !isLost(seen))
      problems.push(`${key} was last told as ${seen.text || 'gone'}, and is ${text || 'gone'}`);
  }
  return problems;
}

function covers(vector: Vector, { origin, n }: Version): boolean {
  return (vector.get(origin) ?? 0) >= n;
}
