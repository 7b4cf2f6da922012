/** Warns about query parameters that no route knows. Rejecting them would stop newer clients, which add their own. */
import { nearMiss } from "@chronik-effect/core/base/Suggest.ts"
import { Effect } from "effect"

const PARAMETERS = (
  "aliases associationType client contextPrefix defaultToGlobal deleted deletedAsNegative deletedOnly fetchMaxId " +
  "findTags force format key latestOnly lifecycle limit normalize offset permanent recursive referenceFormat " +
  "resourceType ruleType subject subjectPrefix value verbose"
).split(" ")
const CHOICES: ReadonlyMap<string, ReadonlyArray<string>> = new Map([
  ["format", ["default", "resolved", "serialized", "ignore_extensions"]],
  ["referenceFormat", ["default", "qualified"]]
])
/** JavaScript and Python clients print a missing value into the URL. */
const UNSET = /^(|undefined|null|None)$/
const WARNINGS_MAX = 20

const problemOf = (name: string, value: string): string | undefined => {
  const choices = CHOICES.get(name)
  const [given, known] = choices ? [value.slice(0, 100), choices] : [name.slice(0, 100), PARAMETERS]
  if (known.includes(given) || UNSET.test(given)) return undefined
  const meant = nearMiss(given, known)
  return `${choices ? name : "parameter"} ${JSON.stringify(given)}. ${meant ? `Did you mean "${meant}"?` : "Omit it."}`
}

/** Returns a function that logs the first problem of a URL, unless it has logged that problem before. */
export const makeParameterWarnings = (): ((url: string) => Effect.Effect<void>) => {
  const logged = new Set<string>()
  return (url) => {
    if (!url.includes("?") || logged.size === WARNINGS_MAX) return Effect.void
    for (const [name, value] of new URLSearchParams(url.slice(url.indexOf("?")))) {
      const problem = problemOf(name, value)
      if (problem === undefined || logged.has(problem)) continue
      logged.add(problem)
      const last = logged.size === WARNINGS_MAX ? " Further unknown parameters are not logged until a restart." : ""
      return Effect.logWarning(`The schema registry ignores a request's unknown ${problem}${last}`)
    }
    return Effect.void
  }
}
