/**
 * Inspects errors thrown by Node by their shape, never with `instanceof Error`. A test runner such as Jest gives each
 * test file its own globals, so this code's `Error` is not the class that Node throws.
 */

/** Returns the error code, such as `ENOENT` or `EADDRINUSE`, or undefined if there is none. */
export const codeOf = (thrown: unknown): string | undefined =>
  typeof thrown === "object" && thrown !== null && "code" in thrown && typeof thrown.code === "string"
    ? thrown.code
    : undefined

/** Returns the error message. */
export const reasonOf = (thrown: unknown): string =>
  typeof thrown === "object" && thrown !== null && "message" in thrown ? String(thrown.message) : String(thrown)
