/** Chooses among the flags that name a login. */

import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { Parsed } from "../args/Command.ts"

/** What a cluster's connection flags start with. The source of `mirror` has "from-", and no environment variables. */
export type FlagPrefix = "" | "from-"

const KINDS = ["user", "token-file", "token-command"] as const

export interface LoginFlag {
  readonly kind: (typeof KINDS)[number]
  /** The flag or the variable, as the user wrote it. */
  readonly name: string
  readonly value: string
}

/** A flag overrides all the variables, and an empty variable counts as unset. */
export function loginFlagOf(parsed: Parsed, prefix: FlagPrefix): LoginFlag | undefined {
  const flags = KINDS.flatMap((kind) => {
    const [name, value] = [`--${prefix}${kind}`, parsed.flags.get(prefix + kind)?.[0]]
    if (value === "" && kind !== "user") throw usage(`${name} is empty.`)
    return value === undefined ? [] : { kind, name, value }
  })
  const variables = KINDS.flatMap((kind) => {
    const name = `CHRONIK_${kind.toUpperCase().replace("-", "_")}`
    const value = process.env[name]
    return value && prefix === "" ? { kind, name, value } : []
  })
  const [first, second] = flags.length > 0 ? flags : variables
  if (first && second) throw usage(`Use either ${first.name} or ${second.name}, not both.`)
  return first
}
