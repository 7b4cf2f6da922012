/** The limits on schemas and on decoded records. `docs/reference/limits.md` lists them. */

/** The size of one schema's text, in bytes. */
export const SCHEMA_BYTES_MAX = 1024 * 1024
/** The size of a schema together with all its references, in bytes. */
export const SOURCE_BYTES_MAX = 4 * 1024 * 1024
/** The number of direct and indirect references of one schema. */
export const REFERENCES_MAX = 1_000
/** How deeply brackets and braces may nest in a schema's text, and values in a record. */
export const NESTING_MAX = 200
/** The number of pairs of types that one comparison may visit. */
export const COMPARISON_STEPS_MAX = 200_000
/** The number of reasons that one comparison reports. */
export const INCOMPATIBILITIES_MAX = 20
/** The length of a decoded record's JSON text, in characters. */
export const DECODED_CHARACTERS_MAX = 16 * 1024 * 1024
/** The size of the schemas up to which a job runs on the broker's event loop. Larger jobs run in a thread. */
export const INLINE_CHARACTERS_MAX = 32 * 1024
