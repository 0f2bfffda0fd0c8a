import { type Acknowledgement, checkSetReads, type SetRead } from '../../test/checkers/set-history.ts';
import type { Swap } from './swaps.ts';

/** What a query showed of one partition key value, in one page. */
export interface Survey extends SetRead {
  readonly pk: string;
  /** The value of each by its id; empty for one as it began. */
  readonly registers: ReadonlyMap<string, string>;
}

type Step = Pick<Swap, 'key' | 'expected' | 'value'>;

export interface SurveyVerdict {
  /** What no level allows, in words. */
  readonly problems: readonly string[];
  /** Elements that a session missed after it had added or seen them. */
  readonly vanished: readonly string[];
  /** The longest that an element was missed after it was known, in milliseconds; 0 when none ever was. */
  readonly staleMs: number;
}

/** The elements of each partition key value are a set of their own; its last survey is that of the end. */
export function judgeSurveys(
  added: readonly (Acknowledgement & { readonly pk: string })[],
  surveys: readonly Survey[],
  swaps: readonly Step[],
): SurveyVerdict {
  const problems = surveys.flatMap((survey) => halvesIn(survey, swaps));
  const vanished: string[] = [];
  let staleMs = 0;
  for (const key of new Set([...added, ...surveys].map(({ pk }) => pk))) {
    const isHere = ({ pk }: { readonly pk: string }) => pk === key;
    const verdict = checkSetReads(added.filter(isHere), surveys.filter(isHere));
    for (const kind of ['lost', 'neverRead', 'duplicated'] as const)
      problems.push(...verdict[kind].map((one) => `${kind}: ${one}`));
    vanished.push(...verdict.vanished);
    for (const ms of verdict.staleMs.values()) staleMs = Math.max(staleMs, ms);
  }
  return { problems, vanished, staleMs };
}

/** Each value of a register comes with an element: neither is shown before the other. */
function halvesIn({ elements, registers }: Survey, swaps: readonly Step[]): string[] {
  const isShown = (value: string) => elements.includes(`element-${value}`);
  const alone = [...registers.values()].filter((value) => value !== '' && !isShown(value));
  const early = swaps.filter(({ key, expected, value }) => registers.get(key) === expected && isShown(value));
  return [
    ...alone.map((value) => `the value ${value} without its element`),
    ...early.map(({ value }) => `the element of ${value} without its value`),
  ];
}
