/** Checks the options of a broker in the caller's process. */
import {
  boolean,
  type Check,
  type Checks,
  integer,
  oneOf,
  recordOf,
  satisfying
} from "@chronik-effect/core/base/Arguments.ts"
import { LOG_LEVELS } from "@chronik-effect/server/config/NodeSettings.ts"
import type { EmbeddedOptions } from "./Options.ts"

const port = integer(0, 65_535)

/** A blank value usually comes from a variable that is not set. */
const nonBlank = (expected: string): Check =>
  satisfying(expected, (value) => typeof value === "string" && value.trim() !== "")

/** Unlike other checks, this one does not show the value. */
const password: Check = (value, name) => (typeof value === "string" ? undefined : `${name} must be a string.`)

export const EMBEDDED_CHECKS: Checks<EmbeddedOptions> = {
  partitions: integer(1),
  port,
  adminPort: port,
  schemaRegistry: boolean,
  host: nonBlank('an address, such as "127.0.0.1", or "0.0.0.0" for all interfaces'),
  config: recordOf(
    satisfying("a string, a number or a boolean", (value) => ["string", "number", "boolean"].includes(typeof value))
  ),
  users: recordOf(password),
  dataDir: nonBlank("the path of a directory"),
  durability: oneOf(["durable", "unsafe-no-fsync"]),
  logLevel: oneOf(LOG_LEVELS)
}
