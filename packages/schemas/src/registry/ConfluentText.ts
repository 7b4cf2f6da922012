/** Text of Confluent's registry that its clients match. */

/** The start of the message with which a verbose compatibility check reports an invalid schema. */
export const INVALID_SCHEMA_START = "Invalid schema"
