/** Checks the options of a broker in the caller's process. */
import {
  boolean,
  type Check,
  type Checks,
  fields,
  integer,
  oneOf,
  recordOf,
  satisfying,
  text
} from "@chronik-effect/core/base/Arguments.ts"
import type { EmbeddedOptions } from "./Options.ts"

const port = integer(0, 65_535)

/** Unlike other checks, this one does not show the value. */
const password: Check = (value, name) => (typeof value === "string" ? undefined : `${name} must be a string.`)

export const EMBEDDED_CHECKS: Checks<EmbeddedOptions> = {
  partitions: integer(1),
  port,
  adminPort: port,
  schemaRegistry: boolean,
  host: text,
  config: recordOf(
    satisfying("a string, a number or a boolean", (value) => ["string", "number", "boolean"].includes(typeof value))
  ),
  users: recordOf(password),
  dataDir: text,
  durability: oneOf(["durable", "unsafe-no-fsync"]),
  logLevel: oneOf(["trace", "debug", "info", "warn", "error", "fatal", "none"])
}

/** Throws a `TypeError` if an option is unknown, has the wrong type, or would have no effect. */
export function checkBrokerOptions(caller: string, options: EmbeddedOptions, checks: Record<string, Check>): void {
  const problem =
    fields(checks)(options, "options") ??
    (options.durability !== undefined && options.dataDir === undefined
      ? "durability has no effect on a broker that keeps its data in memory. Set dataDir, or remove durability."
      : undefined)
  if (problem !== undefined) throw new TypeError(`${caller}: ${problem}`)
}
