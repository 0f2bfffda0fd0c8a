/**
 * For each member of an edited list, the index of the old member that it stands for: an equal one, or else
 * the one in its place, if that has found no equal. Undefined for a new member.
 */
export function originsOf(old: readonly unknown[], edited: readonly unknown[]): (number | undefined)[] {
  const textsOf = (list: readonly unknown[]) => list.map((member) => JSON.stringify(member));
  const [before, after] = [textsOf(old), textsOf(edited)];
  const moved = Map.groupBy(
    before.keys().filter((at) => before[at] !== after[at]),
    (at) => before[at],
  );
  const equals = after.map((text, at) => (text === before[at] ? at : moved.get(text)?.shift()));
  const taken = new Set(equals);
  return equals.map((origin, at) => origin ?? (at < old.length && !taken.has(at) ? at : undefined));
}
