/**
 * Reads `allow.json`, the list of librdkafka tests that must pass. The list only grows.
 *
 * Each test has one entry. `true` under a group protocol means that the test must pass with that protocol. A string
 * explains why the test fails or does not apply. A test that the runner has and the list lacks counts as a failure
 * until it is added.
 */
import { readFileSync } from "node:fs"
import type { SecuredProtocol } from "../logins/SecuredBroker.ts"

export type Protocol = "classic" | "consumer"

export interface AllowedTest {
  readonly name: string
  readonly classic: true | string
  readonly consumer: true | string
  /** librdkafka's name for the broker configuration that the test needs. The default is `default`. */
  readonly scenario?: "noautocreate"
  /** How many brokers the test needs. Default 1. */
  readonly nodes?: number
  /** Broker configs that the test requires. */
  readonly config?: Readonly<Record<string, string>>
  /** A multiplier for the test's timeout, if that is too short for the Java tools that the test starts. */
  readonly timeFactor?: number
  /** The kind of listener that the test needs. The test gets its own nodes with such a listener. */
  readonly listener?: SecuredProtocol
  /** Subtests that check more with an authenticated client. They run a second time, over SASL_SSL. */
  readonly loginParts?: ReadonlyArray<string>
  /** Subtests that must pass even though the whole test cannot. Each entry is a substring of a subtest's name. */
  readonly parts?: ReadonlyArray<string>
}

/** The librdkafka version that the list applies to. */
export const LIBRDKAFKA_VERSION = "2.16.0"

export const readAllowList = (): ReadonlyArray<AllowedTest> =>
  JSON.parse(readFileSync(new URL("./allow.json", import.meta.url), "utf8"))

/**
 * The tests for one runner process. The runner selects tests by number, so all tests with the same number and scenario
 * run together.
 */
export interface Group {
  readonly number: string
  readonly scenario: "default" | "noautocreate"
  readonly nodes: number
  readonly config: Readonly<Record<string, string>>
  readonly listener: SecuredProtocol | undefined
  readonly tests: ReadonlyArray<AllowedTest>
  /** If set, the group has one test, and only the subtests whose name contains this string run. */
  readonly part: string | undefined
}

export const groups = (tests: ReadonlyArray<AllowedTest>, protocol: Protocol): ReadonlyArray<Group> => {
  const whole = new Map<string, Array<AllowedTest>>()
  for (const test of tests) {
    const key = `${test.name.slice(0, 4)} ${test.scenario ?? "default"}`
    const known = whole.get(key)
    if (known === undefined) whole.set(key, [test])
    else known.push(test)
  }
  const all = [...whole].map(([key, members]): Group => {
    const [number, scenario] = key.split(" ") as [string, Group["scenario"]]
    const config = Object.assign({}, ...members.map((test) => test.config ?? {})) as Readonly<Record<string, string>>
    const nodes = Math.max(...members.map((test) => test.nodes ?? 1))
    const listener = members.find((test) => test.listener !== undefined)?.listener
    return { number, scenario, nodes, config, listener, tests: members, part: undefined }
  })
  return all.flatMap((group) => [
    group,
    ...group.tests.flatMap((test) =>
      test[protocol] === true ? [] : (test.parts ?? []).map((part) => ({ ...group, tests: [test], part }))
    ),
    ...group.tests.flatMap((test) =>
      (test.loginParts ?? []).map((part): Group => ({ ...group, listener: "SASL_SSL", tests: [test], part }))
    )
  ])
}
