/** Where MongoDB's `$out` collects its result. A region loads that API to drop abandoned ones. */
export const TEMPORARY_COLLECTION = /^tmp\.agg_out\.[\da-f-]{36}$/;
