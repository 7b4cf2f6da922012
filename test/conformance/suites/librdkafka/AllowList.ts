/**
 * Which of librdkafka's tests must pass, as data: `allow.json` beside this file. It only grows.
 *
 * A line a test: `true` under a group protocol says that the test must pass with it; a sentence says why it does not pass or
 * says nothing about a broker. A test that the runner knows and the list does not is a failure: somebody must decide.
 */
import { readFileSync } from "node:fs"
import type { DoorProtocol } from "../logins/Door.ts"

export type Protocol = "classic" | "consumer"

export interface AllowedTest {
  readonly name: string
  readonly classic: true | string
  readonly consumer: true | string
  /** librdkafka's own name for what the broker must be configured like; `default` when absent. */
  readonly scenario?: "noautocreate"
  /** How many brokers the test needs. Default 1. */
  readonly nodes?: number
  /** Broker configs that the test takes for granted. */
  readonly config?: Readonly<Record<string, string>>
  /** Stretches its own time limit, where that leaves no room for the Java tools that it starts. */
  readonly timeFactor?: number
  /** It needs a listener of this kind, and gets a node of its own that has one. */
  readonly listener?: DoorProtocol
  /** Sub-tests that check more when their client has logged in: they run once more, over SASL_SSL. */
  readonly loginParts?: ReadonlyArray<string>
  /** Sub-tests that must pass although the test as a whole cannot; each is a part of a sub-test's name. */
  readonly parts?: ReadonlyArray<string>
}

/** The version whose names and tests the list is about. */
export const LIBRDKAFKA_VERSION = "2.15.1"

export const readAllowList = (): ReadonlyArray<AllowedTest> =>
  JSON.parse(readFileSync(new URL("./allow.json", import.meta.url), "utf8"))

/** What one process of the runner is asked for: tests are chosen by number, so all of a number and scenario run together. */
export interface Group {
  readonly number: string
  readonly scenario: "default" | "noautocreate"
  readonly nodes: number
  readonly config: Readonly<Record<string, string>>
  readonly listener: DoorProtocol | undefined
  readonly tests: ReadonlyArray<AllowedTest>
  /** Only the sub-tests with this in their name, of the only test. */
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
