/** The date steps. They take epoch milliseconds too, which is how items store dates and clients send them. */

import { dateOf, parseDate } from '../language/dates.ts';
import { typed } from '../language/typed-number.ts';
import type { Token } from '../language/values.ts';
import { mapping, mapValues } from '../traversal/flow.ts';
import { define, type StepTable } from '../traversal/step.ts';

const UNIT_MS: Record<string, number> = { second: 1_000, minute: 60_000, hour: 3_600_000, day: 86_400_000 };

export const DATE_STEPS: StepTable = {
  asDate: define('', () => mapValues(parseDate)),
  dateAdd: define('DT Number', ({ args: [unit, count] }) => {
    const ms = (UNIT_MS[(unit as Token).name] as number) * Math.trunc(Number(count));
    return mapValues((value) => dateOf(dateOf(value).getTime() + ms));
  }),
  // In milliseconds, as in TinkerPop 3.8. Null counts as the epoch.
  dateDiff: define('Date | Number | Null | Child', ({ args }, compiler) => {
    const other = compiler.value(args[0]);
    return mapping(async (batch, frame) => {
      const others = await other(batch, frame);
      return batch.map(({ value }, at) =>
        typed('Int64', dateOf(value).getTime() - dateOf(others[at] ?? 0).getTime()),
      );
    });
  }),
};
