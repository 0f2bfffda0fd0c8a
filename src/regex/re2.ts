import { lazyPackage } from '../base/index.ts';

/** The RE2 engine, loaded with the first pattern. */
export const re2 = lazyPackage<typeof import('re2js')>('re2js');
