/** Prints previews in one form, whether or not the change has a plan. */
import { note, print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../args/Command.ts"
import { isSet, wantsJson } from "../args/Flags.ts"

export const dryRunEnding = (effects: number): string =>
  `Dry run: nothing ${effects > 0 ? "has changed" : "would change"}.`

interface Doubts {
  readonly warnings?: ReadonlyArray<string>
  /** What the dry run could not check. */
  readonly unknowns?: ReadonlyArray<string>
}

/** Prints the dry run of a change that has no plan. Each effect is a sentence. */
export function printDryRun(
  parsed: Parsed,
  effects: ReadonlyArray<string>,
  { warnings = [], unknowns = [] }: Doubts = {}
): void {
  if (isSet(parsed, "json") && wantsJson(parsed)) {
    print(JSON.stringify({ effects: effects.map((text) => ({ text })), warnings, unknowns }))
    return
  }
  if (effects.length > 0) print(effects)
  for (const text of unknowns) note(text)
  for (const text of warnings) warn(text)
  print(dryRunEnding(effects.length))
}

/** Says how to turn a preview into the change, at the start of a sentence. */
export const addExecute = (parsed: Parsed): string =>
  isSet(parsed, "dry-run") ? "Replace --dry-run with --execute" : "Add --execute"
