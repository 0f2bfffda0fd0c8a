// Names the cause of each long turn of the event loop, from the samples of a CPU profile that fall into it.
import { existsSync, readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';

export const LONG_MS = 1;
export const COLLECTION = '(garbage collector)';
/** These modules only pass work on. */
const CARRIERS = /^(runtime|base)\//;

/** Returns a function that gives a frame of the bundle as `file function`, and undefined for other code. */
function frameNamer() {
  const maps = new Map();
  return ({ url, functionName, lineNumber, columnNumber }) => {
    if (!url.startsWith('file:')) return undefined;
    if (!maps.has(url)) {
      const file = new URL(`${url}.map`);
      maps.set(url, existsSync(file) ? new SourceMap(JSON.parse(readFileSync(file, 'utf8'))) : undefined);
    }
    const source = maps.get(url)?.findEntry(lineNumber, columnNumber).originalSource;
    const file = /^[./]*src\/(.*)\.ts$/.exec(source)?.[1];
    return file && `${file} ${functionName}`.trim();
  };
}

/** By node of the profile, its frames in Orrery's source, outermost first, or else its innermost frame. */
function stacksOf({ nodes }) {
  const [nameOf, byId] = [frameNamer(), new Map(nodes.map((node) => [node.id, node]))];
  const stacks = new Map();
  const visit = ({ id, callFrame, children = [] }, outer) => {
    const name = nameOf(callFrame);
    const frames = name === undefined || CARRIERS.test(name) ? outer : [...outer, name];
    const { functionName } = callFrame;
    const outside = functionName.startsWith('(') ? [functionName] : ['(sockets and timers)', functionName];
    stacks.set(id, frames.length > 0 ? frames : outside);
    for (const child of children) visit(byId.get(child), frames);
  };
  visit(nodes[0], []);
  return stacks;
}

/** The largest group of the stacks that have the same frame at `depth`. */
function commonest(stacks, depth) {
  const groups = new Map();
  for (const stack of stacks) {
    if (depth >= stack.length) continue;
    if (!groups.has(stack[depth])) groups.set(stack[depth], []);
    groups.get(stack[depth]).push(stack);
  }
  return [...groups.values()].reduce((most, group) => (group.length > most.length ? group : most), []);
}

/** The deepest frame under which a third of the samples lie. */
function hottest(stacks) {
  let [group, frame] = [stacks, ''];
  for (let depth = 1; ; depth++) {
    group = commonest(group, depth);
    if (3 * group.length <= stacks.length) return frame;
    frame = group[0][depth];
  }
}

/** Returns a function that takes, from a list in order of time, the entries of one turn after the other. */
function cursorOver(entries, timeOf) {
  let next = 0;
  return ({ from, until }) => {
    while (next < entries.length && timeOf(entries[next]) < from) next++;
    const first = next;
    while (next < entries.length && timeOf(entries[next]) < until) next++;
    return entries.slice(first, next);
  };
}

/** Splits each turn's CPU into `collectedMs` of garbage collection and `workMs`. */
export function withoutCollections(turns, collections) {
  const collectionsIn = cursorOver(collections, ({ startTime }) => startTime);
  return turns.map((turn) => {
    const pausedMs = collectionsIn(turn).reduce((sum, { duration }) => sum + duration, 0);
    const collectedMs = turn.cpuMs * Math.min(1, pausedMs / turn.busyMs);
    return { ...turn, collectedMs, workMs: turn.cpuMs - collectedMs };
  });
}

/**
 * For each cause `{ cause, within, count, longestMs, totalMs, ownMs }`. A turn's cause is the outermost frame with
 * the most samples, and `ownMs` is the most that it took of one turn.
 */
export function groupByCause(turns, profile) {
  const stacks = stacksOf(profile);
  let atUs = profile.startTime;
  const samples = profile.samples.map((id, at) => {
    atUs += profile.timeDeltas[at];
    return { ms: atUs / 1_000, stack: stacks.get(id) };
  });
  const samplesIn = cursorOver(samples, ({ ms }) => ms);
  const groups = new Map();
  const add = (cause, ms, own, sampled) => {
    if (ms <= LONG_MS) return;
    if (!groups.has(cause)) groups.set(cause, { count: 0, longestMs: 0, totalMs: 0, ownMs: 0, own: [] });
    const group = groups.get(cause);
    group.count++;
    group.longestMs = Math.max(group.longestMs, ms);
    group.totalMs += ms;
    group.ownMs = Math.max(group.ownMs, sampled > 0 ? (ms * own.length) / sampled : ms);
    group.own.push(...own);
  };
  for (const turn of turns) {
    const busy = samplesIn(turn).flatMap(({ stack }) => (stack[0] === '(idle)' ? [] : [stack]));
    const working = busy.filter(([frame]) => frame !== COLLECTION);
    // The sampler also meets a thread that waits for its sockets, so this frame alone proves nothing.
    const named = working.filter(([frame]) => frame !== '(program)');
    const own = commonest(named, 0);
    add(COLLECTION, turn.collectedMs, [], 0);
    add(own[0]?.[0] ?? '(no sample)', turn.workMs, own, named.length);
  }
  return [...groups].map(([cause, { own, ...figures }]) => {
    return { cause, within: hottest(own), ...figures };
  });
}
