/** Turns the rows of a subquery into its value: a scalar, EXISTS, ARRAY, ALL, FIRST or LAST. */
import type { Json, Steps } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Value } from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import { type MemoryCount, PLACE_BYTES, sizeOf } from '../execution/query-memory.ts';
import type { SubqueryNode } from '../syntax/syntax.ts';
import type { RowReader, RowVisitor } from './block-rows.ts';

/** Collects the rows of one evaluation. */
export interface RowCollector {
  readonly visit: RowVisitor;
  readonly value: () => Value;
}

/** `memory` is passed if the list of rows may grow long, and is charged for it. */
type Collect = (memory?: MemoryCount) => RowCollector;

/** The value of a subquery for the outer row that is in the frame. */
export function valueOfRows(reader: RowReader, site: number, frame: Frame, collect: Collect): Value {
  return frame.work.valueOfRows(
    site,
    () => {
      const collector = collect();
      return reader.read(frame, collector.visit) ?? collector.value();
    },
    () => valueSteps(reader, frame, collect),
  );
}

function* valueSteps(reader: RowReader, frame: Frame, collect: Collect): Steps<Value> {
  const collector = collect(frame.work);
  yield* reader.steps(frame, collector.visit);
  return collector.value();
}

/** An array of all rows. */
export function allRows(memory?: MemoryCount): RowCollector {
  const rows: Json[] = [];
  return {
    visit(row) {
      memory?.take(PLACE_BYTES + sizeOf(row));
      rows.push(row);
      return true;
    },
    value: () => rows,
  };
}

/** The collector for each form of subquery. */
export const COLLECTORS: Readonly<Record<SubqueryNode['form'], Collect>> = {
  scalar() {
    let sole: Value;
    return {
      visit(row) {
        if (sole !== undefined) {
          const message = 'A scalar subquery must not have more than one row; ARRAY(…) takes all of them.';
          throw new DatabaseError('BadRequest', message);
        }
        sole = row;
        return true;
      },
      value: () => sole,
    };
  },
  EXISTS() {
    let exists = false;
    return {
      visit() {
        exists = true;
        return false;
      },
      value: () => exists,
    };
  },
  ARRAY: allRows,
  ALL() {
    let isAll = true;
    return {
      visit(row) {
        isAll = row === true;
        return isAll;
      },
      value: () => isAll,
    };
  },
  FIRST() {
    let first: Value;
    return {
      visit(row) {
        first = row;
        return false;
      },
      value: () => first,
    };
  },
  LAST() {
    let last: Value;
    return {
      visit(row) {
        last = row;
        return true;
      },
      value: () => last,
    };
  },
};
