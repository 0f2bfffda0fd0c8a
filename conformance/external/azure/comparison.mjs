/** The server chooses these values, and later requests repeat them. */
const IDS = /^(_rid|_etag|instanceId|ownerResourceId)$/;
/** Only the type of these can be equal. */
const VARYING =
  /^_(ts|self|token)$|Endpoint$|Time(stamp)?$|^createdAt$|MasterKey$|^connectionString$|^message$|InstanceId$/;

const shown = (value) => JSON.stringify(value)?.slice(0, 100);
const isNested = (value) => typeof value === 'object' && value !== null;

/** Compares the answers of one scenario. Ours may have further members. */
export class Comparison {
  /** Our value for each recorded id. */
  #ids = new Map();

  withOurIds(value) {
    let text = JSON.stringify(value);
    for (const [theirs, ours] of this.#ids)
      text = text.replaceAll(theirs, ours).replaceAll(encodeURIComponent(theirs), encodeURIComponent(ours));
    return JSON.parse(text);
  }

  differences(theirs, ours) {
    if (theirs.status !== ours.status)
      return [`status ${theirs.status}, ours ${ours.status} ${shown(ours.body)}`];
    const missing = Object.keys(theirs.headers ?? {}).filter((name) => !ours.headers.has(name));
    const [charge, ourCharge] = [
      theirs.headers?.['x-ms-request-charge'],
      ours.headers.get('x-ms-request-charge'),
    ];
    return [
      ...missing.map((name) => `header ${name} is missing`),
      ...(Math.abs(ourCharge / charge - 1) > 0.1 ? [`charge ${charge}, ours ${ourCharge}`] : []),
      ...(theirs.status < 400 && theirs.body ? this.#compare(theirs.body, ours.body, '') : []),
    ];
  }

  *#compare(theirs, ours, path) {
    const name = path.split('.').at(-1);
    if (isNested(theirs) && isNested(ours)) {
      if (Array.isArray(theirs) && theirs.length !== ours.length)
        return yield `${path}.length ${theirs.length}, ours ${ours.length}`;
      for (const key of Object.keys(theirs).sort((a, b) => IDS.test(b) - IDS.test(a)))
        yield* this.#compare(theirs[key], ours[key], Array.isArray(theirs) ? `${path}[]` : `${path}.${key}`);
    } else if (IDS.test(name) && typeof ours === 'string') {
      if (theirs) this.#ids.set(theirs.replaceAll('"', ''), ours.replaceAll('"', ''));
    } else if (
      VARYING.test(name) ? typeof theirs !== typeof ours : this.withOurIds(theirs) !== (ours ?? null)
    )
      yield `${path} ${shown(theirs)}, ours ${shown(ours)}`;
  }
}
