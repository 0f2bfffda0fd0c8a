import {
  Decimal128,
  type Doc,
  isDoc,
  isNumeric,
  isTruthy,
  MongoError,
  type Numeric,
  toNumber,
  typeName,
  unsupported,
  type Value,
} from './bson/index.ts';

/** MongoDB truncates a double, and rounds a decimal half to even. */
function wholeOf(value: Numeric): number {
  const number = toNumber(value);
  if (!(value instanceof Decimal128)) return Math.trunc(number);
  return Math.abs(number % 1) === 0.5 ? 2 * Math.round(number / 2) : Math.round(number);
}

/** Typed access to the fields of a command or option document. Null counts as missing. */
export class Fields {
  /** Names the document in error messages. */
  readonly name: string;
  readonly body: Doc;

  constructor(name: string, body: Doc) {
    this.name = name;
    this.body = body;
  }

  /** Refuses unknown fields, so that no option is silently ignored. */
  allow(known: readonly string[], alsoKnown?: ReadonlySet<string>): this {
    for (const field of this.body.keys()) {
      if (field !== this.name && !alsoKnown?.has(field) && !known.includes(field))
        throw new MongoError(40415, `BSON field '${this.name}.${field}' is an unknown field.`);
    }
    return this;
  }

  /** Refuses options that MongoDB has and this server lacks, unless they are switched off. */
  refuse(options: readonly string[]): this {
    for (const option of options) {
      if (isTruthy(this.body.get(option))) throw unsupported(`The option '${option}' of ${this.name}`);
    }
    return this;
  }

  missing(field: string): never {
    throw new MongoError(40414, `BSON field '${this.name}.${field}' is missing but a required field`);
  }

  value(field: string): Exclude<Value, null> | undefined {
    return this.body.get(field) ?? undefined;
  }

  string(field: string): string | undefined {
    const value = this.value(field);
    return value === undefined || typeof value === 'string' ? value : this.wrongType(field, 'string');
  }

  /** A string from a fixed set. */
  choice(field: string, choices: readonly string[]): string | undefined {
    const value = this.string(field);
    if (value === undefined || choices.includes(value)) return value;
    throw new MongoError(
      'BadValue',
      `Enumeration value '${value}' for field '${this.name}.${field}' is not a valid value.`,
    );
  }

  document(field: string): Doc | undefined {
    const value = this.value(field);
    return value === undefined || isDoc(value) ? value : this.wrongType(field, 'object');
  }

  nested(field: string): Fields | undefined {
    const value = this.document(field);
    return value && new Fields(`${this.name}.${field}`, value);
  }

  array(field: string): Value[] | undefined {
    const value = this.value(field);
    return value === undefined || Array.isArray(value) ? value : this.wrongType(field, 'array');
  }

  documents(field: string): Doc[] | undefined {
    const values = this.array(field);
    return values === undefined || values.every(isDoc) ? values : this.wrongType(field, 'array of objects');
  }

  flag(field: string, fallback = false): boolean {
    const value = this.value(field) ?? fallback;
    if (typeof value === 'boolean') return value;
    return isNumeric(value) ? isTruthy(value) : this.wrongType(field, 'bool');
  }

  /** A non-negative whole number of any numeric type. */
  count(field: string): number | undefined {
    const value = this.value(field);
    if (value === undefined) return undefined;
    const count = isNumeric(value) ? wholeOf(value) : this.wrongType(field, 'long');
    if (count >= 0) return Math.min(count, Number.MAX_SAFE_INTEGER);
    throw new MongoError(51024, `BSON field '${field}' value must be >= 0, actual value '${count}'`);
  }

  wrongType(field: string, expected: string): never {
    const actual = typeName(this.body.get(field));
    throw new MongoError(
      'TypeMismatch',
      `BSON field '${this.name}.${field}' is the wrong type '${actual}', expected type '${expected}'`,
    );
  }
}
