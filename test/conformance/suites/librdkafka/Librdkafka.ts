/**
 * Runs librdkafka's own broker tests with the classic or the KIP-848 group protocol, against a new broker for each test
 * number.
 *
 * The tests have wall-clock timeouts, so a test that fails in parallel with others is retried alone before it counts as
 * failed.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { stripVTControlCharacters } from "node:util"
import { withSecuredBroker } from "../logins/SecuredBroker.ts"
import { describeFailure, type Finished, run } from "../Programs.ts"
import { type Case, Cases, type Context, type Suite } from "../Suite.ts"
import { type AllowedTest, type Group, groups, type Protocol, readAllowList } from "./AllowList.ts"
import { buildLibrdkafka, kafkaScripts, testsFolder } from "./Build.ts"
import { type Target, withSecured } from "./Secured.ts"

/** The Kafka release whose behavior the tests expect. It is the newest that they know. */
const BROKER_VERSION = "4.2.0"
const TEST_MS_MAX = 900_000
const PARTITIONS = 4

interface Verdict {
  readonly state: string
  readonly seconds: number
}

interface Ran {
  readonly finished: Finished
  readonly verdicts: ReadonlyMap<string, Verdict>
}

const withTarget = (context: Context, group: Group, use: (target: Target) => Promise<Ran>): Promise<Ran> => {
  const { listener, nodes } = group
  const config = { ...group.config, "auto.create.topics.enable": String(group.scenario === "default") }
  if (listener === undefined) return context.withBroker({ partitions: PARTITIONS, nodes, config }, use)
  return withSecuredBroker(
    listener,
    { ...config, "num.partitions": String(PARTITIONS) },
    (door) => withSecured(listener, door, use),
    nodes
  )
}

const runGroup = (context: Context, group: Group, protocol: Protocol, kafkaPath: string | undefined): Promise<Ran> =>
  withTarget(context, group, async (broker) => {
    const scratch = mkdtempSync(join(tmpdir(), "chronik-librdkafka-"))
    const tests = testsFolder(context.cache)
    const report = join(scratch, "report.json")
    const settings = [`bootstrap.servers=${broker.bootstrap}`, ...(broker.settings ?? [])]
    const timeFactor = Math.max(...group.tests.map((test) => test.timeFactor ?? 1))
    if (timeFactor > 1) settings.push(`test.timeout.multiplier=${timeFactor}`)
    writeFileSync(join(scratch, "test.conf"), `${settings.join("\n")}\n`)
    const env = {
      ...broker.env,
      TESTS: group.number,
      TEST_KAFKA_VERSION: BROKER_VERSION,
      TEST_SCENARIO: group.scenario,
      TEST_CONSUMER_GROUP_PROTOCOL: protocol,
      ...(group.part === undefined ? {} : { SUBTESTS: group.part }),
      TEST_REPORT: report,
      RDKAFKA_TEST_CONF: join(scratch, "test.conf"),
      LD_LIBRARY_PATH: `${join(tests, "../src")}:${join(tests, "../src-cpp")}`,
      BROKERS: broker.bootstrap,
      ...(kafkaPath === undefined ? {} : { KAFKA_PATH: kafkaPath })
    }
    // Runs one test at a time, and skips tests that need no broker and librdkafka's known issues. Quick mode is off,
    // because it skips most subtests.
    const finished = await run("./test-runner", ["-p1", "-L", "-K"], {
      cwd: tests,
      env,
      timeoutMs: TEST_MS_MAX
    })
    try {
      return { finished, verdicts: finished.timedOut ? new Map() : verdictsOf(report, group.number) }
    } finally {
      rmSync(scratch, { recursive: true, force: true })
    }
  })

/** Runs a group. If the broker does not start, the tests have no result, like tests that did not run. */
const attempt = (context: Context, group: Group, protocol: Protocol, kafkaPath: string | undefined): Promise<Ran> =>
  runGroup(context, group, protocol, kafkaPath).catch((error: unknown) => ({
    finished: { code: null, stdout: "", stderr: String(error), timedOut: false, command: `the tests ${group.number}` },
    verdicts: new Map()
  }))

const verdictsOf = (report: string, number: string): ReadonlyMap<string, Verdict> => {
  const { tests } = JSON.parse(readFileSync(report, "utf8")) as {
    readonly tests: Readonly<Record<string, { readonly state: string; readonly duration: number }>>
  }
  return new Map(
    Object.entries(tests)
      .filter(([name]) => name.startsWith(number))
      .map(([name, { state, duration }]) => [name, { state, seconds: duration }])
  )
}

const written = (finished: Finished): string => stripVTControlCharacters(`${finished.stdout}\n${finished.stderr}`)

const caseName = ({ name }: AllowedTest, { part }: Group): string => (part === undefined ? name : `${name} (${part})`)

const judge = (test: AllowedTest, protocol: Protocol, group: Group, ran: Ran): Case => {
  const verdict = ran.verdicts.get(test.name)
  const seconds = verdict?.seconds ?? 0
  const name = caseName(test, group)
  const rule = group.part === undefined ? test[protocol] : true
  if (verdict?.state === "PASSED") {
    // A filter that matches no subtest would also pass.
    if (group.part !== undefined && !/\bPASS \(/.test(written(ran.finished))) {
      return { name, outcome: "failed", reason: "no subtest with that name ran", seconds }
    }
    return { name, outcome: "passed", reason: rule === true ? "" : `passes now, but the list says: ${rule}`, seconds }
  }
  if (rule !== true) return { name, outcome: "skipped", reason: rule, seconds }
  const lacking = /SKIPPING TEST: (.*)/.exec(written(ran.finished))?.[1]
  if (verdict?.state === "SKIPPED" && lacking !== undefined)
    return { name, outcome: "skipped", reason: lacking, seconds }
  const what = verdict === undefined ? "no result" : verdict.state
  return { name, outcome: "failed", reason: `${what}: ${failure(ran.finished, test.name)}`, seconds }
}

/** Returns the test's own failure message if there is one, and otherwise how the runner exited. */
const failure = (finished: Finished, test: string): string => {
  const lines = written(finished).split("\n")
  const at = lines.findIndex((line) => line.startsWith(`### Test "${test}`))
  return at < 0 ? describeFailure(finished) : `${lines[at + 1]}; ${lines[at]}`
}

/** Returns a failed case for each test that ran but is not in the list. */
const unlisted = (ran: Ran, known: ReadonlySet<string>): ReadonlyArray<Case> =>
  [...ran.verdicts]
    .filter(([name, { state }]) => !known.has(name) && state !== "SKIPPED")
    .map(([name, { state, seconds }]) => ({
      name,
      outcome: "failed",
      reason: `${state}, but allow.json has no entry for this test. Add one.`,
      seconds
    }))

const wanted = (context: Context, protocol: Protocol): ReadonlyArray<Group> => {
  const named = (name: string) => context.only.some((part) => name.includes(part))
  return groups(readAllowList(), protocol).filter((group) =>
    // Tests that are known to fail run only if they are requested by name, because most of them run until a timeout.
    context.only.length === 0
      ? group.part !== undefined || group.tests.some((test) => test[protocol] === true)
      : group.tests.some((test) => named(caseName(test, group)))
  )
}

const runAll = async (context: Context, protocol: Protocol): Promise<ReadonlyArray<Case>> => {
  const cases = new Cases(context)
  const allow = readAllowList()
  const known = new Set(allow.map((test) => test.name))
  const kafkaPath = await kafkaScripts(context)
  const waiting = wanted(context, protocol).filter((group) => context.isInPart(group.tests[0]!.name))
  const again: Array<Group> = []
  const worker = async () => {
    for (let group = waiting.shift(); group !== undefined; group = waiting.shift()) {
      const ran = await attempt(context, group, protocol, kafkaPath)
      const verdicts = group.tests.map((test) => judge(test, protocol, group, ran))
      if (context.jobs > 1 && verdicts.some((verdict) => verdict.outcome === "failed")) {
        again.push(group)
        context.say(`  ...  ${group.number} failed in parallel with others and will be retried alone`)
        for (const { outcome, reason } of verdicts) if (outcome === "failed") context.say(`       ${reason}`)
      } else for (const verdict of [...verdicts, ...unlisted(ran, known)]) cases.push(verdict)
    }
  }
  await Promise.all(Array.from({ length: context.jobs }, worker))
  for (const group of again) {
    const ran = await attempt(context, group, protocol, kafkaPath)
    for (const test of group.tests) cases.push(judge(test, protocol, group, ran))
    for (const extra of unlisted(ran, known)) cases.push(extra)
  }
  const ranNames = new Set(cases.all.map((result) => result.name))
  for (const test of context.only.length > 0
    ? []
    : allow.filter((one) => one[protocol] !== true && !ranNames.has(one.name))) {
    cases.push({ name: test.name, outcome: "skipped", reason: String(test[protocol]), seconds: 0 })
  }
  return cases.all
}

const suite = (name: string, protocol: Protocol): Suite => ({
  name,
  about: `librdkafka's own broker tests, group.protocol=${protocol}`,
  prepare: buildLibrdkafka,
  run: (context) => runAll(context, protocol)
})

export const librdkafkaClassic = suite("librdkafka", "classic")
export const librdkafkaConsumer = suite("librdkafka-consumer", "consumer")
