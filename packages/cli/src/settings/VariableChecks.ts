/** Rejects a variable that is empty or misspelled, if the node would then start without its data or its protection. */

import { nearMiss } from "@chronik-effect/core/base/Suggest.ts"
import type { Env } from "@chronik-effect/platform/input/Values.ts"
import { injectedNames, nonEmptyEnv } from "./Environment.ts"
import type { Resolution } from "./Resolution.ts"
import { variableOf } from "./Setting.ts"

/** Without one of these, a node starts on another directory, alone, without a backup, or open to every client. */
const VITAL = ["config", "data-dir", "archive", "peer", "listener", "tls-client-ca"]

/** Without this, a restore takes the newest point. */
const RESTORING = ["restore-at"]

/** Words that people use for the same kind of value, as in CONFIG_FILE, DATA_PATH and RESTORE_TIME. */
const KIND = /_(FILE|PATH|DIR|DIRECTORY|URL|LOCATION|AT|TIME)$/

const isVariant = (written: string, meant: string): boolean => written.replace(KIND, "") === meant.replace(KIND, "")

const withoutPrefix = (variable: string): string => variable.slice(variableOf("").length)

/** A setting that another source has given is not lost. `known` has the names of all variables. */
export function rejectLostVariables(
  env: Env,
  known: ReadonlyArray<string>,
  hasFile: boolean,
  { draft, origins, problems }: Resolution
): void {
  const isSettled = (setting: string): boolean =>
    origins.has(setting) ||
    (setting === "config" && hasFile) ||
    (setting === "data-dir" && draft.durability === "ephemeral") ||
    (setting === "listener" && origins.has("listeners"))
  const unset = VITAL.filter((setting) => !isSettled(setting)).map(variableOf)
  const injected = injectedNames(env)
  for (const [name, text] of Object.entries(env)) {
    if (!name.startsWith(variableOf("")) || text === undefined || injected.has(name)) continue
    if (nonEmptyEnv(env, name) === undefined) {
      if (unset.includes(name)) problems.push(`The variable ${name} is empty. Give it a value, or unset it.`)
    } else if (!known.includes(name)) {
      const candidates = [...unset, ...(draft.restore ? RESTORING.map(variableOf) : [])].map(withoutPrefix)
      const written = withoutPrefix(name)
      const meant = nearMiss(written, candidates) ?? candidates.find((one) => isVariant(written, one))
      if (meant !== undefined) problems.push(`The variable ${name} is unknown. Did you mean ${variableOf(meant)}?`)
    }
  }
}
