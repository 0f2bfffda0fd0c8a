// What the figures are held to. A target is judged when everything that it needs was measured in the same run.

/** Part of the lesser of a bare server's speed and what the disk can sync. */
const CREATES_MIN = 0.5;
/** A slow disk excuses slow writes: they may take this many times as long as a bare `fdatasync`. */
const SYNCS_PER_WRITE = 2.5;
const SYNCS_UNTIL_VISIBLE = 4;

const GROUPS = [
  pointTargets,
  createTargets,
  filterTargets,
  halfLoadTargets,
  replicationTargets,
  containerTargets,
  queryTargets,
  millionTargets,
  startTargets,
];

/** All targets that can be judged: what, `value` and `bound` in `unit`, whether it is met. */
export function targets(results) {
  return GROUPS.flatMap((group) => group(results));
}

function atMost(what, value, bound, unit, goal) {
  return { what, value, bound, unit, goal, isMet: value <= bound };
}

function atLeast(what, value, bound, unit) {
  return { what, value, bound, unit, isMet: value >= bound, isFloor: true };
}

/** With several regions a figure holds the work of all of them, so one region alone is held to these. */
function pointTargets({ bare, orrery1 }) {
  if (bare === undefined || orrery1 === undefined) return [];
  const { read, upsert } = orrery1;
  return [
    atMost('point read, CPU against bare GET', read.cpuUs / bare.get.cpuUs, 3, 'x', 1.8),
    atMost('durable upsert, CPU against bare POST', upsert.cpuUs / bare.post.cpuUs, 5, 'x', 3.5),
  ];
}

function createTargets({ creates, disk }) {
  if (creates === undefined || disk === undefined) return [];
  const limit = Math.min(creates.barePerSecond, disk.ceilingPerSecond);
  const what = 'durable creates against min(bare POST, fsync ceiling)';
  return [atLeast(what, creates.perSecond / limit, CREATES_MIN, 'x')];
}

function filterTargets({ filter1000, filter50000 }) {
  if (filter50000 === undefined) return [];
  const { cpuUs } = filter50000.query;
  const found = [atMost('filter, 50 of 50,000: CPU', cpuUs / 1000, 0.5, 'ms')];
  if (filter1000 === undefined) return found;
  return [...found, atMost('the same against 50 of 1,000', cpuUs / filter1000.query.cpuUs, 3, 'x')];
}

function halfLoadTargets({ half1, half3, disk }) {
  const writeBound = Math.max(10, SYNCS_PER_WRITE * (disk?.syncP99Ms ?? 0));
  return [
    ['1 region', half1],
    ['3 regions', half3],
  ]
    .filter(([, figures]) => figures !== undefined)
    .flatMap(([regions, { latencies }]) =>
      latencies.map(({ name, ours }) =>
        atMost(`${name} p99 at half load (${regions})`, ours.p99Ms, name === 'read' ? 10 : writeBound, 'ms'),
      ),
    );
}

function replicationTargets({ bookkeeping, visibility, disk }) {
  const found = [];
  if (visibility !== undefined) {
    const bound = Math.max(20, SYNCS_UNTIL_VISIBLE * (disk?.syncP99Ms ?? 0));
    found.push(atMost('a write visible in another region, p99', visibility.p99Ms, bound, 'ms'));
  }
  if (bookkeeping !== undefined) {
    const what = 'upserts with several write regions against one region: throughput';
    found.push(atLeast(what, bookkeeping.throughputRatio, 0.85, 'x'));
  }
  return found;
}

function containerTargets({ containers, start }) {
  if (containers === undefined) return [];
  const { containers: count, creationMedianMs, grownMb, restartSeconds } = containers;
  const found = [
    atMost('making a container, median', creationMedianMs, 15, 'ms'),
    atMost(`${count} empty containers: memory`, grownMb, 150, 'MB'),
  ];
  if (start === undefined) return found;
  const later = restartSeconds - start.orreryThreeSeconds;
  return [...found, atMost(`${count} empty containers: first answer later by`, later, 1, 's')];
}

function queryTargets({ plans = {}, turns = {}, indexes10000, indexesMillion }) {
  const found = Object.entries(plans).flatMap(([name, { uncachedUs, cachedUs }]) => [
    atMost(`plan of 200 new characters: ${name}`, uncachedUs, 100, 'us'),
    atMost(`plan of 200 known characters: ${name}`, cachedUs, 2, 'us'),
  ]);
  for (const run of ['first', 'next']) {
    const msOf = ([, turn]) => turn[`${run}Ms`] ?? 0;
    const [longest] = Object.entries(turns).sort((one, other) => msOf(other) - msOf(one));
    if (longest !== undefined) {
      found.push(atMost(`longest turn of a query, ${run} run: ${longest[0]}`, msOf(longest), 20, 'ms'));
    }
  }
  if (indexesMillion === undefined) return found;
  found.push(atMost('count of 100,000 of 1,000,000 items', indexesMillion.countTenth.p50Ms, 100, 'ms'));
  if (indexes10000 === undefined) return found;
  const ratio = indexesMillion.top100.cpuUs / indexes10000.top100.cpuUs;
  return [...found, atMost('first 100 of 1,000,000 in order against 10,000: CPU', ratio, 2, 'x')];
}

function millionTargets({ million }) {
  if (million === undefined) return [];
  const { peakMb, restartSeconds, restartAfterKillSeconds } = million;
  return [
    atMost('1,000,000 items loaded: peak memory', peakMb, 1024, 'MB'),
    atMost('first answer on them after a stop', restartSeconds, 5, 's'),
    atMost('first answer on them after kill -9', restartAfterKillSeconds, 5, 's'),
  ];
}

function startTargets({ start }) {
  if (start === undefined) return [];
  return [atMost('first answer of 3 regions after the start', start.orreryThreeSeconds, 2, 's', 1)];
}
