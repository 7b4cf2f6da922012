/** The life of a broker or cluster that belongs to one test. All runners share it. */

import { mkdirSync, mkdtempSync } from "node:fs"
import { join } from "node:path"
import { checkArgument, recordOf, text } from "@chronik-effect/core/base/Arguments.ts"
import { localPathArgument } from "@chronik-effect/platform/input/LocalPath.ts"
import {
  type Broker,
  type BrokerOptions,
  type Cluster,
  type ClusterOptions,
  type ForkOptions,
  startBroker,
  startCluster
} from "../index.ts"
import { hasReport } from "../operations/Reported.ts"

interface FixtureOptions {
  /**
   * If the test fails, save the broker's data in a new folder inside this directory, and print the command that opens
   * it. Default: the environment variable CHRONIK_SAVE_ON_FAILURE, or no saving.
   */
  readonly saveOnFailure?: string
}

export interface BrokerFixtureOptions extends BrokerOptions, FixtureOptions {}
export interface ClusterFixtureOptions extends ClusterOptions, FixtureOptions {}

export interface Fixture<A extends Broker | Cluster> {
  readonly kit: A
  /** Verifies the faults of the kit and of its forks. */
  readonly verify: () => void
  /** Returns the text to show below the error of a failed test. Never rejects, which would hide that error. */
  readonly explain: (testName: string, message: string) => Promise<string>
}

const FOLDER_NAME_LENGTH_MAX = 60

const messageOf = (error: unknown): string => String(Object(error).message ?? error)

async function report(kit: Broker | Cluster, message: string): Promise<string> {
  // The error of a wait that timed out has a report of its own.
  if (hasReport(message)) return ""
  return `\n\n${await kit.report().catch((error: unknown) => `There is no report: ${messageOf(error)}`)}`
}

async function save(kit: Broker | Cluster, directory: string, testName: string): Promise<string> {
  try {
    mkdirSync(directory, { recursive: true })
    const name = testName
      .replace(/[^\p{L}\p{N}]+/gu, "-")
      .replace(/^-|-$/g, "")
      .slice(0, FOLDER_NAME_LENGTH_MAX)
    const { command } = await kit.save(mkdtempSync(join(directory, `${name}-`)))
    return `\n\nThe broker's data is saved. To open it, run:\n  ${command}`
  } catch (error) {
    return `\n\nCannot save the broker's data in ${directory}: ${messageOf(error)}`
  }
}

/** Adds a check of each fork's faults to `checks` when the fork starts. */
function watchForks<A extends Broker | Cluster>(kit: A, checks: Array<() => void>): A {
  if (!("fork" in kit)) return kit
  const start = kit.fork
  const fork = async (options?: ForkOptions): Promise<Broker> => {
    const copy = await start(options)
    checks.push(copy.faults.verify)
    return watchForks(copy, checks)
  }
  return Object.assign(kit, { fork })
}

const fixtureOf =
  <Options extends object, A extends Broker | Cluster>(caller: string, start: (options: Options) => Promise<A>) =>
  async (options: Options & FixtureOptions): Promise<Fixture<A>> => {
    checkArgument(
      caller,
      "options",
      options,
      recordOf(() => undefined)
    )
    const { saveOnFailure = process.env.CHRONIK_SAVE_ON_FAILURE || undefined, ...others } = options
    if (saveOnFailure !== undefined) checkArgument(caller, "saveOnFailure", saveOnFailure, text)
    const directory =
      saveOnFailure === undefined ? undefined : localPathArgument(saveOnFailure, `${caller}: saveOnFailure`)
    // TypeScript cannot tell that `Options` has no `saveOnFailure`.
    const kit = await start(others as Options)
    const checks = [kit.faults.verify]
    return {
      kit: watchForks(kit, checks),
      verify: () => {
        for (const check of checks) check()
      },
      explain: async (testName, message) =>
        (await report(kit, message)) + (directory === undefined ? "" : await save(kit, directory, testName))
    }
  }

export const brokerFixture: (options: BrokerFixtureOptions) => Promise<Fixture<Broker>> = fixtureOf(
  "broker fixture",
  startBroker
)
export const clusterFixture: (options: ClusterFixtureOptions) => Promise<Fixture<Cluster>> = fixtureOf(
  "cluster fixture",
  startCluster
)

/** Appends the fixture's explanation to the error of a failed test, where every reporter shows it. */
export async function explainFailure(
  fixture: Fixture<Broker | Cluster>,
  testName: string,
  error: unknown
): Promise<void> {
  const message = messageOf(error)
  const explanation = await fixture.explain(testName, message)
  // Errors of other realms are not instances of this realm's `Error`.
  const { stack } = Object(error)
  const isAppended =
    typeof stack === "string" &&
    Reflect.set(Object(error), "message", message + explanation) &&
    Reflect.set(
      Object(error),
      "stack",
      stack.includes(message) ? stack.replace(message, () => message + explanation) : stack + explanation
    )
  // Jest shows the message of a failed `node:assert` only if it is not a generated one.
  if (isAppended && "generatedMessage" in Object(error)) Reflect.set(Object(error), "generatedMessage", false)
  if (!isAppended && explanation !== "") console.error(`"${testName}" failed.${explanation}`)
}
