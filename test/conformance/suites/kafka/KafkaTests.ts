/**
 * Runs Apache Kafka's own integration tests against chronik-effect. Each case starts the nodes that it needs.
 *
 * Every case must pass unless `cases.md` lists it. The tests have wall-clock timeouts, so a method that fails in
 * parallel with others is retried alone before it counts as failed.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { folder } from "../Programs.ts"
import { type Case, Cases, type Context, type Suite } from "../Suite.ts"
import { buildAdapter, listMethods, type Method, missingForAdapter, TESTS_VERSION } from "./Adapter.ts"
import { type CaseList, covers, judge, readCaseList, withoutNumber } from "./CaseList.ts"
import { type Result, Worker } from "./Worker.ts"

/** The tests wait most of the time, so several of them share a core. */
const WORKERS_PER_JOB = 3

/** Returns the methods to run. Throws if the list names a test that does not exist. */
const select = (context: Context, all: ReadonlyArray<Method>, list: CaseList): ReadonlyArray<Method> => {
  const unknown = [...list.differences, ...list.notApplicable]
    .map((entry) => withoutNumber(entry.name))
    .filter((entry) => !all.some(({ name }) => covers(entry, name)))
  if (unknown.length > 0) throw new Error(`cases.md lists tests that do not exist: ${unknown.join(", ")}`)
  const isNamed = (name: string): boolean =>
    context.only.length === 0 || context.only.some((part) => name.includes(withoutNumber(part)))
  const wanted = all.filter(({ name }) => isNamed(name) && context.isInPart(name))
  const methods = wanted.filter(({ name }) => !list.notApplicable.some((entry) => covers(entry.name, name)))
  context.say(`  Test methods: ${methods.length} to run, and ${wanted.length - methods.length} that do not apply.`)
  return methods
}

const runMethods = async (context: Context, classPath: string, workers: ReadonlyArray<Worker>): Promise<Cases> => {
  const list = readCaseList()
  const waiting = [...select(context, await listMethods(classPath), list)]
  const logs = folder(context.cache, "kafka-tests")
  context.say(`  The output of each method that does not pass is saved in ${logs}.`)
  const attempt = async (worker: Worker, method: Method, logName: string): Promise<ReadonlyArray<Result>> => {
    const { results, output } = await worker.run(method)
    if (results.some(({ status }) => status !== "passed")) writeFileSync(join(logs, logName), output)
    return results
  }
  const cases = new Cases(context)
  const again: Array<Method> = []
  const drain = async (worker: Worker): Promise<void> => {
    for (let method = waiting.shift(); method !== undefined; method = waiting.shift()) {
      const results = await attempt(worker, method, `${method.name}.log`)
      const verdicts = judge(method.name, results, list)
      const failure = verdicts.find(({ outcome }) => outcome === "failed")
      // A retry must not hide that a node has failed, or that a result is missing.
      if (failure !== undefined && results.every(({ status }) => status !== "broken")) {
        again.push(method)
        context.say(`  ...  ${failure.name} failed and will be retried alone: ${failure.reason.split("\n")[0]}`)
      } else for (const verdict of verdicts) cases.push(verdict)
    }
    await worker.stop()
  }
  await Promise.all(workers.map(drain))
  for (const method of again) {
    const results = await attempt(workers[0]!, method, `${method.name}.retry.log`)
    for (const verdict of judge(method.name, results, list)) {
      cases.push({ ...verdict, reason: verdict.reason || "passed when its method was retried alone" })
    }
  }
  return cases
}

const run = async (context: Context): Promise<ReadonlyArray<Case>> => {
  const scratch = mkdtempSync(join(tmpdir(), "chronik-kafka-tests-"))
  // On a signal, an earlier handler kills the processes. They may write for another moment.
  process.once("exit", () => rmSync(scratch, { recursive: true, force: true, maxRetries: 5 }))
  const classPath = await buildAdapter(scratch)
  const workers: Array<Worker> = []
  while (workers.length < context.jobs * WORKERS_PER_JOB) workers.push(await Worker.create(classPath, scratch))
  try {
    return (await runMethods(context, classPath, workers)).all
  } finally {
    await Promise.all(workers.map((worker) => worker.stop()))
  }
}

export const kafkaTests: Suite = {
  name: "kafka-tests",
  about: `Apache Kafka ${TESTS_VERSION}'s own integration tests`,
  prepare: async () => missingForAdapter(),
  run
}

/** Returns the suite's figure. A skipped case is a listed difference, so it applies and does not pass. */
export const passRate = (cases: ReadonlyArray<Case>): string => {
  const passed = cases.filter(({ outcome }) => outcome === "passed").length
  return `${passed.toLocaleString("en-US")} of ${cases.length.toLocaleString("en-US")} cases that apply pass`
}
