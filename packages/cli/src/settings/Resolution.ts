/**
 * The state while a node's settings are resolved from all sources. Problems are collected, so that one start reports
 * all of them.
 */

import type { ConfigEnvironment } from "@chronik-effect/core/config/ConfigProviders.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import * as Result from "effect/Result"
import type { Draft } from "./Draft.ts"

export interface Resolution {
  readonly draft: Draft
  /** Access to the environment and to files, for placeholders and JAAS files. */
  readonly environment: ConfigEnvironment
  readonly warnings: Array<string>
  /** The source of each value, by the name of the setting or of the broker config. */
  readonly origins: Map<string, string>
  /** One message per rejected setting. Any entry fails the start. */
  readonly problems: Array<string>
}

export const newResolution = (env: ConfigEnvironment["env"], readFile: (path: string) => string): Resolution => {
  const readText = (path: string) =>
    Result.try({ try: () => readFile(path), catch: (error) => endSentence((error as Error).message, "") })
  return {
    draft: { broker: new Map() },
    environment: { env, readText },
    warnings: [],
    origins: new Map(),
    problems: []
  }
}

/** Runs one step. A `CliFailure` is recorded as a problem, and reading continues. */
export function attempt({ problems }: Resolution, step: () => void): void {
  try {
    step()
  } catch (error) {
    if (!(error instanceof CliFailure)) throw error
    problems.push(error.message)
  }
}

export function throwProblems({ problems }: Resolution): void {
  if (problems.length === 1) throw usage(problems[0]!)
  if (problems.length > 1)
    throw usage([`${problems.length} settings are invalid:`, ...problems.map((one) => `- ${one}`)])
}
