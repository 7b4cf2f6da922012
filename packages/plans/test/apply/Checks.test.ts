/** The checks and the advice that `apply` shares with the other ways to create and configure a topic. */
import { execFile } from "node:child_process"
import { promisify } from "node:util"
import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { expect, test } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { LAUNCHER } from "../../../../test/support/Launcher.ts"
import { fileWith, manyTopics } from "./Files.ts"

test("every entrance names the topic config for a broker config", async () => {
  await using broker = await startBroker({ topics: ["old"] })
  for (const [name, advice] of [
    ["log.retention.ms", ' That is a broker config. Did you mean "retention.ms"?'],
    ["log.retention.hours", ' That is a broker config. Did you mean "retention.ms"? Its unit is milliseconds.'],
    ["log.roll.ms", ' That is a broker config. Did you mean "segment.ms"?'],
    ["message.max.bytes", ' That is a broker config. Did you mean "max.message.bytes"?'],
    ["log.retention.check.interval.ms", " That is a broker config."]
  ] as const) {
    const run = async (...words: Array<string>) => (await commandLine(...words, "-b", broker.bootstrap)).stderr
    const file = fileWith(`topics:\n  new:\n    configs:\n      retention.ms: 1d\n      ${name}: 1`)
    expect((await run("apply", file)).split("\n").slice(1)).toEqual([
      `${file}:5: There is no topic config "${name}".${advice}`,
      ""
    ])
    expect(await run("topic", "create", "new", "--config", `${name}=1`)).toContain(`${name}.${advice}\n`)
    expect(await run("config", "alter", "topic", "old", "--set", `${name}=1`)).toContain(`${name}.${advice}\n`)
  }
  const misspelled = fileWith("topics: { new: { configs: { log.retention.mss: 1 } } }")
  expect((await commandLine("apply", misspelled, "-b", broker.bootstrap)).stderr).toContain('mean "retention.ms"?')
})

test("with --json, the mistakes of a file have their lines and reasons", async () => {
  await using broker = await startCluster({ nodes: 3, waitTimeout: "60 seconds" })
  const file = fileWith(
    "topics:\n  a:\n    replicationFactor: 4\n    configs: { log.roll.hours: 1 }\nusers: { bob: {} }"
  )
  const { code, stdout, stderr } = await commandLine("apply", file, "--json", "-b", broker.bootstrap)
  expect([code, stdout]).toEqual([2, ""])
  expect(JSON.parse(stderr.trim().split("\n").at(-1)!).error.reason).toMatchObject({
    _tag: "file-mistakes",
    mistakes: [
      { path: file, line: 3, reason: { _tag: "request-failed", cause: { error: "INVALID_REPLICATION_FACTOR" } } },
      { line: 4, reason: { _tag: "unknown-topic-config", config: "log.roll.hours", suggestion: "segment.ms" } },
      { line: 5, reason: { _tag: "user-without-password", user: "bob" } }
    ]
  })
})

test("a mistake that only the broker knows is reported beside an invalid config of the same topic", async () => {
  await using broker = await startBroker({ topics: ["old"] })
  const file = fileWith(`topics:
  new: &both
    configs: { segment.ms: soon, min.compaction.lag.ms: 2d, max.compaction.lag.ms: 1d }
  old: *both`)
  const { stderr } = await commandLine("apply", file, "-b", broker.bootstrap)
  expect(stderr.trim().split("\n").slice(1)).toEqual(
    [/:2: .*INVALID_CONFIG.*lag/, /:3: .*Not a number/, /:4: .*INVALID_CONFIG.*lag/].map((line) =>
      expect.stringMatching(line)
    )
  )
})

test("a local retention without a tier is applied with a notice, for a new topic and an old one", async () => {
  await using broker = await startBroker({ topics: ["old"] })
  const file = fileWith("topics: { new: &t { configs: { local.retention.ms: 1d } }, old: *t }")
  const { changes, findings } = JSON.parse((await commandLine("apply", file, "--json", "-b", broker.bootstrap)).stdout)
  expect(changes).toHaveLength(2)
  expect(findings).toMatchObject(
    ["new", "old"].map((topic) => ({ level: "notice", reason: { _tag: "local-retention-without-tier", topic } }))
  )
})

test.runIf(process.platform === "linux")("neither a new topic's notice nor an extra causes a question", async () => {
  await using broker = await startBroker({ topics: ["extra"] })
  const file = fileWith("topics: { new: { configs: { local.retention.ms: 1d } } }")
  const line = `"${process.execPath}" "${LAUNCHER}" apply "${file}" -b ${broker.bootstrap}`
  const running = promisify(execFile)("script", ["-qec", line, "/dev/null"], { env: { ...process.env, CI: "" } })
  running.child.stdin?.write("n\n")
  expect((await running).stdout).toMatch(/has no effect.*Made 1 change.*extra/s)
})

test("topics with too few replicas are created without a confirmation, and each has a finding", async () => {
  await using cluster = await startCluster({ nodes: 3, waitTimeout: "60 seconds" })
  const file = fileWith(`${manyTopics(12, "partitions: 1, replicationFactor: 2")}  safe: { partitions: 1 }`)
  const { code, stdout, stderr } = await commandLine("apply", file, "--json", "-b", cluster.bootstrap)
  const { changes, findings, warnings } = JSON.parse(stdout)
  expect([code, changes.length, warnings.length]).toEqual([0, 13, 0])
  expect(findings).toMatchObject(
    Array.from({ length: 12 }, (_, i) => ({ reason: { _tag: "few-replicas", topics: [`topic-${i}`], replicas: 2 } }))
  )
  expect(stderr.match(/has only 2 replicas/g)).toHaveLength(10)
  expect(stderr).toContain("applies in 2 more cases")
})

test("a topic that another client has grown meanwhile is no failure, but any other invalid count is", async () => {
  await using broker = await startBroker({ topics: ["a"] })
  const grow = (partitions: number) =>
    commandLine("apply", fileWith(`topics: { a: { partitions: ${partitions} } }`), "-b", broker.bootstrap)
  const gate = broker.faults
    .on("CreatePartitions", { where: ({ request }) => !request.validateOnly })
    .times(1)
    .hold()
  const running = grow(2)
  await gate.waitUntilHeld()
  await commandLine("topic", "alter", "a", "--partitions", "2", "-b", broker.bootstrap)
  gate.release()
  expect(await running).toMatchObject({ code: 0 })
  broker.faults.on("CreatePartitions").error("INVALID_PARTITIONS")
  expect(await grow(3)).toMatchObject({ code: 2, stderr: expect.stringContaining("INVALID_PARTITIONS") })
})
