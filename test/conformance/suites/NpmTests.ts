/**
 * Runs the client tests from `npm test` (kafkajs, @platformatic/kafka, kcat) against brokers started with the CLI.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { PROMPT_CLEANER } from "../../support/GappedTopic.ts"
import { describeFailure, installed, run } from "./Programs.ts"
import { type Case, Cases, type Context, type Outcome, type Suite } from "./Suite.ts"

const ROOT = resolve(import.meta.dirname, "../../..")

interface Assertion {
  readonly fullName: string
  readonly status: string
  readonly duration?: number | null
  readonly failureMessages?: ReadonlyArray<string>
}

const OUTCOMES: Readonly<Record<string, Outcome>> = { passed: "passed", failed: "failed" }

const caseOf = (test: Assertion): Case => ({
  name: test.fullName.trim(),
  outcome: OUTCOMES[test.status] ?? "skipped",
  reason: test.failureMessages?.join("; ") ?? "",
  seconds: (test.duration ?? 0) / 1000
})

const runFiles = (context: Context, files: ReadonlyArray<string>): Promise<ReadonlyArray<Case>> =>
  context.withBroker(
    { partitions: 3, config: { "group.initial.rebalance.delay.ms": "0", ...PROMPT_CLEANER } },
    (broker) => runWith(context, files, broker.bootstrap)
  )

const runWith = async (context: Context, files: ReadonlyArray<string>, bootstrap: string) => {
  const cases = new Cases(context)
  const scratch = mkdtempSync(join(tmpdir(), "chronik-npm-tests-"))
  const report = join(scratch, "report.json")
  try {
    const vitest = join(ROOT, "node_modules", "vitest", "vitest.mjs")
    const args = [vitest, "run", "--reporter=json", `--outputFile=${report}`, ...files]
    const env = { CHRONIK_TEST_BOOTSTRAP: bootstrap }
    const finished = await run(process.execPath, args, { cwd: ROOT, timeoutMs: 600_000, env })
    if (finished.timedOut) throw new Error(describeFailure(finished))
    const { testResults } = JSON.parse(readFileSync(report, "utf8")) as {
      readonly testResults: ReadonlyArray<{ readonly assertionResults: ReadonlyArray<Assertion> }>
    }
    for (const test of testResults.flatMap((file) => file.assertionResults)) cases.push(caseOf(test))
    if (cases.all.length === 0) throw new Error(`no test ran: ${describeFailure(finished)}`)
    return cases.all
  } finally {
    rmSync(scratch, { recursive: true, force: true })
  }
}

const suite = (
  name: string,
  about: string,
  files: ReadonlyArray<string>,
  missing?: () => string | undefined
): Suite => ({
  name,
  about,
  prepare: async () => missing?.(),
  run: (context) => runFiles(context, files)
})

export const npmSuites: ReadonlyArray<Suite> = [
  suite("kafkajs", "kafkajs, as in npm test", ["test/clients/kafkajs"]),
  suite("platformatic", "@platformatic/kafka, as in npm test", ["test/clients/platformatic"]),
  suite("kcat", "kcat with the system's librdkafka, as in npm test", ["test/clients/kcat"], () =>
    installed("kcat", "-V") ? undefined : "kcat is not installed (Debian package kcat)."
  )
]
