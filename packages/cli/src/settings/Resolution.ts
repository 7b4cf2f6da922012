/**
 * The state while a node's settings are resolved from all sources. Problems are collected, so that one start reports
 * all of them.
 */

import type { ConfigEnvironment } from "@chronik-effect/core/config/ConfigProviders.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import * as Result from "effect/Result"
import type { Draft } from "./Draft.ts"

/** A broker config before its unit is converted. */
export interface WrittenConfig {
  readonly text: string
  /** The location for messages. */
  readonly where: string
  /** Whether it comes from Kafka's properties or variables. */
  readonly isProperty: boolean
}

export interface Resolution {
  readonly draft: Draft
  /** Access to the environment and to files, for placeholders and JAAS files. */
  readonly environment: ConfigEnvironment
  readonly warnings: Array<string>
  /** The source of each value, by the name of the setting or of the broker config. */
  readonly origins: Map<string, string>
  /** The broker configs that take effect, by name. */
  readonly written: Map<string, WrittenConfig>
  /** One message per ignored setting that would have protected data. Any entry fails the start, except a test broker's. */
  readonly losses: Array<string>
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
    written: new Map(),
    losses: [],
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
