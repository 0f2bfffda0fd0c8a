/** A row fails above this ratio, which lies between those of equal builds and of a slowdown of 10 %. */
export const RATIO_MAX = 1.04;

/** Student's t at 95 %, for 2, 3, … repeats. More repeats take the last value. */
const STUDENT_T = [12.71, 4.3, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26];

const mean = (values) => values.reduce((sum, value) => sum + value) / values.length;

/**
 * The geometric mean of the repeats' ratios. `noise` is half of its 95 % confidence interval, as a share.
 *
 * @param {[ownUs: number, otherUs: number][]} repeats at least two
 */
export function verdictOf(repeats) {
  const ratios = repeats.map(([ownUs, otherUs]) => ownUs / otherUs);
  const center = mean(ratios.map(Math.log));
  const variance = mean(ratios.map((ratio) => (Math.log(ratio) - center) ** 2));
  const t = STUDENT_T[repeats.length - 2] ?? STUDENT_T.at(-1);
  const [ratio, noise] = [Math.exp(center), t * Math.sqrt(variance / (repeats.length - 1))];
  const [ownUs, otherUs] = [0, 1].map((side) => mean(repeats.map((costs) => costs[side])));
  return {
    ownUs,
    otherUs,
    ratio,
    noise,
    ratios,
    isFailed: ratio > RATIO_MAX,
    isClear: Math.abs(center) > noise,
  };
}
