/** The sibling property `<name>@bson` holds the type or digits that the JSON value of `<name>` loses. */
export const ANNOTATION = '@bson';
