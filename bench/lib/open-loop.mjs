// Requests that arrive at random moments (Poisson), whether or not earlier ones are answered.

/**
 * Latency counts from the moment when a request was due, waiting for a free connection included, so a stall is
 * charged to all that came behind it. Arrivals are looked for every millisecond, and are due when found: a
 * client that spins to be more exact fights the server for its cores.
 * @param {object} load Each of `lines` sends one request, and calls its argument with the outcome. `note` gets
 *   the latency and that outcome. The load ends once `isOver`.
 */
export function runOpenLoop({ lines, rate, note, isOver }) {
  const free = [...lines];
  const due = [];
  const nextGapMs = poisson(rate);
  const dispatch = () => {
    while (free.length > 0 && due.length > 0) {
      // The connections take turns, because a server closes one that stays idle.
      const [line, dueAt] = [free.shift(), due.shift()];
      line((outcome) => {
        note(performance.now() - dueAt, outcome);
        free.push(line);
        dispatch();
      });
    }
  };
  let nextAt = performance.now() + 100;
  return new Promise((resolve) => {
    const timer = setInterval(() => {
      const now = performance.now();
      for (; nextAt <= now; nextAt += nextGapMs()) due.push(now);
      if (!isOver()) return dispatch();
      due.length = 0;
      if (free.length < lines.length) return;
      clearInterval(timer);
      resolve();
    }, 1);
  });
}

/** Gaps in milliseconds between arrivals, the same ones in every run. */
function poisson(rate) {
  let random = 12345;
  return () => {
    random = (Math.imul(random, 1664525) + 1013904223) >>> 0;
    return (-Math.log((random + 1) / 4294967297) * 1000) / rate;
  };
}
